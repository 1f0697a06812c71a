package lua

// Arithmetic and comparisons pass numbers without making Values of them.

type (
	numberFn func(f *frame) float64
	condFn   func(f *frame) bool
)

// termKind says how a compiled operand (a term) is evaluated, and so which of its fields is used. The first three
// kinds always yield a number.
type termKind uint8

const (
	constantTerm termKind = iota
	registerTerm
	numericTerm
	slotTerm
	calculatedTerm
	evaluatedTerm
)

// term is a compiled expression that is likely to be a number.
type term struct {
	kind     termKind
	index    uint32 // of the register or slot
	constant float64
	number   numberFn
	nested   *binaryOp
	eval     evalFn
}

func (t term) isNumeric() bool { return t.kind <= numericTerm }

func (t term) isValue() bool { return t.kind >= slotTerm }

func (t term) asOperand() operand {
	if t.kind == slotTerm {
		return operand{slot: int(t.index)}
	}
	return operand{eval: t.asValue()}
}

// term compiles an expression that is likely to be a number. The term's kind tells arithmetic how to get the value,
// where possible without boxing the number in a Value.
func (c *compiler) term(e expr) term {
	switch e := e.(type) {
	case *eConst:
		if n, ok := e.v.(float64); ok {
			return term{kind: constantTerm, constant: n}
		}
	case *eLocal:
		if e.v.numeric {
			return term{kind: registerTerm, index: uint32(e.v.register)}
		} else if !e.v.captured {
			return term{kind: slotTerm, index: uint32(e.v.slot)}
		}
	case *eParen:
		return c.term(e.e)
	case *eUn:
		if e.op == '#' {
			return c.length(e)
		} else if e.op == '-' {
			return c.negation(e)
		}
	case *eBin:
		if isArithmetic(e.op) {
			b := c.binaryOp(e)
			if b.l.isNumeric() && b.r.isNumeric() {
				return term{kind: numericTerm, number: arithmetic(b.op, b.l, b.r)}
			}
			return term{kind: calculatedTerm, nested: b}
		}
	}
	return term{kind: evaluatedTerm, eval: c.expr(e)}
}

// asNumber returns a closure that evaluates t as a float64. The term must be known to be numeric.
func (t term) asNumber() numberFn {
	switch n, register := t.constant, t.index; t.kind {
	case constantTerm:
		return func(*frame) float64 { return n }
	case registerTerm:
		return func(f *frame) float64 { return f.registers[register%registerCount] }
	}
	return t.number
}

func (t term) asValue() evalFn {
	switch index, number, nested := t.index, t.number, t.nested; t.kind {
	case constantTerm:
		v := num(t.constant)
		return func(*frame) Value { return v }
	case registerTerm:
		return func(f *frame) Value { return f.vm.num(f.registers[index%registerCount]) }
	case numericTerm:
		return func(f *frame) Value { return f.vm.num(number(f)) }
	case slotTerm:
		return func(f *frame) Value { return f.slots[index] }
	case calculatedTerm:
		return nested.asValue()
	}
	return t.eval
}

func (c *compiler) length(e *eUn) term {
	x := c.operand(e.e)
	name := describe(e.e)
	line := e.line
	return term{kind: numericTerm, number: func(f *frame) float64 {
		v := x.value(f)
		f.line = line
		return float64(f.vm.length(v, name))
	}}
}

func (c *compiler) negation(e *eUn) term {
	x := c.term(e.e)
	if x.isNumeric() {
		number := x.asNumber()
		return term{kind: numericTerm, number: func(f *frame) float64 { return -number(f) }}
	}
	eval := x.asValue()
	name := describe(e.e)
	line := e.line
	return term{kind: evaluatedTerm, eval: func(f *frame) Value {
		v := eval(f)
		if n, ok := v.(float64); ok {
			return f.vm.num(-n)
		}
		f.line = line
		return f.vm.negate(v, name)
	}}
}

// arithmetic compiles an operator on two numeric terms.
func arithmetic(op token, l, r term) numberFn {
	// Registers and constants are read directly, which saves calls of closures. The modulo does not change a register's
	// index, but lets the Go compiler omit the bounds check.
	i, j, constant, left, right := l.index, r.index, r.constant, l.asNumber(), r.asNumber()
	switch {
	case op == '^':
		return func(f *frame) float64 { return calculate(op, left(f), right(f)) }
	case l.kind == registerTerm && r.kind == constantTerm:
		return func(f *frame) float64 { return calculateBasic(op, f.registers[i%registerCount], constant) }
	case l.kind == registerTerm && r.kind == registerTerm:
		return func(f *frame) float64 {
			return calculateBasic(op, f.registers[i%registerCount], f.registers[j%registerCount])
		}
	case l.kind == registerTerm: // no expression can change a register
		return func(f *frame) float64 {
			y := right(f)
			return calculateBasic(op, f.registers[i%registerCount], y)
		}
	case r.kind == constantTerm:
		return func(f *frame) float64 { return calculateBasic(op, left(f), constant) }
	}
	return func(f *frame) float64 { return calculateBasic(op, left(f), right(f)) }
}

// binaryOp is an arithmetic operator or a comparison, with operands of any type.
type binaryOp struct {
	l, r         term
	op           token
	line         int
	nameL, nameR string
	left, right  operand // l and r, if a closure takes both as Values
}

func (c *compiler) binaryOp(e *eBin) *binaryOp {
	return &binaryOp{l: c.term(e.l), r: c.term(e.r), op: e.op, line: e.line, nameL: describe(e.l), nameR: describe(e.r)}
}

// asValue returns a closure that evaluates the arithmetic operation. Common operand kinds get specialized closures,
// which avoid the overhead of calling the method b.operands.
func (b *binaryOp) asValue() evalFn {
	general := func(f *frame) Value {
		x, y, l, r, ok := b.operands(f)
		if ok && b.op != '^' {
			return f.vm.num(calculateBasic(b.op, x, y))
		}
		return b.convert(f, x, y, l, r, ok)
	}

	switch {
	case b.op == '^':
		return general
	case b.l.kind == slotTerm && b.r.kind == constantTerm:
		return func(f *frame) Value {
			if x, ok := f.slots[b.l.index].(float64); ok {
				return f.vm.num(calculateBasic(b.op, x, b.r.constant))
			}
			return general(f)
		}
	case b.l.isValue() && b.r.isValue():
		b.left, b.right = b.l.asOperand(), b.r.asOperand()
		return func(f *frame) Value {
			l, r := b.left.value(f), b.right.value(f)
			if x, ok := l.(float64); ok {
				if y, ok := r.(float64); ok {
					return f.vm.num(calculateBasic(b.op, x, y))
				}
			}
			return b.convert(f, 0, 0, l, r, false)
		}
	}
	return general
}

// operands evaluates both operands: as x and y if both are numbers, else as l and r.
func (b *binaryOp) operands(f *frame) (x, y float64, l, r Value, areNumbers bool) {
	okL, okR := true, true
	switch t := &b.l; t.kind {
	case slotTerm:
		l = f.slots[t.index]
		x, okL = l.(float64)
	case evaluatedTerm:
		l = t.eval(f)
		x, okL = l.(float64)
	case registerTerm:
		x = f.registers[t.index%registerCount]
	case calculatedTerm:
		x, l, okL = t.nested.calculate(f)
	case numericTerm:
		x = t.number(f)
	default:
		x = t.constant
	}

	switch t := &b.r; t.kind {
	case constantTerm:
		y = t.constant
	case slotTerm:
		r = f.slots[t.index]
		y, okR = r.(float64)
	case evaluatedTerm:
		r = t.eval(f)
		y, okR = r.(float64)
	case registerTerm:
		y = f.registers[t.index%registerCount]
	case calculatedTerm:
		y, r, okR = t.nested.calculate(f)
	default:
		y = t.number(f)
	}

	switch {
	case okL && okR:
		return x, y, nil, nil, true
	case okL:
		l = f.vm.num(x)
	case okR:
		r = f.vm.num(y)
	}
	return 0, 0, l, r, false
}

// calculate evaluates the arithmetic operation. A numeric result is returned in n with isNumber set; any other result
// is returned as a Value.
func (b *binaryOp) calculate(f *frame) (n float64, other Value, isNumber bool) {
	x, y, l, r, ok := b.operands(f)
	if ok && b.op != '^' {
		return calculateBasic(b.op, x, y), nil, true
	}
	other = b.convert(f, x, y, l, r, ok)
	n, isNumber = other.(float64)
	return n, other, isNumber
}

// convert is the slow path of arithmetic, for powers, string coercion, metamethods and type errors. The operands are x
// and y if areNumbers is true, and l and r otherwise.
func (b *binaryOp) convert(f *frame, x, y float64, l, r Value, areNumbers bool) Value {
	if areNumbers {
		return f.vm.num(calculate(b.op, x, y))
	}
	f.line = b.line
	return f.vm.arith(b.op, l, r, b.nameL, b.nameR)
}

// cond compiles e as a condition: the returned closure reports whether the value is neither nil nor false.
func (c *compiler) cond(e expr) condFn {
	switch e := e.(type) {
	case *eParen:
		return c.cond(e.e)
	case *eUn:
		if e.op == tNot {
			x := c.cond(e.e)
			return func(f *frame) bool { return !x(f) }
		}
	case *eBin:
		switch e.op {
		case tAnd:
			l, r := c.cond(e.l), c.cond(e.r)
			return func(f *frame) bool { return l(f) && r(f) }
		case tOr:
			l, r := c.cond(e.l), c.cond(e.r)
			return func(f *frame) bool { return l(f) || r(f) }
		case tEq, tNe:
			return c.equality(e)
		case '<', '>', tLe, tGe:
			return c.order(e)
		}
	}
	x := c.operand(e)
	return func(f *frame) bool { return truthy(x.value(f)) }
}

func (c *compiler) equality(e *eBin) condFn {
	want := e.op == tEq
	if k, ok := e.r.(*eConst); ok && !isNumeric(k) {
		l, r := c.operand(e.l), k.v
		return func(f *frame) bool { return f.vm.equal(l.value(f), r) == want }
	}
	b := c.binaryOp(e)
	return func(f *frame) bool {
		x, y, l, r, ok := b.operands(f)
		if ok {
			return (x == y) == want
		}
		return f.vm.equal(l, r) == want
	}
}

// order compiles a comparison with <, >, <= or >=.
func (c *compiler) order(e *eBin) condFn {
	b := c.binaryOp(e)
	general := func(f *frame) bool {
		x, y, l, r, ok := b.operands(f)
		f.line = b.line
		switch {
		case ok:
			return inOrder(b.op, x, y)
		case b.op == '<':
			return f.vm.less(l, r)
		case b.op == '>':
			return f.vm.less(r, l)
		case b.op == tLe:
			return f.vm.lessEqual(l, r)
		}
		return f.vm.lessEqual(r, l)
	}

	if b.l.kind != slotTerm || b.r.kind != constantTerm {
		return general
	}
	return func(f *frame) bool {
		if x, ok := f.slots[b.l.index].(float64); ok {
			f.line = b.line
			return inOrder(b.op, x, b.r.constant)
		}
		return general(f)
	}
}

func inOrder(op token, x, y float64) bool {
	switch op {
	case '<':
		return x < y
	case '>':
		return x > y
	case tLe:
		return x <= y
	}
	return x >= y
}
