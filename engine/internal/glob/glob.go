// Package glob matches the glob-style patterns of Redis, as in KEYS, SCAN and ACL rules, with bounded work.
package glob

// Match reports whether s matches the glob-style pattern as Redis understands
// it: * ? [abc] [^a-z] and \ to escape.
//
// On a mismatch, only the most recent "*" needs backtracking, because extending an earlier "*" cannot produce
// additional matches. The work is therefore bounded by len(pattern) * len(s), however many stars there are.
func Match(pattern, s []byte) bool { return MatchReporting(pattern, s, nil) }

// MatchWithin reports whether s matches the glob pattern, with a limit on the work, which is counted in pattern bytes
// compared. If the returned work exceeds limit, the match was abandoned, and matched is false.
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

// BytesPerStep is the number of compared pattern bytes that count as one step of work.
const BytesPerStep = 16

// MatchReporting reports whether s matches the glob pattern. If progress is not nil, a long match calls it
// periodically with the steps of work done, and gives up with false if progress returns false.
func MatchReporting(pattern, s []byte, progress func(steps int) bool) bool {
	matched, _ := matchCounting(pattern, s, progress)
	return matched
}

// matchCounting reports whether s matches the glob pattern, and periodically reports its work to progress, which may
// be nil. tried is the number of bytes compared since the last report.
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
			p++
			if p == len(pattern) {
				return true, tried
			}
			star, from = p, i
			continue
		}

		if p < len(pattern) && !isSpecial(pattern[p]) {
			if pattern[p] == s[i] {
				// Match the following literal bytes in one call, but stop where progress must be called next, so that
				// the reported work does not change. The tried++ of the for loop counts the byte matched above.
				end := min(len(s), i+sliceSteps*BytesPerStep-tried)
				more := matchLiterals(pattern[p+1:], s[i+1:end])
				p, i = p+1+more, i+1+more
				tried += more
				continue
			}
		} else if p < len(pattern) {
			next, ok := matchOne(pattern, p, s[i])
			tried += next - p - 1
			if ok {
				p, i = next, i+1
				continue
			}
		}

		// After a mismatch, the last star absorbs one more byte, and the rest of the pattern is tried again.
		if star < 0 {
			return false, tried
		}
		from++
		// Skip to the next occurrence of the literal. Each skipped byte counts as one comparison.
		if lit := pattern[star]; !isSpecial(lit) {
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

// matchLiterals returns how many bytes at the start of pattern are literals that match the start of s.
func matchLiterals(pattern, s []byte) int {
	pattern = pattern[:min(len(pattern), len(s))]
	for i, c := range pattern {
		if c != s[i] || isSpecial(c) {
			return i
		}
	}
	return len(pattern)
}

var metacharacters = [256]bool{'*': true, '?': true, '[': true, '\\': true}

// isSpecial reports whether c is a glob metacharacter.
func isSpecial(c byte) bool { return metacharacters[c] }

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

// matchClass matches c against the character class whose "[" is at pattern[p-1], and returns the offset after the
// class. An unclosed class extends to the end of the pattern.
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

// EndsWithStar reports whether pattern ends with a wildcard "*", that is, a star that is neither escaped nor inside a
// character class.
func EndsWithStar(pattern []byte) (is bool) {
	for p := 0; p < len(pattern); p, _ = matchOne(pattern, p, 0) {
		is = pattern[p] == '*'
	}
	return is
}

// EndsWithStarLegacy is EndsWithStar for the replay of old logs. It mistakes the "^-" at the start of a negated class
// for the start of a range, and therefore disagrees with Match about the end of that class.
func EndsWithStarLegacy(pattern string) (is bool) {
	inClass := false
	for i := 0; i < len(pattern); i++ {
		is = pattern[i] == '*' && !inClass
		beginsRange := i+2 < len(pattern) && pattern[i+1] == '-' && pattern[i] != ']'
		switch {
		case pattern[i] == '\\':
			i++
		case inClass && beginsRange:
			i += 2 // A range may end with a bracket.
		case pattern[i] == '[' || pattern[i] == ']':
			inClass = pattern[i] == '['
		}
	}
	return is
}
