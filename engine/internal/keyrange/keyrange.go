// Package keyrange iterates over several keyspaces in merged key order. The RANGE command needs this when database 0
// is partitioned by hash slot.
package keyrange

import (
	"bytes"
	"iter"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Each calls f for the keys of all spaces that are between two bounds, in their order, until f returns false.
func Each(spaces iter.Seq2[int, *keyspace.Space], z *Bounds, reverse bool, f func(keyspace.Record) bool) {
	if z.MinEnd > 0 || z.MaxEnd < 0 {
		return
	}
	r := keyRun{from: z.MinLex, to: z.MaxLex, reverse: reverse}
	if z.MinOpen {
		r.from = after(r.from)
	}
	if z.MaxEnd == 0 && !z.MaxOpen {
		r.to = after(r.to)
	}
	var runs []*keyRun
	for _, space := range spaces {
		run := r
		run.space = space
		runs = append(runs, &run)
	}
	if len(runs) == 1 {
		runs[0].space.Range(r.from, r.to, reverse, f)
		return
	}
	for { // Merge the partitions of database 0.
		var next *keyRun
		for _, run := range runs {
			if run.fill() && (next == nil || (bytes.Compare(run.keys[0].Key(), next.keys[0].Key()) < 0) != reverse) {
				next = run
			}
		}
		if next == nil || !f(next.keys[0]) {
			return
		}
		next.keys = next.keys[1:]
	}
}

// after returns the smallest possible key that sorts after key.
func after(key []byte) []byte { return append(bytes.Clone(key), 0) }

// keyRun iterates over a key range of one keyspace in batches.
type keyRun struct {
	space    *keyspace.Space
	from, to []byte
	reverse  bool
	keys     []keyspace.Record // keys holds the unconsumed records of the current batch.
	ended    bool              // ended is true if the current batch is the last one.
}

const keyRunMax = 32

// fill loads the next batch into r.keys if the current batch is used up, and reports whether a key is available.
func (r *keyRun) fill() bool {
	if len(r.keys) > 0 || r.ended {
		return len(r.keys) > 0
	}
	r.space.Range(r.from, r.to, r.reverse, func(rec keyspace.Record) bool {
		r.keys = append(r.keys, rec)
		return len(r.keys) < keyRunMax
	})
	if n := len(r.keys); n < keyRunMax {
		r.ended = true
	} else {
		last := r.keys[n-1].Key()
		if r.reverse {
			r.to = last
		} else {
			r.from = after(last)
		}
	}
	return len(r.keys) > 0
}

// Bounds are the two ends of a range of keys, as core.ParseLexBound returns them.
type Bounds struct {
	MinLex, MaxLex   []byte
	MinOpen, MaxOpen bool
	MinEnd, MaxEnd   int8
}
