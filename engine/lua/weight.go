package lua

// weight is the step cost and the nesting depth of an expression. Both determine where a script hits its limits, so
// they depend only on the syntax, not on compiler optimizations, and must never change.
type weight struct{ steps, depth int }

// and combines the weights of two sibling expressions: the sum of their steps, and the greater of their depths.
func (w weight) and(other weight) weight {
	return weight{w.steps + other.steps, max(w.depth, other.depth)}
}

// weigh returns the step cost and the nesting depth of e. The constant key in obj.name is free, and a chain of
// concatenations counts as a single node.
func weigh(e expr) weight {
	var inner weight
	switch e := e.(type) {
	case *eIndex:
		inner = weigh(e.obj)
		if _, isField := constantText(e.key); !isField {
			inner = inner.and(weigh(e.key))
		}
	case *eCall, *eMethod:
		inner = weighMulti(e)
	case *eParen:
		inner = weigh(e.e)
	case *eUn:
		inner = weigh(e.e)
	case *eBin:
		if e.op != tConcat {
			inner = weigh(e.l).and(weigh(e.r))
			break
		}
		for _, part := range concatParts(e) {
			inner = inner.and(weigh(part))
		}
	case *eTable:
		for i, v := range e.values {
			switch {
			case e.keys[i] != nil:
				inner = inner.and(weigh(e.keys[i])).and(weigh(v))
			case i == len(e.values)-1:
				inner = inner.and(weighList(e.values[i:]))
			default:
				inner = inner.and(weigh(v))
			}
		}
	}

	return weight{1 + inner.steps, 1 + inner.depth}
}

// weighList returns the step cost and depth of an expression list, whose last expression may yield multiple values.
func weighList(list []expr) (w weight) {
	for i, e := range list {
		if i == len(list)-1 && isMulti(e) {
			return w.and(weighMulti(e))
		}
		w = w.and(weigh(e))
	}
	return w
}

// weighMulti returns the step cost and depth of a call or "..." in a position where all of its values are used.
func weighMulti(e expr) weight {
	if _, ok := e.(eVararg); ok {
		return weight{1, 1}
	}
	w := weighCall(e)
	return weight{w.steps, 1 + w.depth}
}

// weighCall returns the step cost and depth of a call, including its function expression and arguments.
func weighCall(e expr) weight {
	call := weight{steps: 2}
	if m, ok := e.(*eMethod); ok {
		return call.and(weigh(m.obj)).and(weighList(m.args))
	}
	return call.and(weigh(e.(*eCall).fn)).and(weighList(e.(*eCall).args))
}

// weighTargets returns the step cost and depth of the left side of an assignment. Only table elements have a cost.
func weighTargets(targets []expr) (w weight) {
	for _, t := range targets {
		if x, ok := t.(*eIndex); ok {
			w = w.and(weigh(x.obj)).and(weigh(x.key))
		}
	}
	return w
}
