package jsondoc

// nestingMax is how many expressions of a path may be inside each other.
const nestingMax = 64

// nest counts a level of expressions, and reports whether it is allowed. The caller decrements depth in any case.
func (r *pathReader) nest() bool {
	if r.depth++; r.depth > nestingMax && r.err == nil {
		r.err, r.at = Error("ERR the path is nested too deeply"), len(r.text)
	}
	return r.err == nil
}

// filter reads tests with && and ||.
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
	left := r.term()
	for _, rel := range relations {
		if r.take(rel.token) {
			return &comparison{rel.holds, left, r.term()}
		}
	}
	return left
}

func (r *pathReader) term() expr {
	switch {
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
