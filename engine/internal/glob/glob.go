// Package glob matches the glob-style patterns of Redis, as in KEYS, SCAN and ACL rules, with bounded work.
package glob

// Match reports whether s matches the glob-style pattern as Redis understands
// it: * ? [abc] [^a-z] and \ to escape.
//
// A "*" only ever needs to be tried again from the last one seen, as a match
// of what precedes it can't get better by moving an earlier one. So the work
// is bounded by len(pattern) * len(s), however many stars there are.
func Match(pattern, s []byte) bool { return MatchReporting(pattern, s, nil) }

// MatchWithin is Match with a limit on the work, which is counted in bytes of the pattern that are tried. If the
// returned work is above the limit, the match was abandoned, and matched is false.
func MatchWithin(pattern, s []byte, limit int) (matched bool, work int) {
	if len(pattern) > limit {
		return false, len(pattern)
	}
	matched, rest := matchCounting(pattern, s, func(steps int) bool {
		work += steps * BytesPerStep
		return work <= limit
	})
	work += rest
	return matched && work <= limit, work
}

// BytesPerStep is how many bytes of a pattern are tried in the time for one element.
const BytesPerStep = 16

// MatchReporting is Match. If progress is not nil, a long match calls progress now and then, and fails when progress
// returns false.
func MatchReporting(pattern, s []byte, progress func(steps int) bool) bool {
	matched, _ := matchCounting(pattern, s, progress)
	return matched
}

// matchCounting is match. It also returns how many bytes it has tried since the last call of progress.
func matchCounting(pattern, s []byte, progress func(steps int) bool) (matched bool, tried int) {
	const sliceSteps = 256
	p, i := 0, 0
	star, from := -1, 0 // the pattern after the last star, and where in s it was tried
	for ; i < len(s); tried++ {
		if tried >= sliceSteps*BytesPerStep {
			if progress != nil && !progress(tried/BytesPerStep) {
				return false, 0
			}
			tried = 0
		}
		if p < len(pattern) && pattern[p] == '*' {
			if p++; p == len(pattern) {
				return true, tried
			}
			star, from = p, i
			continue
		}
		if p < len(pattern) && !isSpecial(pattern[p]) {
			if pattern[p] == s[i] {
				p, i = p+1, i+1
				continue
			}
		} else if p < len(pattern) {
			next, ok := matchOne(pattern, p, s[i])
			if tried += next - p - 1; ok {
				p, i = next, i+1
				continue
			}
		}
		if star < 0 {
			return false, tried
		}
		from++
		if lit := pattern[star]; !isSpecial(lit) { // each attempt that fails at its first byte counts as one
			for ; from < len(s) && s[from] != lit && tried+1 < sliceSteps*BytesPerStep; from++ {
				tried++
			}
		}
		p, i = star, from
	}
	for ; p < len(pattern) && pattern[p] == '*'; tried++ {
		p++
	}
	return p == len(pattern), tried
}

// isSpecial reports whether a byte of a pattern stands for something else than itself.
func isSpecial(c byte) bool { return c == '*' || c == '?' || c == '[' || c == '\\' }

// matchOne matches one byte against the element of the pattern at p and
// returns where the next element begins.
func matchOne(pattern []byte, p int, c byte) (next int, ok bool) {
	switch pattern[p] {
	case '?':
		return p + 1, true
	case '[':
		return matchClass(pattern, p+1, c)
	case '\\':
		if p+1 < len(pattern) {
			p++
		}
	}
	return p + 1, pattern[p] == c
}

// matchClass matches c against the class whose "[" stands before p. A class
// that is never closed ends with the pattern.
func matchClass(pattern []byte, p int, c byte) (next int, ok bool) {
	not := p < len(pattern) && pattern[p] == '^'
	if not {
		p++
	}
	found := false
	for ; p < len(pattern) && pattern[p] != ']'; p++ {
		switch {
		case pattern[p] == '\\' && p+1 < len(pattern):
			p++
			found = found || pattern[p] == c
		case p+2 < len(pattern) && pattern[p+1] == '-':
			low, high := pattern[p], pattern[p+2]
			if low > high {
				low, high = high, low
			}
			found = found || low <= c && c <= high
			p += 2
		default:
			found = found || pattern[p] == c
		}
	}
	if p < len(pattern) {
		p++
	}
	return p, found != not
}

// LiteralPrefix is the part of the pattern before its first special character. Every
// match begins with it. exact says that there is no such character, so that only the
// prefix itself matches.
func LiteralPrefix(pattern []byte) (prefix []byte, exact bool) {
	for i, c := range pattern {
		if isSpecial(c) {
			return pattern[:i], false
		}
	}
	return pattern, true
}

// EndsWithStar reports whether the last byte of a pattern is a star that stands for anything: it is not escaped, and in
// no class.
func EndsWithStar(pattern string) (is bool) {
	inClass := false
	for i := 0; i < len(pattern); i++ {
		is = pattern[i] == '*' && !inClass
		switch {
		case pattern[i] == '\\':
			i++
		case inClass && i+2 < len(pattern) && pattern[i+1] == '-' && pattern[i] != ']':
			i += 2 // a range, which may end with a bracket
		case pattern[i] == '[' || pattern[i] == ']':
			inClass = pattern[i] == '['
		}
	}
	return is
}
