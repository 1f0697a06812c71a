package lua

// exprList is a compiled list of expressions.
type exprList struct {
	single []operand
	rest   multiFn // the last expression, if it may have any number of values
	lead   int     // number of leading slots that the caller fills, such as a method's self
}

func (c *compiler) list(exprs []expr) *exprList {
	l := &exprList{single: make([]operand, 0, len(exprs))}
	for i, e := range exprs {
		if i == len(exprs)-1 && isMulti(e) {
			l.rest = c.multi(e)
		} else {
			l.single = append(l.single, c.operand(e))
		}
	}
	return l
}

// values evaluates the expressions and returns their values on the stack, after l.lead slots that the caller fills.
func (l *exprList) values(f *frame) []Value {
	vm := f.vm
	top := vm.top
	out := vm.push(l.lead + len(l.single))
	for i := range l.single {
		out[l.lead+i] = l.single[i].value(f)
	}
	if l.rest == nil {
		return out
	}

	// The last expression is a call or "...", and may have any number of values.
	more := l.rest(f)
	if len(l.single) > 0 {
		vm.step(len(more) >> 3)
	} else if l.lead == 0 {
		return more
	}

	// Reserve one range for all values. It normally begins where out does, so that out needs no copying.
	vm.top = top
	all := vm.push(len(out) + len(more))
	copy(all[len(out):], more)
	if &all[0] != &out[0] {
		copy(all, out)
	}
	return all
}

func isMulti(e expr) bool {
	switch e.(type) {
	case *eCall, *eMethod, eVararg:
		return true
	}
	return false
}

func (c *compiler) multi(e expr) multiFn {
	if _, ok := e.(eVararg); ok {
		return func(f *frame) []Value {
			f.vm.step(len(f.va) >> 3)
			return f.vm.list(f.va...)
		}
	}
	return c.callSite(e).call
}

// callSite is a compiled call.
type callSite struct {
	callee  operand    // the function, or the object of a method
	upvalue int        // index of the upvalue that holds the callee, or -1
	method  *stringKey // method name in obj:method(); nil for a plain call
	args    *exprList
	line    int
	isTail  bool

	// These names appear in error messages: calleeName describes a method's receiver, short is the function's bare
	// name, and name includes its kind, as in "global 'f'".
	calleeName, short, name string
}

func (c *compiler) callSite(e expr) *callSite {
	if m, ok := e.(*eMethod); ok {
		s := &callSite{callee: c.operand(m.obj), method: c.key(m.name), args: c.list(m.args), line: m.line}
		s.upvalue = upvalueIndex(m.obj)
		s.calleeName = describe(m.obj)
		s.short = m.name
		s.name = "method '" + m.name + "'"
		s.args.lead = 1
		return s
	}
	call := e.(*eCall)
	return &callSite{
		callee: c.operand(call.fn), upvalue: upvalueIndex(call.fn), args: c.list(call.args), line: call.line,
		short: shortName(call.fn), name: describe(call.fn),
	}
}

func upvalueIndex(e expr) int {
	if up, ok := e.(*eUp); ok {
		return up.index
	}
	return -1
}

// call evaluates the callee and the arguments, makes the call, and returns the results. For a tail call of a Lua
// function, it only sets f.tail and returns the arguments.
func (s *callSite) call(f *frame) []Value {
	vm := f.vm
	var callee, self Value
	if s.upvalue >= 0 {
		callee = f.fn.up[s.upvalue].v
	} else {
		callee = s.callee.value(f)
	}
	if s.method != nil {
		f.line = s.line
		self, callee = callee, vm.indexField(callee, s.method, s.calleeName)
	}

	var args []Value
	if l := s.args; l.rest != nil {
		args = l.values(f)
	} else {
		args = vm.push(l.lead + len(l.single))
		for i := range l.single {
			args[l.lead+i] = l.single[i].value(f)
		}
	}
	if s.method != nil {
		args[0] = self
	}

	f.line, f.site = s.line, s
	fn, ok := callee.(*Function)
	switch {
	case !ok:
		if vm.metaOf(callee, "__call") == nil {
			vm.typeFail(callee, "call", s.name)
		}
		return vm.call(callee, args)
	case fn.goFn != nil:
		vm.step(goCallSteps(len(args)))
		// These lines repeat callGo, because the Go compiler does not inline that function.
		if vm.calls >= callsMax {
			vm.throw("stack overflow")
		}
		vm.calls++
		results := fn.goFn(vm, args)
		vm.calls--
		return results
	case s.isTail:
		f.tail = fn
		return args
	}
	return vm.callLua(fn, args)
}

// function compiles a function literal. Each evaluation creates a closure, whose upvalues are captured locals or
// upvalues of the enclosing function.
func (c *compiler) function(e *eFunc) evalFn {
	p := e.p
	compileProto(p, c.keys)
	size := 64 + 16*len(p.upvals)
	return func(f *frame) Value {
		vm := f.vm
		vm.alloc(size)
		vm.ids++
		fn := vm.scratch.closures.take()
		fn.id, fn.code, fn.up = vm.ids, p, vm.scratch.upvalues.take(len(p.upvals))
		for i := range p.upvals {
			if d := &p.upvals[i]; d.local != nil {
				fn.up[i] = f.slots[d.local.slot].(*cell)
			} else {
				fn.up[i] = f.fn.up[d.index]
			}
		}
		return fn
	}
}
