package lua

// afterLoop converts the control result of a loop's body to that of the whole loop: a break continues after the loop,
// and a return propagates.
func afterLoop(ctl control) control {
	if ctl == broken {
		return goOn
	}
	return ctl
}

func (c *compiler) while(s *sWhile) execFn {
	cost := c.price(weigh(s.cond))
	line := s.line
	cond := c.cond(s.cond)
	body := c.block(s.body)
	return func(f *frame) control {
		for {
			f.vm.step(cost)
			f.line = line
			if !cond(f) {
				return goOn
			}
			if ctl := body(f); ctl != goOn {
				return afterLoop(ctl)
			}
		}
	}
}

func (c *compiler) repeat(s *sRepeat) execFn {
	cost := c.price(weigh(s.cond))
	cond := c.cond(s.cond)
	body := c.block(s.body)
	return func(f *frame) control {
		for {
			if ctl := body(f); ctl != goOn {
				return afterLoop(ctl)
			}
			f.vm.step(cost)
			if cond(f) {
				return goOn
			}
		}
	}
}

func (vm *VM) forNumber(v Value, what string) float64 {
	n, ok := toNumber(v)
	if !ok {
		vm.throw("'for' %s must be a number", what)
	}
	return n
}

// numFor compiles the numeric loop "for v = from, limit, step". If v is always a number (v.numeric), v lives unboxed in
// a register.
func (c *compiler) numFor(s *sNumFor) execFn {
	cost := c.price(weigh(s.from).and(weigh(s.limit)).and(weigh(s.step)))
	line := s.line
	from, limit, step := c.expr(s.from), c.expr(s.limit), c.expr(s.step)
	v, body := s.v, c.block(s.body)

	return func(f *frame) control {
		vm := f.vm
		vm.step(cost)
		f.line = line

		a, b, d := from(f), limit(f), step(f)
		i, end, by := vm.forNumber(a, "initial value"), vm.forNumber(b, "limit"), vm.forNumber(d, "step")
		if v.numeric && by > 0 {
			return f.countUp(&f.registers[v.register], i, end, by, body)
		}

		for ; by > 0 && i <= end || by <= 0 && i >= end; i += by {
			vm.step(1)
			if v.numeric {
				f.registers[v.register] = i
			} else {
				f.declare(v, vm.num(i))
			}
			if ctl := body(f); ctl != goOn {
				return afterLoop(ctl)
			}
		}
		return goOn
	}
}

// countUp is the fast path for a numeric for loop with a positive step whose variable is in a register.
//
//go:noinline
func (f *frame) countUp(register *float64, i, end, by float64, body execFn) control {
	for ; i <= end; i += by {
		f.vm.step(1)
		*register = i
		if ctl := body(f); ctl != goOn {
			return afterLoop(ctl)
		}
	}
	return goOn
}

// iteration is a compiled generic for loop ("for k, v in ...").
type iteration struct {
	vars []*localVar
	line int
	body execFn
}

var generatorSite = &callSite{short: "(for generator)"}

// genFor compiles the generic loop "for vars in exprs". The expressions give an iterator function, its state and the
// initial key. The built-in iterators of pairs and ipairs have fast paths.
func (c *compiler) genFor(s *sGenFor) execFn {
	cost := c.price(weighList(s.exprs))
	list := c.list(s.exprs)
	loop := &iteration{s.vars, s.line, c.block(s.body)}
	return func(f *frame) control {
		vm := f.vm
		vm.step(cost)
		f.line = loop.line

		top := vm.top
		values := list.values(f)
		next, state, key := arg(values, 1), arg(values, 2), arg(values, 3)
		vm.top = top

		if t, ok := state.(*Table); ok && next == vm.script.next {
			return loop.pairs(f, t, key)
		} else if ok && next == vm.script.ipairs && key == 0.0 {
			return loop.ipairs(f, t)
		}
		return loop.generate(f, next, state, key)
	}
}

// generate runs a generic for loop by calling the iterator function next until it returns nil.
func (l *iteration) generate(f *frame, next, state, key Value) control {
	vm := f.vm
	for top := vm.top; ; {
		vm.step(1)
		f.line, f.site = l.line, generatorSite
		if _, ok := next.(*Function); !ok && vm.metaOf(next, "__call") == nil {
			vm.typeFail(next, "call", "")
		}
		results := vm.call(next, vm.list(state, key))
		if key = first(results); key != nil {
			f.declareAll(l.vars, results)
		}
		vm.top = top
		if key == nil {
			return goOn
		}
		if ctl := l.body(f); ctl != goOn {
			return afterLoop(ctl)
		}
	}
}

// pairs is the fast path of a for loop over pairs(t). It walks the table directly, but charges the same steps as calls
// of Lua's next would.
func (l *iteration) pairs(f *frame, t *Table, key Value) control {
	vm := f.vm
	for c := (cursor{t: t, key: key, hash: hashOf(key)}); ; {
		vm.step(1)
		f.line, f.site = l.line, generatorSite
		// Account for a call with two arguments. enterGo increments vm.calls, which is undone below.
		vm.enterGo(2)
		if !c.advance() {
			vm.throw(errInvalidKey)
		}
		vm.calls--
		if c.key == nil {
			return goOn
		}
		l.declare(f, c.key, c.val)
		if ctl := l.body(f); ctl != goOn {
			return afterLoop(ctl)
		}
	}
}

// ipairs is the fast path of a for loop over ipairs(t). It indexes the table directly, but charges the same steps as
// calls of the iterator would.
func (l *iteration) ipairs(f *frame, t *Table) control {
	vm := f.vm
	for i := 1; ; i++ {
		vm.step(1)
		f.line, f.site = l.line, generatorSite
		// Account for a call with two arguments. enterGo increments vm.calls, which is undone below.
		vm.enterGo(2)
		v := t.getInt(i)
		vm.calls--
		if v == nil {
			return goOn
		}
		l.declare(f, vm.num(float64(i)), v)
		if ctl := l.body(f); ctl != goOn {
			return afterLoop(ctl)
		}
	}
}

func (l *iteration) declare(f *frame, key, val Value) {
	if vars := l.vars; len(vars) == 2 && !vars[0].captured && !vars[1].captured {
		f.slots[vars[0].slot], f.slots[vars[1].slot] = key, val
		return
	}
	f.declareAll(l.vars, []Value{key, val})
}
