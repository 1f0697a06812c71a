package jsondoc

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"strings"
)

// Limits of the regular expressions of one search.
const (
	patternBytesMax = 4096    // the maximum length of a pattern
	patternSizeMax  = 1 << 16 // the maximum number of compiled instructions
	patternsMax     = 16      // the number of compiled patterns that are cached
)

// ErrPattern is the error for a regular expression above the limits.
const ErrPattern Error = "ERR the regular expression is too large"

// pattern is a compiled regular expression.
type pattern struct {
	re   *regexp.Regexp // nil if it is not valid: it then matches nothing
	size int            // the estimated instruction count, which bounds the work per byte
}

// patterns caches compiled regular expressions by their text during one search. The cache is not kept between
// searches, because step counts would then depend on the node's earlier commands.
type patterns map[string]pattern

// search reports whether a regular expression matches a part of a string.
func (f *Finder) search(s, expression Value) bool {
	return s.Kind() == String && expression.Kind() == String && f.matches(s.Str(), expression.Str())
}

func (f *Finder) matches(s, expression []byte) bool {
	if len(expression) > patternBytesMax {
		f.err = ErrPattern
		return false
	}
	p, ok := f.patterns[string(expression)]
	if !ok {
		if len(f.patterns)%patternsMax == 0 {
			f.patterns = patterns{}
		}
		p = f.compile(string(expression))
		f.patterns[string(expression)] = p
	}
	steps := min(int64(len(s)+1)*int64(p.size)/8, 2*stepsMax)
	return f.spend(4+len(expression)/bytesPerStep+int(steps)) && p.re != nil && p.matches(s, f.budget)
}

// matches reports whether the pattern matches a part of s. It may pause.
func (p pattern) matches(s []byte, b *Budget) bool {
	const unpausedMax = 1 << 18 // bytes times instructions: a few milliseconds
	if len(s)*p.size <= unpausedMax {
		return p.re.Match(s)
	}
	return p.re.MatchReader(&pausingRunes{bytes.NewReader(s), b, 1 + p.size/8})
}

// pausingRunes is an io.RuneReader that reports progress to a Budget for each character, so that a long regular
// expression match can pause.
type pausingRunes struct {
	text   *bytes.Reader
	budget *Budget
	steps  int
}

// ReadRune implements io.RuneReader.
func (r *pausingRunes) ReadRune() (ch rune, size int, err error) {
	r.budget.progress(r.steps)
	return r.text.ReadRune()
}

// compile compiles a regular expression, and charges the budget before each expensive stage. It returns the zero
// pattern if the expression is invalid or too costly. Setting f.err makes the next f.spend fail.
func (f *Finder) compile(expression string) pattern {
	steps := foldSteps(expression)
	if f.budget.Strict && steps > foldStepsMax && ignoresCase.MatchString(expression) {
		f.err = ErrPattern
	}
	if !f.spend(256 + 64*len(expression) + steps) {
		return pattern{}
	}

	parsed, err := syntax.Parse(expression, syntax.Perl)
	if err != nil {
		return pattern{}
	}

	size := sizeOfPattern(parsed)
	if size > patternSizeMax {
		f.err = ErrPattern
	}
	if !f.spend(16 * size) {
		return pattern{}
	}
	re, _ := regexp.Compile(expression) // nil if it is not valid
	return pattern{re, size}
}

// foldStepsMax limits the foldSteps estimate of a case-insensitive pattern when Budget.Strict is set. It allows 16
// non-ASCII character ranges.
const foldStepsMax = 1 << 21

var ignoresCase = regexp.MustCompile(`\(\?[msU]*i`)

// foldSteps estimates the steps to compile the potentially large character classes of a regular expression: Unicode
// classes, and non-ASCII ranges, in which every letter may need case folding.
func foldSteps(expression string) (steps int) {
	for i := 0; i+1 < len(expression); i++ {
		switch ch, next := expression[i], expression[i+1]; {
		case ch == '\\' && next|0x20 == 'p':
			steps += 1 << 13
		case ch == '-' && (next >= 0x80 || strings.HasPrefix(expression[i+1:], `\x`)):
			steps += 1 << 17
		}
	}
	return steps
}

func sizeOfPattern(re *syntax.Regexp) int {
	n := 1
	if re.Op == syntax.OpLiteral {
		n = len(re.Rune)
	}
	for _, sub := range re.Sub {
		n += sizeOfPattern(sub)
	}
	if re.Op == syntax.OpRepeat {
		n *= max(re.Min, re.Max, 1)
	}
	return min(n, patternSizeMax+1)
}
