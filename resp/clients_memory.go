package resp

import (
	"cmp"
	"slices"
)

// maxmemory-clients bounds the memory of all clients together: input, queued commands
// and unsent replies. Above it, the largest clients are disconnected, except for those
// with CLIENT NO-EVICT.

// count updates clients.bytes with the memory that the connection holds now.
func (c *Conn) count() {
	s := c.srv
	if s.lim.clientBytes == 0 {
		return
	}
	n := 0
	if !c.closed {
		n = c.memory()
	}
	s.clients.bytes += n - c.counted
	c.counted = n
}

// recount counts every connection, since the limit may just have been set.
func (l *clients) recount() {
	l.bytes = 0
	for _, c := range l.order {
		c.counted = 0
		c.count()
	}
}

// shed closes the largest clients until the others are within the limit.
func (l *clients) shed() {

	var largest []*Conn
	for _, c := range l.order {
		if !c.closed && !c.noEvict {
			largest = append(largest, c)
		}
	}
	slices.SortStableFunc(largest, func(a, b *Conn) int { return cmp.Compare(b.counted, a.counted) })
	for _, c := range largest {
		if l.bytes <= l.lim.clientBytes {
			return
		}
		l.stats.Evicted++
		l.log.Warn("evicting client", "client", c.describe())
		c.kill()
	}
}

// memory is what all connections hold.
func (l *clients) memory() (bytes int) {
	l.each(func(c *Conn) { bytes += c.memory() })
	return bytes
}
