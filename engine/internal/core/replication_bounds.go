package core

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

// The replicated commands of an operation are buffered until the operation ends. From level 5 on, the rules in this
// file keep a short request from making that buffer many times larger than the data.

const (
	// shortNamesMax is the combined length of a key, group and consumer name up to which the replication stream may
	// repeat these names for any number of elements.
	shortNamesMax = 1 << 10
	// repeatedMax limits the bytes of long key, group and consumer names that one command may repeat in the
	// replication stream. Beyond this limit, replicas get the key's whole value instead.
	repeatedMax = 1 << 20
)

// repetition counts the bytes of long key, group and consumer names that the current command has repeated in the
// replication stream.
type repetition struct {
	bytes int
	keys  [][]byte // keys lists the keys whose whole values are replicated after the command.
}

// ReplicatesElement reports whether the handler should send replicas the commands for one more changed element of key.
// nameBytes is the length of the key, group and consumer names that those commands repeat. The result is false if the
// replication stream is off, or if so many bytes were repeated that replicas get the whole value instead.
func ReplicatesElement(c *Call, key []byte, nameBytes int) bool {
	f := &c.e.feed
	if !f.on || nameBytes <= shortNamesMax || c.e.entry.level < feature.BoundedFeed {
		return f.on
	}
	r := &f.repeated
	r.bytes += nameBytes
	if r.bytes <= repeatedMax {
		return true
	}
	if n := len(r.keys); n == 0 || !bytes.Equal(r.keys[n-1], key) {
		r.keys = append(r.keys, key)
	}
	f.said = true
	return false
}

// sendRepeated sends the values of the keys for which ReplicatesElement has returned false.
func (f *replicationFeed) sendRepeated(db int, p *pauses) {
	for _, key := range blocking.Distinct(f.repeated.keys, nil) {
		f.sendValue(db, key, p)
	}
	f.repeated = repetition{}
}

// keepLastTouches leaves only the last event of each key, so that no value is sent twice. If the entry may be
// suspended, p is not nil.
func (f *replicationFeed) keepLastTouches(p *pauses) {
	type name struct {
		db  int
		key string
	}
	nameOf := func(t touched) name {
		if p != nil {
			p.countSteps(StepsFor(t.to - t.from))
		}
		return name{t.db, string(f.keys[t.from:t.to])}
	}
	last := map[name]int{}
	for _, t := range f.touched {
		last[nameOf(t)] = t.from
	}
	f.touched = slices.DeleteFunc(f.touched, func(t touched) bool { return last[nameOf(t)] != t.from })
}

// AffordsResending charges the work of replicating a key's whole value after a small change, and checks that the
// commands already buffered for replicas fit in memory. If it returns false, the handler must return.
func AffordsResending(c *Call, key []byte) bool {
	rec, found := c.Peek(key)
	if !c.e.feed.on || !found {
		return true
	}
	return Affords(c, rec.Size()/ElementBytes) && c.Fits(c.e.feed.commands.Len())
}
