package lua

// A local variable that only ever holds numbers lives in a register of its frame, so that arithmetic on the variable
// needs neither a type check nor a Value.

const (
	registerCount = 16
	// inferencePasses bounds the compile time. A function that needs more passes gets no registers.
	inferencePasses = 8
)

// assignment records an expression that is assigned to a local variable, for type inference. The field value is nil if
// the expression is unknown.
type assignment struct {
	v     *localVar
	value expr
}

// inference finds the local variables that always hold numbers. It collects every assignment to a local that is
// initialized with a number.
type inference struct{ assignments []assignment }

// assignRegisters finds the numeric locals of a function.
func assignRegisters(body block) {
	var in inference
	in.block(body, 0)

	// A local stops being numeric if any value assigned to it might not be a number. After "a = b", the type of a
	// depends on the type of b, so the passes repeat until nothing changes.
	for range inferencePasses {
		changed := false
		for _, a := range in.assignments {
			if a.v.numeric && !isNumeric(a.value) {
				a.v.numeric, changed = false, true
			}
		}
		if !changed {
			return
		}
	}

	// The passes did not converge, so no local gets a register.
	for _, a := range in.assignments {
		a.v.numeric = false
	}
}

// isNumeric reports whether e is known at compile time to yield a number whenever its evaluation succeeds.
func isNumeric(e expr) bool {
	switch e := e.(type) {
	case *eConst:
		_, ok := e.v.(float64)
		return ok
	case *eLocal:
		return e.v.numeric
	case *eParen:
		return isNumeric(e.e)
	case *eUn:
		return e.op == '#' || e.op == '-' && isNumeric(e.e)
	case *eBin:
		return isArithmetic(e.op) && isNumeric(e.l) && isNumeric(e.r)
	}
	return false
}

// declare gives a local the next register if it begins as a number, and returns how many registers are then in use.
func (in *inference) declare(v *localVar, value expr, used int) int {
	if v.captured || used == registerCount || !isNumeric(value) {
		return used
	}
	v.numeric, v.register = true, used
	in.assignments = append(in.assignments, assignment{v, value})
	return used + 1
}

// block assigns registers to the locals of b that begin as numbers, and collects their assignments. used is the number
// of registers that enclosing blocks occupy.
func (in *inference) block(b block, used int) {
	for _, s := range b {
		switch s := s.(type) {
		case *sLocal:
			for i, v := range s.vars[:min(len(s.vars), len(s.exprs))] {
				used = in.declare(v, s.exprs[i], used)
			}
		case *sAssign:
			in.assign(s)
		case *sDo:
			in.block(s.body, used)
		case *sWhile:
			in.block(s.body, used)
		case *sRepeat:
			in.block(s.body, used)
		case *sGenFor:
			in.block(s.body, used)
		case *sNumFor:
			// The loop variable always begins as a number, so any numeric constant can stand for its initial value.
			in.block(s.body, in.declare(s.v, &eConst{0.0}, used))
		case *sIf:
			for _, branch := range s.blocks {
				in.block(branch, used)
			}
			in.block(s.orelse, used)
		}
	}
}

func (in *inference) assign(s *sAssign) {
	for i, target := range s.targets {
		if l, ok := target.(*eLocal); ok && l.v.numeric {
			a := assignment{v: l.v}
			if i < len(s.exprs) {
				a.value = s.exprs[i]
			}
			in.assignments = append(in.assignments, a)
		}
	}
}
