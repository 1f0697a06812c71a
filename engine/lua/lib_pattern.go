package lua

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

func stringFind(vm *VM, args []Value) []Value { return findAux(vm, args, true) }

func stringMatch(vm *VM, args []Value) []Value { return findAux(vm, args, false) }

// findAux implements string.find if find is set, and string.match otherwise.
func findAux(vm *VM, args []Value, find bool) []Value {
	s, p := vm.checkString(args, 1), vm.checkString(args, 2)
	init := position(vm.optInteger(args, 3, 1), len(s)) - 1
	init = max(0, min(init, len(s)))

	if find {
		vm.scanned(len(p))
	}
	// A plain substring search suffices if the fourth argument asks for one, or the pattern has no special characters.
	if find && (truthy(arg(args, 4)) || !strings.ContainsAny(p, patternSpecial)) {
		i := vm.findPlain(s[init:], p)
		if i < 0 {
			return vm.one(nil)
		}
		return vm.list(vm.num(float64(init+i+1)), vm.num(float64(init+i+len(p))))
	}

	m := &matcher{vm: vm, src: s, pat: p}
	anchor := p != "" && p[0] == '^'
	at := 0
	if anchor {
		at = 1
	}

	// Try each start offset i. The field m.level counts the captures of an attempt, and e is the end of the match.
	for i := init; ; i++ {
		m.level = 0
		if !anchor {
			i = m.skip(i)
		}
		if e := m.match(i, at); e >= 0 {
			if find {
				// The results are the 1-based bounds and the explicit captures, without the text of the whole match.
				return vm.prepend(vm.num(float64(i+1)), vm.prepend(vm.num(float64(e)), m.captures(i, e, false)))
			}
			return m.captures(i, e, true)
		}
		if anchor || i >= len(s) {
			return vm.one(nil)
		}
	}
}

// findPlain returns the offset of the first p in s, or -1. It charges one step for every 16 bytes before the match, and
// searches in overlapping pieces, so that the script can yield or end during a long search.
func (vm *VM) findPlain(s, p string) int {
	if vm.level < feature.FindPricedToMatch {
		vm.step(len(s) >> 4)
		return strings.Index(s, p)
	}

	stride := max(bytesPerProgress, len(p))
	for at := 0; at <= len(s); at += stride {
		piece := s[at:min(len(s), at+stride+len(p))]
		if i := strings.Index(piece, p); i >= 0 {
			vm.step(i >> 4)
			return at + i
		}
		vm.step(min(len(piece), stride) >> 4)
	}
	return -1
}

// stringGmatch implements string.gmatch. Each call of the returned iterator resumes after the previous match.
func stringGmatch(vm *VM, args []Value) []Value {
	s, p := vm.checkString(args, 1), vm.checkString(args, 2)
	at := 0
	return vm.one(vm.newFunction("gmatch", func(vm *VM, _ []Value) []Value {
		m := &matcher{vm: vm, src: s, pat: p}
		for i := at; i <= len(s); i++ {
			m.level, i = 0, m.skip(i)
			if e := m.match(i, 0); e >= 0 {
				at = e
				if e == i {
					// The next call would otherwise find the same empty match again.
					at++
				}
				return m.captures(i, e, true)
			}
		}
		at = len(s) + 1
		return nil
	}))
}

// stringGsub implements string.gsub(s, pattern, repl [, n]). It returns the new string and the number of matches.
func stringGsub(vm *VM, args []Value) []Value {
	s, p := vm.checkString(args, 1), vm.checkString(args, 2)
	repl := arg(args, 3)
	switch repl.(type) {
	case string, float64, *Table, *Function:
	default:
		vm.argFail(3, "string/function/table expected")
	}
	most := vm.optInt(args, 4, len(s)+1)

	m := &matcher{vm: vm, src: s, pat: p}
	anchor := p != "" && p[0] == '^'
	from := 0
	if anchor {
		from = 1
	}

	var b strings.Builder
	i, n := 0, 0
	vm.alloc(len(s))
	b.Grow(min(len(s), blockBytes))
	for n < most {
		m.level = 0
		if !anchor {
			next := m.skip(i)
			b.WriteString(s[i:next])
			i = next
		}

		e := m.match(i, from)
		if e >= 0 {
			n++
			m.replace(&b, i, e, repl)
		}

		// After a failed or empty match, the search advances by one byte, because it would otherwise never end.
		switch {
		case e > i:
			i = e
		case i < len(s):
			b.WriteByte(s[i])
			i++
		default:
			i++
		}
		if i > len(s) || anchor {
			break
		}
	}

	if i < len(s) {
		b.WriteString(s[i:])
	}
	return vm.list(vm.str(b.String()), vm.num(float64(n)))
}

// replace appends the replacement of a match.
func (m *matcher) replace(b *strings.Builder, s, e int, repl Value) {
	vm := m.vm
	var v Value
	switch r := repl.(type) {
	case *Function:
		top := vm.top
		v = first(vm.callInner(r, m.captures(s, e, true)))
		vm.top = top
	case *Table:
		v = vm.index(r, m.capture(0, s, e), "")
	default:
		text, _ := toString(r)
		m.expand(b, s, e, text)
		return
	}

	// A replacement of nil or false keeps the matched text.
	if !truthy(v) {
		vm.alloc(e - s)
		b.WriteString(m.src[s:e])
		return
	}

	text, ok := toString(v)
	if !ok {
		vm.fail("invalid replacement value (a %s)", typeName(v))
	}
	vm.alloc(len(text))
	b.WriteString(text)
}

// expand appends a replacement text, with captures in place of %1 and so on.
func (m *matcher) expand(b *strings.Builder, s, e int, text string) {
	m.vm.alloc(len(text))
	for i := 0; i < len(text); i++ {
		m.vm.atIndex(i)
		c := text[i]
		if c != patternEscape {
			b.WriteByte(c)
			continue
		}
		i++
		switch {
		case i >= len(text):
			// After a trailing "%", Lua 5.1 copies the zero byte that terminates the C string.
			b.WriteByte(0)
		case !isDigit(text[i]):
			b.WriteByte(text[i])
		case text[i] == '0':
			m.vm.alloc(e - s)
			b.WriteString(m.src[s:e])
		default:
			v, _ := toString(m.capture(int(text[i]-'1'), s, e))
			b.WriteString(v)
		}
	}
}
