package search

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"
)

// The FILTER runs for each write, so it is small.
const (
	maxFilterBytes = 16 << 10
	maxFilterNodes = 512
)

// operators are those with two operands, from the weakest to the strongest. ! stands between && and the comparisons.
var operators = [][]string{{"||"}, {"&&"}, {"==", "!=", "<=", ">=", "<", ">"}, {"+", "-"}, {"*", "/", "%"}, {"^"}}

const comparisons = 2 // in operators

type filterParser struct {
	text  string
	at    int
	nodes int
	err   error
}

// parseExpression reads a FILTER. Of the functions of Redis it knows those in filterFunctions.
func parseExpression(text string) (*expression, error) {
	if len(text) > maxFilterBytes {
		return nil, fmt.Errorf("FILTER is limited to %d bytes", maxFilterBytes)
	}
	p := &filterParser{text: text}
	e := p.parse(0)
	if p.skipSpaces(); p.at < len(text) {
		p.failHere()
	}
	return e, p.err
}

func (p *filterParser) fail(format string, args ...any) {
	if p.err == nil {
		p.err = fmt.Errorf(format, args...)
	}
	p.at = len(p.text)
}

func (p *filterParser) failHere() {
	near, _, _ := strings.Cut(p.text[p.at:], " ")
	p.fail("Syntax error at offset %d near '%s'", p.at, shown(near))
}

func (p *filterParser) skipSpaces() {
	for p.at < len(p.text) && p.text[p.at] <= ' ' {
		p.at++
	}
}

func (p *filterParser) take(token string) bool {
	p.skipSpaces()
	isNext := strings.HasPrefix(p.text[p.at:], token)
	if isNext {
		p.at += len(token)
	}
	return isNext
}

// count notes one more node, and so also bounds the depth.
func (p *filterParser) count() {
	if p.nodes++; p.nodes > maxFilterNodes {
		p.fail("FILTER is limited to %d values and operators", maxFilterNodes)
	}
}

// parse reads an expression whose operators are at least as strong as those of the level.
func (p *filterParser) parse(level int) *expression {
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
			rightLevel = level
		}
		left = &expression{op: op, operands: []*expression{left, p.parse(rightLevel)}}
		if level == comparisons {
			return left
		}
	}
}

func (p *filterParser) parseOperand() *expression {
	p.count()
	switch {
	case p.take("!"):
		return &expression{op: "!", operands: []*expression{p.parse(comparisons)}}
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
		return &expression{constant: Value{Kind: String, Text: []byte(text)}}
	case p.take("@"):
		name := p.takeWhile(func(b byte) bool { return isNameByte(b) || b >= utf8.RuneSelf })
		if name == "" {
			p.failHere()
		}
		return &expression{op: "@", name: name}
	}
	start := p.at
	for p.at < len(p.text) {
		b := p.text[p.at]
		isSign := (b == '-' || b == '+') && (p.at == start || p.text[p.at-1]|0x20 == 'e')
		if !isSign && !isNameByte(b) && b != '.' {
			break
		}
		p.at++
	}
	word := p.text[start:p.at]
	if n, ok := parseNumber([]byte(word)); ok {
		return &expression{constant: Value{Kind: Number, Number: n}}
	}
	switch {
	case word == "":
		p.failHere()
	case p.take("("):
		return p.parseCall(word)
	case word != "NULL":
		p.fail("Unknown symbol '%s'", shown(word))
	}
	return &expression{constant: Value{Kind: Null}}
}

func isNameByte(b byte) bool {
	return b == '_' || '0' <= b && b <= '9' || 'a' <= b|0x20 && b|0x20 <= 'z'
}

// takeWhile returns the bytes that belong to a token, without the backslashes that escape signs and spaces.
func (p *filterParser) takeWhile(belongs func(byte) bool) string {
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

func (p *filterParser) parseCall(name string) *expression {
	e := &expression{op: strings.ToLower(name)}
	for p.err == nil && !p.take(")") {
		if len(e.operands) > 0 && !p.take(",") {
			p.failHere()
		}
		e.operands = append(e.operands, p.parse(0))
	}
	if count, ok := filterFunctions[e.op]; !ok {
		p.fail("Unknown function name '%s'", shown(name))
	} else if count != len(e.operands) {
		p.fail("Function '%s' expects %d arguments, but got %d", e.op, count, len(e.operands))
	}
	return e
}
