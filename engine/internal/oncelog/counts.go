package oncelog

// counts tracks the number of records per session. Consecutive additions or removals mostly belong to one session, so
// they are accumulated, and the map is updated only when the session changes.
type counts struct {
	// settled excludes the pending changes in added and removed. An entry is never 0, but may be negative.
	settled        map[Session]int
	added, removed run
}

type run struct {
	session Session
	change  int
}

func (c *counts) change(r *run, s Session, by int) {
	if r.session != s {
		if c.settled == nil {
			c.settled = map[Session]int{}
		}
		if n := c.settled[r.session] + r.change; n != 0 {
			c.settled[r.session] = n
		} else {
			delete(c.settled, r.session)
		}
		*r = run{session: s}
	}
	r.change += by
}

func (c *counts) of(s Session) int {
	n := c.settled[s]
	for _, r := range [...]run{c.added, c.removed} {
		if r.session == s {
			n += r.change
		}
	}
	return n
}
