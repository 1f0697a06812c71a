package query

import (
	"cmp"
	"fmt"
	"strings"
	"unicode/utf8"
)

const (
	// MinAffix is the least length, in bytes, of a prefix, suffix or infix that stands for anything, by default.
	MinAffix = 2
	// MaxExpansions is the number of words that one pattern or fuzzy word may stand for, up to feature level 4.
	MaxExpansions = 200

	maxDistance = 3
)

// ErrTooManyExpansions is the error of a query that passes MaxExpansions.
var ErrTooManyExpansions = fmt.Errorf(
	"Max prefix expansions limit was reached: a pattern stands for more than %d words", MaxExpansions)

// SetMinAffix puts another length in the place of MinAffix, for n and all below it.
func (n *Node) SetMinAffix(bytes int) {
	n.minAffix = bytes
	for _, c := range n.Children {
		c.SetMinAffix(bytes)
	}
}

// IsTooShort reports whether n is a prefix, suffix or infix below the least length. Nothing fits it.
func (n *Node) IsTooShort() bool {
	return n.Kind >= Prefix && n.Kind <= Infix && len(n.Text) < cmp.Or(n.minAffix, MinAffix)
}

// Start returns what all values that fit n begin with.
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

// Fits reports whether n, of a Kind that IsText, stands for a word or tag as it is indexed.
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

// FitsCounting is Fits that tells spend of its work, in the steps of Cost. It returns false if spend does.
func (n *Node) FitsCounting(value string, spend func(steps int) bool) bool {
	cost := n.Cost(value)
	switch {
	case cost < longFit:
	case n.Kind == Wildcard:
		return fitsWildcard(n.Text, value, spend)
	case n.Kind == Infix:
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

// fitsWildcard goes back to the last star alone, so its time is at most the product of the lengths.
// spend may be nil.
func fitsWildcard(pattern, s string, spend func(steps int) bool) bool {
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
			resume += runeLength(s[resume:])
			p, i = star, resume
		}
	}
	return strings.TrimLeft(pattern[p:], "*") == ""
}

// isWithin reports whether so many insertions, removals and replacements of letters make b of a.
// It branches three ways at a difference, so it has at most 27 paths.
func isWithin(a, b string, changes int) bool {
	if d := len(a) - len(b); max(d, -d) > changes*utf8.UTFMax {
		return false
	}
	for a != "" && b != "" {
		i, j := runeLength(a), runeLength(b)
		if a[0] != b[0] || i+j > 2 && a[:i] != b[:j] {
			changes--
			return changes >= 0 &&
				(isWithin(a[i:], b[j:], changes) || isWithin(a[i:], b, changes) || isWithin(a, b[j:], changes))
		}
		a, b = a[i:], b[j:]
	}
	return utf8.RuneCountInString(a)+utf8.RuneCountInString(b) <= changes
}
