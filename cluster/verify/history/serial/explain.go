package serial

import (
	"fmt"
	"strings"
	"time"
)

// These constants name the reasons why a transaction A must precede a transaction B.
const (
	sees    = "sees"    // B read an element that A appended
	misses  = "misses"  // A read a list without an element that B appended
	follows = "follows" // B's element comes after A's in a list
	earlier = "earlier" // A finished before B began
	line    = "line"    // A was sent before B on the same connection
)

// contradictions maps a dependency cycle to a description of its anomaly. The key lists the kinds of the cycle's
// dependencies in alphabetical order.
var contradictions = map[string]string{
	"misses sees":     "a read has a part of a transaction without the rest",
	"earlier misses":  "a read lacks what was appended before it began",
	"line misses":     "a read lacks what was appended before it over the same connection",
	"follows misses":  "an update is lost: it was made from an older state than the one that it has changed",
	"misses misses":   "of two transactions, neither has seen the other",
	"earlier sees":    "a read has what was appended after it",
	"earlier follows": "an append stands before one that was over when it began",
}

// reason explains why one transaction must precede another. Its text refers to them by the placeholders <a> and <b>.
type reason struct{ kind, text string }

// why returns the reason why transaction a must precede transaction b, or nil if there is no direct dependency.
func (h *history) why(a, b int) *reason {
	if !h.happened[a] || !h.happened[b] {
		return nil
	}

	for _, x := range h.all[a].Ops {
		for _, y := range h.all[b].Ops {
			if x.Key == y.Key {
				if r := h.compareOps(x, y); r != nil {
					return r
				}
			}
		}
	}

	t, u := h.all[a], h.all[b]
	isSameConnection := t.Line != 0 && t.Line == u.Line
	areBothDone := t.Outcome == Done && u.Outcome == Done
	switch {
	case isSameConnection && a < b && areBothDone:
		return &reason{line, "<b> was sent behind <a> over the same connection"}
	case t.End < u.Begin:
		return &reason{earlier, fmt.Sprintf("<a> was over %v before <b> began", u.Begin-t.End)}
	}
	return nil
}

// compareOps returns the reason why operation x must precede operation y on the same key, or nil if their results do
// not imply that order.
func (h *history) compareOps(x, y Op) *reason {
	key := x.Key
	// An operation with an empty Append is a read. An element's position, at, is negative if it is unknown.
	switch {
	case x.Append != "" && y.Append != "":
		p, q := h.appends[x.Append].at, h.appends[y.Append].at
		if p < 0 {
			return nil
		}

		// An element without a known position stands behind all elements that were read.
		isOnlyXRead := q < 0 && p < h.keys[key].read
		if p < q || isOnlyXRead {
			return &reason{follows, fmt.Sprintf("in %s, %s of <b> stands behind %s of <a>", key, y.Append, x.Append)}
		}
	case x.Append != "":
		if p := h.appends[x.Append].at; p >= 0 && p < len(y.List) {
			return &reason{sees, fmt.Sprintf("<b> has read %s with %s, which <a> has appended", key, x.Append)}
		}
	case y.Append != "":
		if q := h.appends[y.Append].at; q < 0 || q >= len(x.List) {
			return &reason{misses, fmt.Sprintf("<a> has read %s without %s, which <b> has appended", key, y.Append)}
		}
	}
	return nil
}

// describe returns a one-line description of transaction i.
func (h *history) describe(i int) string { return h.all[i].String() }

// String describes a transaction for people.
func (t *Transaction) String() string {
	var ops []string
	for i, op := range t.Ops {
		text := fmt.Sprintf("append %s to %s", op.Append, op.Key)
		if n := len(op.List); op.Append == "" && n == 0 {
			text = fmt.Sprintf("read %s: empty", op.Key)
		} else if op.Append == "" {
			text = fmt.Sprintf("read %s: %d elements, the last ones are %s", op.Key, n,
				strings.Join(op.List[max(0, n-3):], " "))
		} else if op.Len > 0 {
			text += fmt.Sprintf(" as number %d", op.Len)
		}
		if i < t.Watched {
			text = "watch and " + text
		}
		ops = append(ops, text)
	}
	end := "never"
	if t.End != Never {
		end = seconds(t.End)
	}
	outcome := [...]string{"", ", outcome unknown", ", refused"}[t.Outcome]
	return fmt.Sprintf("client %d, %s to %s%s: %s", t.Client, seconds(t.Begin), end, outcome, strings.Join(ops, "; "))
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.6f s", d.Seconds()) }
