package query

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"
)

const (
	// MinAffix is the default minimum length in bytes of a prefix, suffix or infix pattern. Shorter patterns match
	// nothing.
	MinAffix = 2
	// MaxExpansions is the number of words that one pattern or fuzzy word may stand for, up to feature level 4.
	MaxExpansions = 200

	maxDistance = 3
)

// ErrTooManyExpansions is returned when a pattern matches more than MaxExpansions words.
var ErrTooManyExpansions = fmt.Errorf(
	"Max prefix expansions limit was reached: a pattern stands for more than %d words", MaxExpansions)

// SetMinAffix sets the minimum length of prefix, suffix and infix patterns for n and its descendants, overriding
// MinAffix.
func (n *Node) SetMinAffix(bytes int) {
	n.minAffix = bytes
	for _, c := range n.Children {
		c.SetMinAffix(bytes)
	}
}

// IsTooShort reports whether n is a prefix, suffix or infix pattern shorter than the minimum length. Such a pattern
// matches nothing.
func (n *Node) IsTooShort() bool {
	return n.Kind >= Prefix && n.Kind <= Infix && len(n.Text) < cmp.Or(n.minAffix, MinAffix)
}

// Start returns the literal prefix that every value matching n must have. The prefix may be empty.
func (n *Node) Start() string {
	switch n.Kind {
	case Word, Prefix:
		return n.Text
	case Wildcard:
		if i := strings.IndexAny(n.Text, "*?"); i >= 0 {
			return n.Text[:i]
		}
		return n.Text
	}
	return ""
}

// Fits reports whether value, a word or tag in its indexed form, matches the word or pattern n.
func (n *Node) Fits(value string) bool {
	if n.IsTooShort() {
		return false
	}
	switch n.Kind {
	case Word:
		return value == n.Text
	case Prefix:
		return strings.HasPrefix(value, n.Text)
	case Suffix:
		return strings.HasSuffix(value, n.Text)
	case Infix:
		return strings.Contains(value, n.Text)
	case Wildcard:
		return fitsWildcard(n.Text, value, nil)
	case Fuzzy:
		return isWithin(n.Text, value, n.Distance)
	}
	return false
}

// FitsCounting reports whether value matches n, like Fits, and reports its work to spend in the units of Cost. If
// spend returns false, FitsCounting stops and returns false.
func (n *Node) FitsCounting(value string, spend func(steps int) bool) bool {
	cost := n.Cost(value)
	switch {
	case cost < longFit:
	case n.Kind == Wildcard:
		return fitsWildcard(n.Text, value, spend)
	case n.Kind == Infix:
		// A long value is searched in windows that overlap by more than the pattern's length, so no match is missed.
		for piece := longFit*64 + len(n.Text); len(value) > 2*piece; value = value[piece:] {
			if !spend(piece / 32) {
				return false
			}
			if n.Fits(value[:2*piece]) {
				return true
			}
		}
		cost = n.Cost(value)
	}
	return spend(cost) && n.Fits(value)
}

// longFit is the cost from which a comparison reports its work while it runs.
const longFit = 1024

// Cost returns a bound of the work of Fits, in steps of some dozen bytes compared. It is at least 1.
func (n *Node) Cost(value string) int {
	if n.Kind == Wildcard {
		return 1 + int(min(int64(len(value))*int64(len(n.Text))/256, 1<<30))
	}
	return 1 + n.Distance + len(value)*(1+n.Distance*n.Distance)/64
}

func runeLength(s string) int {
	if s[0] < utf8.RuneSelf {
		return 1
	}
	_, n := utf8.DecodeRuneInString(s)
	return n
}

// fitsWildcard reports whether s matches a pattern with * and ?. It backtracks only to the last star, so its time is
// at most the product of the lengths. spend receives work reports and may be nil.
func fitsWildcard(pattern, s string, spend func(steps int) bool) bool {
	// star is the pattern offset after the last "*", or -1. resume is the offset in s where that star's match ends.
	p, i, star, resume := 0, 0, -1, 0
	for turn := 0; i < len(s); turn++ {
		if spend != nil && turn%256 == 0 && !spend(64) {
			return false
		}
		switch {
		case p < len(pattern) && pattern[p] == '*':
			p++
			star, resume = p, i
		case p < len(pattern) && pattern[p] == '?':
			p, i = p+1, i+runeLength(s[i:])
		case p < len(pattern) && pattern[p] == s[i]:
			p, i = p+1, i+1
		case star < 0:
			return false
		default:
			// After a mismatch, the last star absorbs one more character.
			resume += runeLength(s[resume:])
			p, i = star, resume
		}
	}
	return strings.TrimLeft(pattern[p:], "*") == ""
}

// isWithin reports whether the Levenshtein distance between a and b is at most changes. It branches three ways at each
// difference, so the maximum distance of 3 gives at most 27 paths.
func isWithin(a, b string, changes int) bool {
	if d := len(a) - len(b); max(d, -d) > changes*utf8.UTFMax {
		return false
	}

	for a != "" && b != "" {
		i, j := runeLength(a), runeLength(b)
		// If both characters have one byte (i+j == 2), comparing their first bytes is enough.
		if a[0] != b[0] || i+j > 2 && a[:i] != b[:j] {
			changes--
			if changes < 0 {
				return false
			}
			return isWithin(a[i:], b[j:], changes) || isWithin(a[i:], b, changes) || isWithin(a, b[j:], changes)
		}
		a, b = a[i:], b[j:]
	}
	return utf8.RuneCountInString(a)+utf8.RuneCountInString(b) <= changes
}
