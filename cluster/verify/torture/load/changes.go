package load

import (
	"strconv"
	"strings"
	"time"
)

// follower is the state of a client that reads the change stream (FOXTAIL CHANGES) of the shared counter. Each change
// must increase the counter by exactly one (L7).
type follower struct {
	after string // ID of the last stream entry read; empty before the start
	last  int    // last counter value seen, or -1
}

const changesKey = "{changes}"

// follow reads the counter's change stream until Stop, and reconnects to a random node after a failure.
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

// nextChanges reads and checks the new entries of the change stream. If there are none, it blocks for up to blockMs
// milliseconds.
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

	// The reply has the form [[key, [[ID, fields], ...]]], and an entry's last field is the counter's new value.
	for _, entry := range v.Elems[0].Elems[1].Elems {
		var fields []string
		for _, field := range entry.Elems[1].Elems {
			fields = append(fields, field.Str)
		}

		n, err := strconv.Atoi(fields[len(fields)-1])
		isOutOfSequence := f.last >= 0 && n != f.last+1
		if err != nil || isOutOfSequence {
			l.problem("L7: the change %s of the counter is %q, and the last one was %d", entry.Elems[0].Str, strings.Join(fields, " "), f.last)
		}

		f.after = entry.Elems[0].Str
		f.last = n
		l.plus(&l.report.Changes)
	}
	return o
}

// compareChanges checks that the last value in the change stream equals total, the counter's final value.
func (l *Load) compareChanges(c *client, total int) {
	if l.opt.Moves || l.follower.last < 0 {
		return
	}
	l.nextChanges(c, "1")
	if l.follower.last != total {
		l.problem("L7: the counter is %d, and its last change was %d", total, l.follower.last)
	}
}
