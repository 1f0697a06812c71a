package lua

import "sync"

// The globals and the library tables are read-only, so a VM looks up a name such as type or redis.call only once.

// builtinPath is a global, or a field of a global.
type builtinPath struct{ global, field string }

// builtinNumbers numbers the paths that have a value at the highest level. A path without a number is looked up each
// time.
var builtinNumbers func() map[builtinPath]uint8

func init() { builtinNumbers = sync.OnceValue(numberBuiltins) } // a declaration would be an initialization cycle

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

// builtinNumber returns the number of an expression that is a builtinPath.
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

// builtin wraps the closure that looks up an expression, if the expression is a builtinPath.
func builtin(e expr, lookUp evalFn) evalFn {
	number, ok := builtinNumber(e)
	if !ok {
		return lookUp
	}
	return func(f *frame) Value {
		vm := f.vm
		if vm.script.loading { // with other globals
			return lookUp(f)
		}
		if v := vm.builtins[number]; v != nil {
			return v
		}
		before := vm.stepsTaken()
		v := lookUp(f)
		if vm.stepsTaken() == before { // else the lookup has a price, which it must have each time
			vm.builtins[number] = v
		}
		return v
	}
}
