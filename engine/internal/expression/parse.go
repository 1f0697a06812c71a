package expression

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/laurocaetano/foxtail/engine/replytext"
)

// Node is a parsed expression. Evaluation does not change a Node.
type Node struct {
	op       string // an operator, the name of a function, "@" for a property, "" for a constant
	operands []*Node
	function *function
	constant Value
	name     string // name is the property's name, if op is "@".
	slot     int    // slot is the number that Bind has assigned to the property.
}

// Use says whether an expression belongs to an index definition or to an aggregation. The two have different limits
// and semantics.
type Use uint8

const (
	// InIndex is the FILTER of FT.CREATE. It is part of logs and snapshots, so its functions and results never change.
	InIndex Use = iota
	// InQuery is an APPLY or a FILTER of an aggregation.
	InQuery
)

// limits holds the maximum size of an expression for each Use. The FILTER of an index runs on every write, so its
// limits are small.
var limits = [...]struct {
	subject      string
	bytes, nodes int
}{InIndex: {"FILTER", 16 << 10, 512}, InQuery: {"An expression", 1 << 20, 16384}}

// operators lists the binary operators by increasing precedence. The unary ! binds tighter than && and less tightly
// than the comparisons.
var operators = [][]string{{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}, {"^"}}

const comparisons = 2 // comparisons is the index of the comparison operators in the table operators.

type parser struct {
	use   Use
	text  string
	at    int
	nodes int
	err   error
}

// Parse parses text into an expression tree, with the size limits and functions that apply to use.
func Parse(text string, use Use) (*Node, error) {
	if most := limits[use]; len(text) > most.bytes {
		return nil, fmt.Errorf("%s is limited to %d bytes", most.subject, most.bytes)
	}
	p := &parser{text: text, use: use}
	e := p.parse(0)
	p.skipSpaces()
	if p.at < len(text) {
		p.failHere()
	}
	return e, p.err
}

func (p *parser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
	p.at = len(p.text)
}

func (p *parser) failHere() {
	near, _, _ := strings.Cut(p.text[p.at:], " ")
	p.fail("Syntax error at offset %d near '%s'", p.at, Shown(near))
}

func (p *parser) skipSpaces() {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
}

func (p *parser) take(token string) bool {
	p.skipSpaces()
	isNext := strings.HasPrefix(p.text[p.at:], token)
	if isNext {
		p.at += len(token)
	}
	return isNext
}

// count counts one syntax tree node and fails the parse if the node limit is exceeded. That limit also bounds the
// recursion depth.
func (p *parser) count() {
	p.nodes++
	if p.nodes > limits[p.use].nodes {
		p.fail("%s is limited to %d values and operators", limits[p.use].subject, limits[p.use].nodes)
	}
}

// parse parses an expression whose binary operators have at least the precedence of operators[level].
func (p *parser) parse(level int) *Node {
	if level == len(operators) {
		return p.parseOperand()
	}
	left := p.parse(level + 1)
	for {
		i := slices.IndexFunc(operators[level], p.take)
		if i < 0 {
			return left
		}
		p.count()
		op, rightLevel := operators[level][i], level+1
		if op == "^" {
			// Exponentiation is right-associative.
			rightLevel = level
		}
		left = &Node{op: op, operands: []*Node{left, p.parse(rightLevel)}}
		if level == comparisons {
			// Comparisons cannot be chained.
			return left
		}
	}
}

// parseOperand parses a negation with "!", an expression in parentheses, a quoted string, an @property, a number, a
// function call or NULL.
func (p *parser) parseOperand() *Node {
	p.count()
	switch {
	case p.take("!"):
		return &Node{op: "!", operands: []*Node{p.parse(comparisons)}}
	case p.take("("):
		e := p.parse(0)
		if !p.take(")") {
			p.failHere()
		}
		return e
	case p.take(`"`), p.take("'"):
		quote := p.text[p.at-1]
		text := p.takeWhile(func(b byte) bool { return b != quote })
		if !p.take(string(quote)) {
			p.failHere()
		}
		return &Node{constant: Value{Kind: String, Text: []byte(text)}}
	case p.take("@"):
		name := p.takeWhile(func(b byte) bool { return isNameByte(b) || b >= utf8.RuneSelf })
		if name == "" {
			p.failHere()
		}
		return &Node{op: "@", name: name}
	}

	start := p.at
	for p.at < len(p.text) {
		b := p.text[p.at]
		allowsSign := p.at == start || p.text[p.at-1]|0x20 == 'e' // A sign may begin a number or its exponent.
		isSign := allowsSign && (b == '-' || b == '+')
		if !isSign && !isNameByte(b) && b != '.' {
			break
		}
		p.at++
	}

	word := p.text[start:p.at]
	if n, ok := ParseNumber([]byte(word)); ok {
		return &Node{constant: Value{Kind: Number, Number: n}}
	}

	switch {
	case word == "":
		p.failHere()
	case p.take("("):
		return p.parseCall(word)
	case word != "NULL":
		p.fail("Unknown symbol '%s'", Shown(word))
	}
	return &Node{constant: Value{Kind: Null}}
}

func isNameByte(b byte) bool {
	isDigit := '0' <= b && b <= '9'
	isLetter := 'a' <= b|0x20 && b|0x20 <= 'z'
	return b == '_' || isDigit || isLetter
}

// takeWhile consumes and returns bytes for as long as belongs accepts them. A backslash escapes punctuation or a
// space, and is removed.
func (p *parser) takeWhile(belongs func(byte) bool) string {
	var token []byte
	for ; p.at < len(p.text); p.at++ {
		b := p.text[p.at]
		if next := p.at + 1; b == '\\' && next < len(p.text) && !isNameByte(p.text[next]) {
			p.at, b = next, p.text[next]
		} else if !belongs(b) {
			break
		}
		token = append(token, b)
	}
	return string(token)
}

// parseCall parses the arguments after "name(", and checks that the function exists and takes that many arguments.
func (p *parser) parseCall(name string) *Node {
	e := &Node{op: strings.ToLower(name)}
	for p.err == nil && !p.take(")") {
		if len(e.operands) > 0 && !p.take(",") {
			p.failHere()
		}
		e.operands = append(e.operands, p.parse(0))
	}

	f, count := functions[e.op], len(e.operands)
	switch e.function = f; {
	case f == nil || p.use == InIndex && !slices.Contains(indexFunctions, e.op):
		p.fail("Unknown function name '%s'", Shown(name))
	case count >= f.least && count <= f.most:
	case f.least == f.most:
		p.fail("Function '%s' expects %d arguments, but got %d", e.op, f.least, count)
	default:
		p.fail("Function '%s' expects between %d and %d arguments, but got %d", e.op, f.least, f.most, count)
	}
	return e
}

// Shown prepares a client's text for quoting in an error message, by truncating it to 256 bytes and reducing it to one
// line.
func Shown(text string) string { return replytext.OneLine(text[:min(len(text), 256)]) }

// Bind resolves each @property of the expression, from left to right, by calling slotOf. Evaluation later passes the
// returned slot to Env.Property.
func (e *Node) Bind(slotOf func(name string) (int, error)) (err error) {
	if e.op == "@" {
		e.slot, err = slotOf(e.name)
	}
	for i := 0; i < len(e.operands) && err == nil; i++ {
		err = e.operands[i].Bind(slotOf)
	}
	return err
}

// Cost returns a bound of the passes that an evaluation makes over its largest property. If multiplies is true, there
// is no such bound, because a value can be much larger than its operands.
func (e *Node) Cost() (passes int, multiplies bool) {
	const shortText = 64
	passes = 1 + len(e.constant.Text)/shortText
	switch e.op {
	case "format", "split":
		multiplies = true
	case "contains": // matches can overlap
		multiplies = e.operands[1].op != "" || len(e.operands[1].constant.Text) > shortText
	case "timefmt", "geodistance":
		passes += 16
	}
	for _, operand := range e.operands {
		p, m := operand.Cost()
		passes, multiplies = passes+p, multiplies || m
	}
	return passes, multiplies
}
