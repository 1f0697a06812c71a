package filter

import "strings"

// op says what a token or a node is.
type op uint8

const (
	opConstant op = iota
	opField
	opOpen
	opClose
	opNot
	opPower
	opTimes
	opDivide
	opModulo
	opPlus
	opMinus
	opGreater
	opAtLeast
	opLess
	opAtMost
	opEqual
	opUnequal
	opIn
	opAnd
	opOr
)

// spellings lists the text of each operator. An operator comes before any operator that is its prefix, so the longest
// match wins.
var spellings = [...]struct {
	text string
	op   op
}{
	{"(", opOpen}, {")", opClose}, {"and", opAnd}, {"&&", opAnd}, {"or", opOr}, {"||", opOr}, {"in", opIn},
	{"==", opEqual}, {"!=", opUnequal}, {">=", opAtLeast}, {">", opGreater}, {"<=", opAtMost}, {"<", opLess},
	{"!", opNot}, {"not", opNot}, {"**", opPower}, {"*", opTimes}, {"/", opDivide}, {"%", opModulo},
	{"+", opPlus}, {"-", opMinus},
}

// scanner tokenizes an expression into unlinked nodes. After an error, the field at holds the offset to report.
type scanner struct {
	text    string
	at      int
	members int // of all lists so far
}

func (s *scanner) peek(ahead int) byte { return byteAt(s.text, s.at+ahead) }

// all splits the expression into tokens, which are nodes without children yet.
func (s *scanner) all() ([]node, error) {
	nodes := make([]node, 0, 8)
	for wantsOperand := true; ; {
		if s.at = skipSpaces(s.text, s.at); s.at == len(s.text) {
			return nodes, nil
		}
		n, ok := s.next(wantsOperand)
		switch {
		case len(nodes) == tokensMax || s.members > membersMax:
			return nil, ErrTooLarge
		case !ok:
			return nil, syntaxError(s.text, s.at)
		}
		nodes = append(nodes, n)
		wantsOperand = n.op != opConstant && n.op != opField && n.op != opClose
	}
}

// next reads one token: a number, a quoted string, a [list], a .field, null or an operator. wantsOperand says that a
// minus sign begins a negative number here, and is no subtraction.
func (s *scanner) next(wantsOperand bool) (n node, ok bool) {
	switch c := s.peek(0); {
	case isDigit(c), wantsOperand && s.isAtNegativeNumber():
		n.constant, ok = s.number()
	case c == '"' || c == '\'':
		n.constant, ok = s.string()
	case c == '[':
		n.constant.kind = kindList
		n.list, ok = s.list()
	case c == '.' && (isNameByte(s.peek(1)) || s.at+1 == len(s.text)):
		from := s.at + 1
		s.at = skip(s.text, from, isNameByte)
		return node{op: opField, name: s.text[from:s.at]}, true
	case strings.HasPrefix(s.text[s.at:], "null") && !isLetter(s.peek(len("null"))):
		s.at += len("null")
		return node{constant: value{kind: kindNull}}, true
	default:
		return s.operator()
	}
	return n, ok
}

// isAtNegativeNumber reports whether a minus sign and a digit come next.
func (s *scanner) isAtNegativeNumber() bool { return s.peek(0) == '-' && isDigit(s.peek(1)) }

func (s *scanner) operator() (n node, ok bool) {
	for _, known := range spellings {
		if strings.HasPrefix(s.text[s.at:], known.text) {
			s.at += len(known.text)
			return node{op: known.op}, true
		}
	}
	s.at = skip(s.text, s.at, func(c byte) bool { return isLetter(c) || strings.IndexByte("+-*/%!()<>=|&", c) >= 0 })
	return n, false
}

// number scans a numeric literal. As in Redis, the exponent cannot have a sign.
func (s *scanner) number() (v value, ok bool) {
	from := s.at
	s.at = skip(s.text, from+1, func(c byte) bool { return isDigit(c) || c == '.' || c|0x20 == 'e' })
	v.num, ok = parseNumber(s.text[from:s.at])
	s.at = min(s.at, from+numberLenMax)
	return v, ok
}

func (s *scanner) string() (v value, ok bool) {
	from, end := s.at, closingQuote(s.text, s.at)
	if end < 0 {
		s.at = len(s.text)
		return v, false
	}
	s.at = end + 1
	return stringValue(s.text[from+1 : end]), true
}

// list reads a literal such as [1, "a", 'b'], which may have a trailing comma. It returns false for invalid syntax, or
// if the expression has too many list members.
func (s *scanner) list() (*list, bool) {
	var members []value
	// The loop's increments skip the opening bracket, and then each comma.
	for s.at++; s.members <= membersMax; s.at++ {
		var v value
		var ok bool
		switch s.at = skipSpaces(s.text, s.at); {
		case s.peek(0) == ']':
			s.at++
			return newList(members), true
		case isDigit(s.peek(0)) || s.peek(0) == '-':
			v, ok = s.number()
		case s.peek(0) == '"' || s.peek(0) == '\'':
			v, ok = s.string()
		}
		if !ok {
			break
		}

		members = append(members, v)
		s.members++
		s.at = skipSpaces(s.text, s.at)
		if s.peek(0) == ']' {
			s.at++
			return newList(members), true
		} else if s.peek(0) != ',' {
			break
		}
	}
	return nil, false
}
