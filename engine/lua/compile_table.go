package lua

import "github.com/laurocaetano/foxtail/engine/internal/feature"

// stringKey is a constant string whose hash is computed once.
type stringKey struct {
	text  string
	hash  uint32
	value Value // text, already converted to a Value
}

func newStringKey(s string) *stringKey { return &stringKey{s, stringHash(s), s} }

// key interns the string constant s within the chunk, so that most table lookups compare only addresses.
func (c *compiler) key(s string) *stringKey {
	if c.keys[s] == nil {
		c.keys[s] = newStringKey(s)
	}
	return c.keys[s]
}

func constantText(e expr) (s string, ok bool) {
	if k, isConstant := e.(*eConst); isConstant {
		s, ok = k.v.(string)
	}
	return s, ok
}

// constantKey returns the interned table key for e if e is a string constant, and nil otherwise.
func (c *compiler) constantKey(e expr) *stringKey {
	if s, ok := constantText(e); ok {
		return c.key(s)
	}
	return nil
}

func (c *compiler) global(e *eGlobal) evalFn {
	key, line := c.key(e.name), e.line
	return func(f *frame) Value {
		if v := f.vm.globals.getKey(key); v != nil {
			return v
		}
		// Below feature level 2, errors report the statement's line.
		if f.vm.script.level >= feature.LinesOfUnknownNames {
			f.line = line
		}
		return f.vm.index(f.vm.globals, key.value, "")
	}
}

// element is a compiled index expression, obj[key]. Closures capture one pointer to this struct, which is faster than
// capturing each field.
type element struct {
	obj, key operand
	field    *stringKey // the key, if it is a constant string
	number   numberFn   // the key, if it is numeric
	name     string     // description of obj for error messages
	line     int
}

func (c *compiler) element(e *eIndex, line int) *element {
	x := &element{obj: c.operand(e.obj), field: c.constantKey(e.key), name: describe(e.obj), line: line}
	if x.field != nil {
		return x
	}
	if t := c.term(e.key); t.isNumeric() {
		x.number = t.asNumber()
	} else {
		x.key = t.asOperand()
	}
	return x
}

// getElement compiles the read obj[key], with special closures for a constant string key and for a key that is always a
// number. Each closure has a fast path that reads the table directly.
func (c *compiler) getElement(e *eIndex) evalFn {
	x := c.element(e, e.line)
	switch {
	case x.field != nil:
		return func(f *frame) Value {
			o := x.obj.value(f)
			if t, ok := o.(*Table); ok {
				if v := t.getKey(x.field); v != nil || t.meta == nil {
					return v
				}
			}
			f.line = x.line
			return f.vm.indexField(o, x.field, x.name)
		}
	case x.number != nil:
		return func(f *frame) Value {
			o, n := x.obj.value(f), x.number(f)
			f.line = x.line
			if t, ok := o.(*Table); ok {
				if at := t.inArray(n); at != nil && *at != nil {
					return *at
				}
			}
			return f.vm.index(o, f.vm.num(n), x.name)
		}
	}

	return func(f *frame) Value {
		o, key := x.obj.value(f), x.key.value(f)
		f.line = x.line
		if t, ok := o.(*Table); ok && t.meta == nil {
			if n, ok := key.(float64); ok {
				if at := t.inArray(n); at != nil {
					return *at
				}
			}
			return t.get(key)
		}
		return f.vm.index(o, key, x.name)
	}
}

// setElement compiles the assignment obj[key] = value, which charges cost steps.
func (c *compiler) setElement(e *eIndex, value operand, cost, line int) execFn {
	// Each closure sets f.line twice, because evaluating the operands may change the line that an error would report.
	x := c.element(e, line)
	switch {
	case x.field != nil:
		return func(f *frame) control {
			f.vm.step(cost)
			f.line = x.line
			o, v := x.obj.value(f), value.value(f)
			f.line = x.line
			if t, ok := o.(*Table); ok && t.access == writable && (t.meta == nil || t.meta.lacks(newindexKey)) {
				t.setKey(x.field, v)
			} else {
				f.vm.setIndex(o, x.field.value, v, x.name)
			}
			return goOn
		}
	case x.number != nil:
		return func(f *frame) control {
			f.vm.step(cost)
			f.line = x.line
			o, n, v := x.obj.value(f), x.number(f), value.value(f)
			f.line = x.line
			if t, ok := o.(*Table); ok && t.access == writable && t.meta == nil {
				if at := t.inArray(n); at != nil {
					*at = v
					return goOn
				}
			}
			f.vm.setIndex(o, f.vm.num(n), v, x.name)
			return goOn
		}
	}

	return func(f *frame) control {
		f.vm.step(cost)
		f.line = x.line
		o, key, v := x.obj.value(f), x.key.value(f), value.value(f)
		f.line = x.line
		f.vm.setIndex(o, key, v, x.name)
		return goOn
	}
}

// byteSize returns the initial size of a table whose constructor has n items. Like Lua's bytecode (luaO_int2fb), it
// rounds n up to a number with a three-bit mantissa.
func byteSize(n int) int {
	if n < 8 {
		return n
	}
	e := 0
	for n >= 16 {
		n = (n + 1) >> 1
		e++
	}
	return n << e
}

// itemsPerFlush is the batch size in which a table constructor stores positional items (Lua's LFIELDS_PER_FLUSH).
// Keyed items are stored at once, so a positional item overwrites an item of the same batch that has its index as an
// explicit key.
const itemsPerFlush = 50

// addItems stores items at the indexes n+1, n+2 and so on, and returns n + len(items).
func (t *Table) addItems(n int, items []Value) int {
	for _, v := range items {
		n++
		t.setInt(n, v)
	}
	return n
}

// tableField is one compiled item of a table constructor. A positional item has neither name nor key.
type tableField struct {
	name  *stringKey // the key, if it is a constant string
	key   evalFn     // any other key
	value operand
}

// table compiles a table constructor. If the last item is a positional call or "...", all its values are added.
func (c *compiler) table(e *eTable) evalFn {
	fields := make([]tableField, 0, len(e.values))
	var rest multiFn
	narray := e.narray
	for i, v := range e.values {
		if e.keys[i] == nil && i == len(e.values)-1 && isMulti(v) {
			rest = c.multi(v)
			narray--
			break
		}
		field := tableField{name: c.constantKey(e.keys[i]), value: c.operand(v)}
		if field.name == nil && e.keys[i] != nil {
			field.key = c.expr(e.keys[i])
		}
		fields = append(fields, field)
	}

	asize, hsize := byteSize(narray), byteSize(e.nhash)
	mixed := asize > 0 && hsize > 0
	return func(f *frame) Value {
		t := f.vm.newTable(asize, hsize)
		n, late := 0, []Value(nil)
		for i := range fields {
			fd := &fields[i]
			switch {
			case fd.name != nil:
				t.setKey(fd.name, fd.value.value(f))
			case fd.key != nil:
				f.vm.rawSet(t, fd.key(f), fd.value.value(f))
			case mixed && f.vm.script.level >= feature.TableConstructors:
				// Like Lua, store positional items late and in batches. The order decides which value wins if an
				// explicit key names the same index.
				if len(late) == itemsPerFlush {
					n, late = t.addItems(n, late), late[:0]
				}
				late = append(late, fd.value.value(f))
			default:
				n++
				t.setInt(n, fd.value.value(f))
			}
		}
		n = t.addItems(n, late)

		if rest != nil {
			top := f.vm.top
			more := rest(f)
			t.growArray(n + len(more))
			t.addItems(n, more)
			f.vm.top = top
		}
		return t
	}
}
