package lua

import "sync"

// The globals and the library tables are read-only, so a VM looks up a name such as type or redis.call only once.

// builtinPath names a built-in Lua value: a global such as "type", or a library field such as "redis.call".
type builtinPath struct{ global, field string }

// builtinNumbers returns the index in the cache VM.builtins of each built-in name that exists at the highest feature
// level. Names without an index are looked up on every use.
var builtinNumbers func() map[builtinPath]uint8

func init() { builtinNumbers = sync.OnceValue(numberBuiltins) } // a declaration would be an initialization cycle

// numberBuiltins assigns an index in the cache VM.builtins to each global and each field of a library, as far as the
// cache has room.
func numberBuiltins() map[builtinPath]uint8 {
	numbers := map[builtinPath]uint8{}
	add := func(p builtinPath) {
		if len(numbers) < len(VM{}.builtins) {
			numbers[p] = uint8(len(numbers))
		}
	}
	globals := New().globals
	for global := (cursor{t: globals}); global.more(); {
		add(builtinPath{global: global.key.(string)})
		if library, ok := global.val.(*Table); ok && library != globals {
			for field := (cursor{t: library}); field.more(); {
				add(builtinPath{global.key.(string), field.key.(string)})
			}
		}
	}
	return numbers
}

// builtinNumber returns the index in the cache VM.builtins for an expression that names a built-in, such as
// redis.call. For other expressions, ok is false.
func builtinNumber(e expr) (number uint8, ok bool) {
	var path builtinPath
	if x, isIndex := e.(*eIndex); isIndex {
		if path.field, _ = constantText(x.key); path.field == "" {
			return 0, false
		}
		e = x.obj
	}
	if global, isGlobal := e.(*eGlobal); isGlobal {
		path.global = global.name
		number, ok = builtinNumbers()[path]
	}
	return number, ok
}

// builtin adds a per-VM cache to lookUp if e names a built-in, such as redis.call. Otherwise it returns lookUp
// unchanged.
func builtin(e expr, lookUp evalFn) evalFn {
	number, ok := builtinNumber(e)
	if !ok {
		return lookUp
	}
	return func(f *frame) Value {
		vm := f.vm
		if vm.script.loading { // a function library sees different globals while it loads
			return lookUp(f)
		}
		if v := vm.builtins[number]; v != nil {
			return v
		}
		before := vm.stepsTaken()
		v := lookUp(f)
		if vm.stepsTaken() == before { // cache only free lookups, so that caching never changes the step count
			vm.builtins[number] = v
		}
		return v
	}
}
