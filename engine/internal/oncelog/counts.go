package oncelog

// counts has the number of records of each session. Records mostly come and go in runs of one session, and only the end
// of a run changes the map.
type counts struct {
	settled        map[Session]int // without the two runs; never 0, but it may be negative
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
