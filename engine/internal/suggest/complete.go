package suggest

import (
	"container/heap"
	"math"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/laurocaetano/foxtail/engine/internal/exactmath"
	"github.com/laurocaetano/foxtail/engine/internal/ordered"
)

// Request asks for the best completions of a prefix.
type Request struct {
	Prefix  []byte
	Max     int  // at least 1
	IsFuzzy bool // one character of the prefix may be wrong, missing or superfluous
	// Work counts steps, and ends the search by returning false.
	Work func(steps int) bool
}

// LookupSteps is the work of one descent into a dictionary, or into the heap of the best matches.
const LookupSteps = 4

// exactScore replaces the score of a suggestion that equals the lowercase prefix, so that this suggestion comes first.
const exactScore = 1 << 31

// typoFactor multiplies the score of a suggestion that only a fuzzy search finds.
var typoFactor = exactmath.Exp(-2)

type completion struct {
	Request
	entries ordered.Map
	folded  string
	best    worstFirst
	stopped bool
}

// Complete returns the best matches in descending order of their ranking scores, with ties ordered by text. The
// ranking scores follow Redis' formula. ok is false if Request.Work has ended the search.
func (d *Dictionary) Complete(r Request) (matches []Suggestion, ok bool) {
	c := completion{Request: r, entries: d.entries, folded: fold(textOf(r.Prefix))}
	c.scan(c.folded, 1)
	if r.IsFuzzy {
		for at := range c.folded {
			c.scanTyposAt(at)
		}
	}
	matches = c.best
	for len(c.best) > 1 && c.spend(LookupSteps) {
		heap.Pop(&c.best) // moves the worst match behind the rest of the heap
	}
	return matches, !c.stopped
}

func (c *completion) spend(steps int) bool {
	c.stopped = c.stopped || !c.Work(steps)
	return !c.stopped
}

// scan ranks the suggestions whose keys have a prefix.
func (c *completion) scan(prefix string, factor float64) {
	c.spend(LookupSteps)
	c.entries.Ascend(prefix, func(key string, value any) bool {
		const bytesPerStep = 128
		if !strings.HasPrefix(key, prefix) || !c.spend(1+len(key)/bytesPerStep) {
			return false
		}
		c.rank(suggestionOf(key, value), factor)
		return true
	})
}

// scanTyposAt ranks the suggestions that first differ from the prefix at a byte offset, and match after one edit there.
// A suggestion has only one first difference, so no other call ranks the same suggestion.
func (c *completion) scanTyposAt(at int) {
	head, typed := c.folded[:at], firstCharacter(c.folded[at:])
	tail := c.folded[at+len(typed):]
	for next := range c.charactersAfter(head) {
		// A suggestion that ends after head matches only if the last character of the prefix is superfluous.
		if next == typed || next == separator && tail != "" {
			continue
		}
		rests := []string{next + tail, next + typed + tail} // a wrong character, and a missing character
		if strings.HasPrefix(tail, next) {
			rests = slices.Insert(rests, 0, tail) // a superfluous character
		}
		for i, rest := range rests {
			// The range of a shorter rest may contain this range, whose suggestions must not be ranked twice.
			if !slices.ContainsFunc(rests[:i], func(shorter string) bool { return strings.HasPrefix(rest, shorter) }) {
				c.scan(head+rest, typoFactor)
			}
		}
	}
}

// charactersAfter yields the distinct characters that follow head in any key, with one lookup for each.
func (c *completion) charactersAfter(head string) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		for from := head; c.spend(LookupSteps); {
			next := ""
			c.entries.Ascend(from, func(key string, _ any) bool {
				if rest, found := strings.CutPrefix(key, head); found {
					next = firstCharacter(rest)
				}
				return false
			})
			if next == "" || !yield(next) {
				return
			}
			beyond := []byte(head + next)
			beyond[len(beyond)-1]++ // valid UTF-8 has no byte 0xff, so the byte cannot overflow
			from = string(beyond)
		}
	}
}

func firstCharacter(text string) string {
	_, size := utf8.DecodeRuneInString(text)
	return text[:size]
}

// rank keeps a suggestion if it is among the best so far.
func (c *completion) rank(s Suggestion, factor float64) {
	if s.Text == c.folded {
		s.Score = exactScore
	}
	// Redis measures the suggestion in characters but the prefix in bytes, and rounds to 32 bits after each operation.
	untyped := math.Abs(float64(utf8.RuneCountInString(s.Text) - len(c.Prefix)))
	s.Score = float32(float64(s.Score) * factor)
	s.Score = float32(float64(s.Score) / math.Sqrt(1+untyped))

	// c.best is a heap with the worst of the kept suggestions at its root.
	switch {
	case len(c.best) < c.Max:
		heap.Push(&c.best, s)
	case isWorse(c.best[0], s):
		c.best[0] = s
		heap.Fix(&c.best, 0)
	default:
		return
	}
	c.spend(LookupSteps)
}

func isWorse(a, b Suggestion) bool { return a.Score < b.Score || a.Score == b.Score && a.Text > b.Text }

// worstFirst implements heap.Interface.
type worstFirst []Suggestion

func (h worstFirst) Len() int           { return len(h) }
func (h worstFirst) Less(i, j int) bool { return isWorse(h[i], h[j]) }
func (h worstFirst) Swap(i, j int)      { h[i], h[j] = h[j], h[i] }
func (h *worstFirst) Push(s any)        { *h = append(*h, s.(Suggestion)) }

// Pop returns nil, because the removed match stays in the array, where Complete needs it.
func (h *worstFirst) Pop() any {
	*h = (*h)[:len(*h)-1]
	return nil
}
