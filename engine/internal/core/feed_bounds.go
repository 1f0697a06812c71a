package core

import (
	"bytes"
	"slices"
)

// The feed gets all commands of an operation at its end. From level 5 on, these rules keep a short request from making
// them many times larger than the data.

const (
	// shortNamesMax is how many bytes the names of a key, a group and a consumer may have together to be repeated for
	// any number of elements.
	shortNamesMax = 1 << 10
	// repeatedMax is how many bytes of longer names one command may repeat. Beyond that, replicas get the whole value.
	repeatedMax = 1 << 20
)

// repetition counts the long names that the current command has repeated in the feed.
type repetition struct {
	bytes int
	keys  [][]byte // whose values are sent after the command
}

// sendsElement reports whether a command says what it has done to one more element of a key. The commands for that
// repeat so many bytes of names. If it returns false, the feed is off, or gets the whole value of the key.
func sendsElement(c *Call, key []byte, nameBytes int) bool {
	f := &c.e.feed
	if !f.on || nameBytes <= shortNamesMax || c.e.entry.level < 5 {
		return f.on
	}
	r := &f.repeated
	if r.bytes += nameBytes; r.bytes <= repeatedMax {
		return true
	}
	if n := len(r.keys); n == 0 || !bytes.Equal(r.keys[n-1], key) {
		r.keys = append(r.keys, key)
	}
	f.said = true
	return false
}

// sendRepeated sends the values of the keys for which sendsElement has returned false.
func (f *feed) sendRepeated(db int, p *pauses) {
	for _, key := range distinct(f.repeated.keys) {
		f.sendValue(db, key, p)
	}
	f.repeated = repetition{}
}

// keepLastTouches leaves only the last event of each key, so that no value is sent twice. If the entry may be
// suspended, p is not nil.
func (f *feed) keepLastTouches(p *pauses) {
	type name struct {
		db  int
		key string
	}
	nameOf := func(t touched) name {
		if p != nil {
			p.did(stepsFor(t.to - t.from))
		}
		return name{t.db, string(f.keys[t.from:t.to])}
	}
	last := map[name]int{}
	for _, t := range f.touched {
		last[nameOf(t)] = t.from
	}
	f.touched = slices.DeleteFunc(f.touched, func(t touched) bool { return last[nameOf(t)] != t.from })
}

// affordsResending prices a small change of a key whose whole value replicas get. The commands that the operation has
// for them already must fit into memory. If it returns false, the handler must return.
func affordsResending(c *Call, key []byte) bool {
	rec, found := c.peek(key)
	if !c.e.feed.on || !found {
		return true
	}
	return affords(c, rec.Size()/elementBytes) && c.fits(len(c.e.feed.commands))
}
