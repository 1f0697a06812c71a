package lua

// Each expression becomes a closure that returns its value.

// operand is a compiled expression that needs no closure if it is a plain local.
type operand struct {
	eval evalFn // nil: the value is in a slot
	slot int
}

func (c *compiler) operand(e expr) operand {
	if l, ok := e.(*eLocal); ok && !l.v.captured && !l.v.numeric {
		return operand{slot: l.v.slot}
	}
	return operand{eval: c.expr(e)}
}

func (o operand) value(f *frame) Value {
	if o.eval == nil {
		return f.slots[o.slot]
	}
	return o.eval(f)
}

// describe returns the name of an expression for error messages, such as "local 'x'", or "" if it has no name.
func describe(e expr) string {
	switch e := e.(type) {
	case *eLocal:
		return "local '" + e.v.name + "'"
	case *eUp:
		return "upvalue '" + e.name + "'"
	case *eGlobal:
		return "global '" + e.name + "'"
	case *eIndex:
		return "field '" + shortName(e) + "'"
	case *eParen:
		return describe(e.e)
	case *eBin: // of "and" and "or" with a constant on the left, Lua may compile only the right side
		if k, ok := e.l.(*eConst); ok && yieldsRightOperand(e.op, k.v) {
			return describe(e.r)
		}
	}
	return ""
}

// yieldsRightOperand reports whether op is an "and" or an "or" that does not short-circuit on the given left operand.
func yieldsRightOperand(op token, left Value) bool {
	if truthy(left) {
		return op == tAnd
	}
	return op == tOr
}

// shortName returns the bare name of a variable or field for error messages. It returns "?" for a key that is not a
// constant string, and "" for other expressions.
func shortName(e expr) string {
	switch e := e.(type) {
	case *eLocal:
		return e.v.name
	case *eUp:
		return e.name
	case *eGlobal:
		return e.name
	case *eIndex:
		if k, ok := e.key.(*eConst); ok {
			if s, isString := k.v.(string); isString {
				return s
			}
		}
		return "?"
	}
	return ""
}

func (c *compiler) expr(e expr) evalFn {
	switch e := e.(type) {
	case *eConst:
		v := e.v
		return func(*frame) Value { return v }
	case *eLocal:
		slot := e.v.slot
		if e.v.captured {
			return func(f *frame) Value { return f.slots[slot].(*cell).v }
		}
		return c.term(e).asValue()
	case *eUp:
		i := e.index
		return func(f *frame) Value { return f.fn.up[i].v }
	case *eGlobal:
		return builtin(e, c.global(e))
	case *eIndex:
		return builtin(e, c.getElement(e))
	case eVararg:
		return func(f *frame) Value { return first(f.va) }
	case *eCall, *eMethod:
		site := c.callSite(e)
		return func(f *frame) Value {
			top := f.vm.top
			v := first(site.call(f))
			f.vm.top = top
			return v
		}
	case *eParen:
		return c.expr(e.e)
	case *eFunc:
		return c.function(e)
	case *eTable:
		return c.table(e)
	case *eUn:
		if e.op == tNot {
			return c.boolean(e)
		}
		return c.term(e).asValue()
	case *eBin:
		return c.binary(e)
	}
	panic("lua: an expression of no kind")
}

// boolean compiles a comparison or a "not" whose value is used.
func (c *compiler) boolean(e expr) evalFn {
	cond := c.cond(e)
	return func(f *frame) Value { return cond(f) }
}

func (c *compiler) binary(e *eBin) evalFn {
	switch {
	case e.op == tConcat:
		return c.concat(e)
	case isArithmetic(e.op):
		return c.term(e).asValue()
	case e.op != tAnd && e.op != tOr:
		return c.boolean(e)
	}

	l := c.operand(e.l)
	r := c.operand(e.r)
	// "or" returns its left operand if that operand is true, and "and" does so if the operand is false.
	decides := e.op == tOr
	return func(f *frame) Value {
		if v := l.value(f); truthy(v) == decides {
			return v
		}
		return r.value(f)
	}
}

// concatParts returns the operands of a chain of "..".
func concatParts(e *eBin) (parts []expr) {
	for {
		parts = append(parts, e.l)
		next, ok := e.r.(*eBin)
		if !ok || next.op != tConcat {
			return append(parts, e.r)
		}
		e = next
	}
}

func (c *compiler) concat(e *eBin) evalFn {
	parts, line := &exprList{}, e.line
	var names []string
	for _, part := range concatParts(e) {
		parts.single, names = append(parts.single, c.operand(part)), append(names, describe(part))
	}
	return func(f *frame) Value {
		top := f.vm.top
		values := parts.values(f)
		f.line = line
		v := f.vm.concat(values, names)
		f.vm.top = top
		return v
	}
}
