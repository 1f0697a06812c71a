package filter

import (
	"errors"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/replytext"
)

// These constants limit the size of an expression. tokensMax also bounds the depth of its tree.
const (
	bytesMax   = 1 << 20
	tokensMax  = 8192
	membersMax = 1 << 16
	namesMax   = 256
)

// ErrTooLarge is the error of Parse for an expression beyond its limits.
var ErrTooLarge = errors.New("FILTER expression is too large: the limits are 1 MB, " +
	"8192 operators and operands, 256 different fields and 65536 members of lists")

// SyntaxError is the error of Parse for a malformed expression.
type SyntaxError struct {
	Near string // the expression from the mistake on, or all of it
}

// Error returns the same message as Redis, on one line.
func (e *SyntaxError) Error() string {
	return "syntax error in FILTER expression near: " + replytext.OneLine(e.Near)
}

func syntaxError(text string, at int) error {
	if at == len(text) {
		at = 0
	}
	return &SyntaxError{Near: text[at:]}
}

// Expr is a parsed expression. It never changes, so goroutines may share it.
type Expr struct {
	root  *node
	names []string // the distinct field names in the expression
}

// node is an operand or an operator. If a comparison has one constant, that is its right operand.
type node struct {
	op          op
	left, right *node // opNot has only the left one
	constant    value
	list        *list // of a constant that is a list
	name        string
	field       int // the place of name in Expr.names
}

// Parse reads an expression, which ends at a zero byte if it has one. It does not keep text.
func Parse(text []byte) (*Expr, error) {
	if len(text) > bytesMax {
		return nil, ErrTooLarge
	}

	var s scanner
	s.text, _, _ = strings.Cut(string(text), "\x00")
	tokens, err := s.all()
	if err != nil {
		return nil, err
	}

	e := new(Expr)
	// Number the distinct field names: n.field becomes an index into e.names.
	for i := range tokens {
		if n := &tokens[i]; n.op == opField {
			if n.field = slices.Index(e.names, n.name); n.field < 0 {
				n.field, e.names = len(e.names), append(e.names, n.name)
			}
			if len(e.names) > namesMax {
				return nil, ErrTooLarge
			}
		}
	}

	if e.root = tree(tokens); e.root == nil {
		return nil, syntaxError(s.text, 0)
	}
	return e, nil
}

// precedence returns how tightly an operator binds. A higher number binds more tightly.
func (o op) precedence() int {
	switch o {
	case opOpen:
		return 0
	case opOr:
		return 1
	case opAnd:
		return 2
	case opPlus, opMinus:
		return 4
	case opTimes, opDivide, opModulo:
		return 5
	case opPower:
		return 6
	case opNot:
		return 7
	}
	// The comparisons and "in" remain.
	return 3
}

// stacks holds the two stacks of the shunting-yard algorithm. Like Redis, the parser checks only the number of
// operands, so it accepts "1 2 +" as a sum.
type stacks struct {
	operands, operators []*node
	failed              bool
}

// tree links tokens into an expression tree and returns its root, or nil if they do not form a valid expression.
func tree(tokens []node) *node {
	// This is the shunting-yard algorithm.
	var s stacks
	for i := range tokens {
		switch n := &tokens[i]; n.op {
		case opConstant, opField:
			s.operands = append(s.operands, n)
		case opOpen, opNot:
			s.operators = append(s.operators, n)
		case opClose:
			// opOr is the weakest operator, so this applies all operators back to the opening parenthesis.
			s.reduce(opOr.precedence())
			if len(s.operators) == 0 {
				return nil
			}
			s.operators = s.operators[:len(s.operators)-1]
		case opPower:
			// Powers group from the right, so an earlier power stays on the stack.
			s.reduce(opNot.precedence())
			s.operators = append(s.operators, n)
		default:
			s.reduce(n.op.precedence())
			s.operators = append(s.operators, n)
		}
	}

	s.reduce(opOr.precedence())
	if s.failed || len(s.operators) > 0 || len(s.operands) != 1 {
		return nil
	}
	return s.operands[0]
}

// reduce pops operators of at least the given precedence, attaches their operands, and pushes the results as operands.
func (s *stacks) reduce(precedence int) {
	for len(s.operators) > 0 && s.operators[len(s.operators)-1].op.precedence() >= precedence {
		n := s.operators[len(s.operators)-1]
		s.operators = s.operators[:len(s.operators)-1]
		if n.op != opNot {
			n.right = s.operand()
		}
		n.left = s.operand()
		if !s.failed {
			n.simplify()
		}
		s.operands = append(s.operands, n)
	}
}

func (s *stacks) operand() (n *node) {
	if len(s.operands) == 0 {
		s.failed = true
		return nil
	}
	n, s.operands = s.operands[len(s.operands)-1], s.operands[:len(s.operands)-1]
	return n
}

var mirrored = map[op]op{
	opGreater: opLess, opAtLeast: opAtMost, opLess: opGreater, opAtMost: opAtLeast,
	opEqual: opEqual, opUnequal: opUnequal,
}

// simplify folds an operator whose operands are all constants, and moves the constant of a comparison to the right
// side.
func (n *node) simplify() {
	if n.left.op != opConstant {
		return
	}
	if n.right == nil || n.right.op == opConstant {
		if n.op != opModulo { // it can take long, and nobody counts the work of Parse
			*n = node{constant: new(evaluator).eval(n)}
		}
	} else if other, ok := mirrored[n.op]; ok {
		n.op, n.left, n.right = other, n.right, n.left
	}
}
