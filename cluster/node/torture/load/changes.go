package load

import (
	"strconv"
	"strings"
	"time"
)

// follower follows the changes of the counter that all clients share, by FOXTAIL CHANGES: each must be one more than
// the last (L7).
type follower struct {
	after string // the last entry that it has; "": it has not begun
	last  int    // value of the counter; -1: it has none yet
}

const changesKey = "{changes}"

// follow reads the changes at any node, and goes on at another one when that fails.
func (l *Load) follow(id int) {
	c := l.newClient(id)
	defer c.close()
	for l.follower.last = -1; !l.stopped(); {
		if l.nextChanges(c, "500") != done {
			l.pause(10 * time.Millisecond)
		}
		if c.rng.IntN(50) == 0 {
			c.close()
		}
	}
}

// nextChanges reads what is new, and waits for so many milliseconds if nothing is.
func (l *Load) nextChanges(c *client, blockMs string) outcome {
	f := &l.follower
	if f.after == "" {
		v, o := c.do("FOXTAIL", "CHANGES", changesKey, "MATCH", "total")
		if o == done {
			f.after = v.Str
		}
		return o
	}
	v, o := c.do("XREAD", "BLOCK", blockMs, "STREAMS", changesKey, f.after)
	if o != done || v.Null {
		return o
	}
	for _, entry := range v.Elems[0].Elems[1].Elems {
		var fields []string
		for _, field := range entry.Elems[1].Elems {
			fields = append(fields, field.Str)
		}
		n, err := strconv.Atoi(fields[len(fields)-1])
		if err != nil || f.last >= 0 && n != f.last+1 {
			l.problem("L7: the change %s of the counter is %q, and the last one was %d", entry.Elems[0].Str, strings.Join(fields, " "), f.last)
		}
		f.after, f.last = entry.Elems[0].Str, n
		l.plus(&l.report.Changes)
	}
	return o
}

// compareChanges finds the counter as the changes say.
func (l *Load) compareChanges(c *client, total int) {
	if l.opt.Moves || l.follower.last < 0 {
		return
	}
	if l.nextChanges(c, "1"); l.follower.last != total {
		l.problem("L7: the counter is %d, and its last change was %d", total, l.follower.last)
	}
}
