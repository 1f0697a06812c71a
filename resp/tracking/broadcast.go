package tracking

import (
	"slices"

	"github.com/tidwall/redcon"
)

// broadcasts serve the mode BCAST: clients that want an invalidation for every change of
// a key with a prefix. They get one push a turn.
type broadcasts struct {
	prefixes map[string]*prefix
	lengths  []int       // of the prefixes, each once, ascending
	counts   map[int]int // of prefixes by their length
	pending  []*prefix   // with changes to tell, in the order of the first one
	bytes    int         // about the memory of those changes
}

// Beyond changesBytesMax in a turn, the clients of a prefix get an invalidation of all keys instead of a list.
const (
	changesBytesMax = 8 << 20
	changeBytes     = 64 // what a change takes besides its key
)

// prefix is one that clients have asked for.
type prefix struct {
	name       string
	clients    []*Client          // in the order in which they came
	changed    map[string]*Client // keys of this turn, and which client changed them; nil: several, or none that tracks
	order      []string           // of changed
	overflowed bool               // some changes of this turn did not fit into changed
}

func newBroadcasts() broadcasts {
	return broadcasts{prefixes: map[string]*prefix{}, counts: map[int]int{}}
}

func (b *broadcasts) join(c *Client, name string) {
	p := b.prefixes[name]
	if p == nil {
		p = &prefix{name: name, changed: map[string]*Client{}}
		b.prefixes[name] = p
		if b.counts[len(name)]++; b.counts[len(name)] == 1 {
			i, _ := slices.BinarySearch(b.lengths, len(name))
			b.lengths = slices.Insert(b.lengths, i, len(name))
		}
	}
	p.clients = append(p.clients, c)
}

func (b *broadcasts) leave(c *Client, name string) {
	p := b.prefixes[name]
	i := slices.Index(p.clients, c)
	p.clients = slices.Delete(p.clients, i, i+1)
	if len(p.clients) > 0 {
		return
	}
	delete(b.prefixes, name)
	if b.counts[len(name)]--; b.counts[len(name)] == 0 {
		delete(b.counts, len(name))
		i, _ := slices.BinarySearch(b.lengths, len(name))
		b.lengths = slices.Delete(b.lengths, i, i+1)
	}
}

// add notes a change of a key for the clients of its prefixes.
func (b *broadcasts) add(key []byte, writer *Client) {
	for _, n := range b.lengths {
		if n > len(key) {
			return
		}
		p := b.prefixes[string(key[:n])]
		if p == nil || p.overflowed {
			continue
		}
		by, known := p.changed[string(key)]
		switch {
		case known && by != writer:
			p.changed[string(key)] = nil // by several: it concerns each of them
		case !known:
			if len(p.order) == 0 {
				b.pending = append(b.pending, p)
			}
			if p.overflowed = b.bytes+len(key) > changesBytesMax; p.overflowed {
				continue
			}
			b.bytes += len(key) + changeBytes
			name := string(key)
			p.changed[name] = writer
			p.order = append(p.order, name)
		}
	}
}

// Broadcast tells the clients of prefixes what has changed in this turn.
//
// REQUIRES: no connection is in the middle of a reply.
func (t *Table) Broadcast() {
	b := &t.broadcasts
	for i, p := range b.pending {
		all := p.keys(nil)
		for _, c := range p.clients {
			if p.overflowed {
				t.tell(c, nil)
				continue
			}
			keys := all
			if c.NoLoop {
				keys = p.keys(c)
			}
			if keys != nil {
				t.tell(c, keys)
			}
		}
		clear(p.changed)
		p.order, p.overflowed = nil, false
		b.pending[i] = nil
	}
	b.pending, b.bytes = b.pending[:0], 0
}

// keys is the encoded array of changed keys without those that one client changed;
// nil: there are none.
func (p *prefix) keys(without *Client) []byte {
	n := 0
	var keys []byte
	for _, name := range p.order {
		if by := p.changed[name]; by == nil || by != without {
			keys = redcon.AppendBulkString(keys, name)
			n++
		}
	}
	if n == 0 {
		return nil
	}
	return append(redcon.AppendArray(nil, n), keys...)
}
