package jsondoc

import "strings"

// nestingMax is how many expressions of a path may be inside each other.
const nestingMax = 64

// nest increments the expression depth, and reports whether parsing may continue. The caller must decrement r.depth in
// either case.
func (r *pathReader) nest() bool {
	r.depth++
	if r.depth > nestingMax && r.err == nil {
		r.err, r.at = Error("ERR the path is nested too deeply"), len(r.text)
	}
	return r.err == nil
}

// filter parses tests that are joined by && and ||, where && binds more tightly.
func (r *pathReader) filter() expr {
	var alternatives anyOf
	for more := true; more; more = r.take("||") {
		tests := allOf{r.test()}
		for r.take("&&") {
			tests = append(tests, r.test())
		}
		if len(tests) == 1 {
			alternatives = append(alternatives, tests[0])
		} else {
			alternatives = append(alternatives, tests)
		}
	}
	if len(alternatives) == 1 {
		return alternatives[0]
	}
	return alternatives
}

func (r *pathReader) test() expr {
	defer func() { r.depth-- }()
	if !r.nest() {
		return nil
	}
	if r.take("!") {
		return &negation{r.test()}
	}
	left := r.arithmetic("+-")
	for _, rel := range relations {
		if r.take(rel.token) {
			return &comparison{rel.holds, left, r.arithmetic("+-")}
		}
	}
	return left
}

// arithmetic parses a sum if signs is "+-", or a product if signs is "*/%". Each operator counts toward the nesting
// limit.
func (r *pathReader) arithmetic(signs string) expr {
	defer func(depth int) { r.depth = depth }(r.depth)
	operand := r.factor
	if signs == "+-" {
		operand = func() expr { return r.arithmetic("*/%") }
	}
	e := operand()
	for strings.IndexByte(signs, r.peek()) >= 0 && r.nest() {
		operator := operators[r.peek()]
		r.at++
		e = &call{operator, []expr{e, operand()}}
	}
	return e
}

// factor reads a term with its sign, and the functions that follow it.
func (r *pathReader) factor() expr {
	defer func(depth int) { r.depth = depth }(r.depth)
	var sign int64
	if r.take("+") {
		sign = 1
	} else if r.peek() == '-' && r.at+1 < len(r.text) && !isDigit(r.text[r.at+1]) {
		// A minus directly before a digit is not taken here, because it belongs to the number literal.
		sign, r.at = -1, r.at+1
	}

	e := r.term()
	// The suffix "~" is short for keys(). In a chain such as e.f().g(), each result is the next call's first argument.
	if r.take("~") {
		e = &call{functions["keys"], []expr{e}}
	} else {
		for r.peek() == '.' && callAt(r.text, r.at+1) > 0 && r.nest() {
			r.at++
			e = r.call(e)
		}
	}

	if sign != 0 {
		return &call{operators['*'], []expr{e, &literal{intResult(sign)[0]}}}
	}
	return e
}

// callAt returns the length of a function's name at a position, if a parenthesis follows it; else 0.
func callAt(text []byte, at int) int {
	end := at
	for end < len(text) && isWordByte(text[end]) {
		end++
	}
	open := end
	for open < len(text) && text[open] == ' ' {
		open++
	}
	if open == len(text) || text[open] != '(' || isDigit(text[at]) {
		return 0
	}
	return end - at
}

// call parses a function call. args holds any implicit leading arguments, such as x in x.length(). REQUIRES: callAt
// finds a call at the current position.
func (r *pathReader) call(args ...expr) expr {
	defer func() { r.depth-- }()
	name := r.text[r.at:][:callAt(r.text, r.at)]
	r.at += len(name)
	r.expect("(")
	for more := r.nest() && r.peek() != ')'; more; more = r.take(",") {
		args = append(args, r.arithmetic("+-"))
	}
	r.expect(")")
	return &call{functions[string(name)], args}
}

// term parses a function call, a filter in parentheses, a path from the current value (@) or from the root ($), or a
// literal.
func (r *pathReader) term() expr {
	switch {
	case callAt(r.text, r.skipSpace()) > 0:
		return r.call()
	case r.take("("):
		defer r.expect(")")
		return r.filter()
	case r.take("@"):
		return &subpath{false, r.segments(nil)}
	case r.take("$"):
		return &subpath{true, r.segments(nil)}
	}
	v, err := Parse(r.literal(nil))
	if err != nil {
		r.fail("'[?(filter_expression)]'")
	}
	return &literal{v}
}

// literal reads a value whose strings have quotes as in a path, and appends it as JSON.
func (r *pathReader) literal(text []byte) []byte {
	for open := 0; ; {
		switch ch := r.peek(); {
		case isQuote(ch):
			text = appendQuoted(text, r.quoted())
		case ch == '[' || ch == '{':
			text, open, r.at = append(text, ch), open+1, r.at+1
		case open > 0 && (ch == ']' || ch == '}'):
			text, open, r.at = append(text, ch), open-1, r.at+1
		case open > 0 && (ch == ',' || ch == ':'):
			text, r.at = append(text, ch), r.at+1
		case ch == '-' || isWordByte(ch):
			start := r.at
			for r.at++; r.at < len(r.text) && r.continuesLiteral(); {
				r.at++
			}
			text = append(append(text, r.text[start:r.at]...), ' ')
		default:
			return text
		}
		if open == 0 {
			return text
		}
	}
}

// continuesLiteral reports whether the next byte belongs to the number or the word before it.
func (r *pathReader) continuesLiteral() bool {
	switch ch := r.text[r.at]; ch {
	case '.':
		return r.at+1 < len(r.text) && isDigit(r.text[r.at+1])
	case '+', '-':
		return r.text[r.at-1]|0x20 == 'e' && isDigit(r.text[r.at-2])
	default:
		return isWordByte(ch)
	}
}
