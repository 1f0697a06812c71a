package value

import (
	"bytes"
	"encoding/binary"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/scoreindex"
)

// tableLoader collects the entries of a payload, and then builds a fieldTable with all segments in their final size.
// That saves the searches, moves and splits of adding entries one by one. Its memory is used again for the next value.
type tableLoader struct {
	seed    *[4]uint64
	data    []byte   // the entries in the order of their arrival, encoded as in a segment
	offsets []uint32 // start of each entry in data, followed by the end of the last entry
	bytes   int      // total length of the fields and values

	// slots is a linear-probing table that is kept sorted by hash and field. A slot holds hash<<32 | (entry index +
	// 1), or 0 if it is free. Probing starts at position hash*spread>>32.
	slots    []uint64
	spread   uint64
	segments []*segment
	members  []Scored
}

// These constants limit the input of a tableLoader. They bound the final construction of the table, which is not
// metered.
const (
	loadedMin      = 8
	loadedMax      = 1 << 15
	loadedBytesMax = 4 << 20
	loadedRunMax   = 256 // longest probe sequence; only deliberately colliding hashes come near it
)

func (l *tableLoader) reset(seed *[4]uint64, n int) {
	l.seed = seed
	l.data = l.data[:0]
	l.offsets = append(l.offsets[:0], 0)
	l.bytes = 0
	l.spread = uint64(2 * n)
	l.slots = slices.Grow(l.slots[:0], 3*n+1)[:3*n+1]
	clear(l.slots)
}

func (l *tableLoader) len() int { return len(l.offsets) - 1 }

func (l *tableLoader) entry(i int) (field, value []byte) {
	s := segment{data: l.data}
	return s.entry(l.offsets[i])
}

// add collects an entry. It returns false and changes nothing if the field is a duplicate or a limit of the loader is
// exceeded. REQUIRES: fewer entries have been added than the count passed to reset.
func (l *tableLoader) add(field, value []byte) bool {
	if len(field)+len(value) > entryInlineMax || len(l.data) > loadedBytesMax {
		return false
	}

	// l.slots is a linear-probing table sorted by hash and field. A slot holds hash<<32 | (entry index + 1), or 0. The
	// loop finds the sorted position (at) and the first free slot (end).
	hash := uint64(hashField(l.seed, field))
	run := l.slots[hash*l.spread>>32:]
	at, end := 0, 0
	for ; run[end] != 0; end++ {
		switch there := run[end] >> 32; {
		case end == loadedRunMax:
			return false
		case there < hash:
			at++
		case there == hash:
			other, _ := l.entry(int(uint32(run[end])) - 1)
			order := bytes.Compare(other, field)
			if order == 0 {
				return false
			}
			at += max(-order, 0)
		}
	}

	for ; end > at; end-- {
		run[end] = run[end-1]
	}
	run[at] = hash<<32 | uint64(len(l.offsets))

	l.data = appendEntry(l.data, field, value)
	l.offsets, l.bytes = append(l.offsets, uint32(len(l.data))), l.bytes+len(field)+len(value)
	return true
}

// table builds the same fieldTable that inserting the entries one by one would produce. reordered is the number of
// leading entries that such insertion may process in another order. table returns nil if the segment layout may depend
// on the insertion order. No entry can be added afterwards.
func (l *tableLoader) table(reordered int) *fieldTable {
	n := l.closeGaps()
	t := &fieldTable{token: new(cowToken), seed: l.seed, count: n, bytes: l.bytes}
	ok := l.divide(t, l.slots[:n], 0, reordered)
	if ok {
		t.fillFrom(l.segments)
	}
	clear(l.segments)
	l.segments = l.segments[:0]
	if !ok {
		return nil
	}
	return t
}

// closeGaps moves the used slots to the front, and returns their number.
func (l *tableLoader) closeGaps() (n int) {
	for _, slot := range l.slots {
		l.slots[n] = slot
		n += int((slot | -slot) >> 63) // no branch: half of the slots are free
	}
	return n
}

// divide recursively splits sorted slots into table segments. depth is the number of leading hash bits that the slots
// share. It returns false if inserting the entries one by one might produce other segments.
func (l *tableLoader) divide(t *fieldTable, slots []uint64, depth uint8, reordered int) bool {
	if len(slots) <= segmentMax {
		l.segments = append(l.segments, l.segment(t, slots, depth))
		return true
	}
	// fieldTable.set does not split a full segment while the table has fewer than 2<<depth entries.
	if 2<<depth > segmentMax {
		// The lower half of a slot is the entry's 1-based number in the order of arrival.
		early := 0
		for _, slot := range slots {
			if int(uint32(slot)) <= max(2<<depth, reordered) {
				early++
			}
		}
		if early > segmentMax {
			return false
		}
	}

	// The second half begins at the first slot with a 1 in the hash bit after the shared prefix.
	cut, _ := slices.BinarySearch(slots, (slots[0]>>(63-depth)|1)<<(63-depth))
	return l.divide(t, slots[:cut], depth+1, reordered) && l.divide(t, slots[cut:], depth+1, reordered)
}

func (l *tableLoader) segment(t *fieldTable, slots []uint64, depth uint8) *segment {
	size := uint32(0)
	for _, slot := range slots {
		size += l.offsets[uint32(slot)] - l.offsets[uint32(slot)-1]
	}
	index, data := make([]uint64, len(slots)), make([]byte, 0, size)
	for i, slot := range slots {
		index[i] = slot>>32<<32 | uint64(len(data))
		data = append(data, l.data[l.offsets[uint32(slot)-1]:l.offsets[uint32(slot)]]...)
	}
	return &segment{token: t.token, depth: depth, index: index, data: data}
}

// bigZset returns the sorted set for entries whose values are scores. No entry can be added after this.
func (l *tableLoader) bigZset() *bigZset {
	members := l.members[:0]
	for i := range l.len() {
		member, score := l.entry(i)
		members = append(members, Scored{scoreOf(score), string(member)})
	}

	index := scoreindex.Load(l.closeGaps(), func(i int) scoreindex.Entry {
		// A slot holds hash<<32 | (entry index + 1).
		m := &members[uint32(l.slots[i])-1]
		return scoreindex.NewEntry(uint32(l.slots[i]>>32), m.Member, m.Score)
	})

	if members[len(members)-1].before(members[0]) { // Redis writes the greatest member first
		slices.Reverse(members)
	}
	SortMembers(members, uncounted)
	z := &bigZset{seed: l.seed, bytes: l.bytes, index: index, order: loadScoreTree(members, uncounted)}
	clear(members)
	l.members = members
	return z
}

// tableReader holds the callbacks with which rdbReader.entries decodes and stores the entries of a hash, set or sorted
// set.
type tableReader struct {
	seed      *[4]uint64
	reordered int // number of leading entries that insertion may reorder, as an intset does

	next func() (field, value []byte, ok bool)
	set  func(field, value []byte) (isNew bool) // adds one entry, as a command does
	// setNew adds an entry whose field is known to be new. It is nil if it would not be faster than set.
	setNew func(field, value []byte) bool
	// spreads reports whether the n-th entry would convert the value from its compact encoding to a hash table. It is
	// called for each new entry until it returns true.
	spreads func(n int, field, value []byte) bool
	bytes   func(t *fieldTable) int // returns the memory of a value with t's entry count and size
	build   func(l *tableLoader)    // makes the value from the loader; nil if the value is a table
}

// entries reads an entry count and the entries. It either returns a bulk-loaded table, or passes the entries to r.set
// or r.build and returns nil. The metered work and memory are the same in both cases.
func (d *rdbReader) entries(r *tableReader) (t *fieldTable, ok bool) {
	n := d.number()
	l := &d.scratch.loader
	size := d.size
	// loads is true while entries go to the bulk loader l. isTable becomes true once they exceed the compact encoding.
	loads := n >= loadedMin && n <= uint64(min(loadedMax, d.Left()))
	isTable := false

	// addEach abandons bulk loading, and inserts the collected entries one by one.
	addEach := func() {
		set := r.set
		if r.setNew != nil {
			set = r.setNew
		}
		for i := range l.len() {
			set(l.entry(i))
		}
		loads, d.size = false, size
	}

	if loads {
		l.reset(r.seed, int(n))
		d.size = func() int {
			if !isTable {
				return size()
			}
			return r.bytes(&fieldTable{count: l.len(), bytes: l.bytes})
		}
	}

	ok = d.repeat(n, func() bool {
		field, value, ok := r.next()
		if ok && loads && l.add(field, value) {
			isTable = isTable || r.spreads(l.len(), field, value)
			return true
		}
		if ok && loads {
			addEach()
		}
		return ok && r.set(field, value)
	})

	if ok && loads && r.build != nil {
		r.build(l)
		loads = false
	}
	if ok && loads && isTable {
		t = l.table(r.reordered)
	}
	if ok && loads && t == nil {
		addEach()
	}

	d.size = size
	return t, ok
}

// plainHash decodes a hash of the basic RDB type into v: a count, followed by pairs of field and value.
func (d *rdbReader) plainHash(v *Hash) bool {
	limits := &v.work.Config.Limits
	t, ok := d.entries(&tableReader{
		seed: &v.work.Config.Seed,
		next: func() (field, value []byte, ok bool) {
			field, value = d.transient(0), d.transient(1)
			return field, value, !d.Failed
		},
		set: v.Set,
		spreads: func(n int, field, value []byte) bool {
			return n > limits.HashMaxListpackEntries || max(len(field), len(value)) > limits.HashMaxListpackValue
		},
		bytes: (*fieldTable).Bytes,
	})
	if t != nil {
		*v = Hash{table: t, work: v.work}
	}
	return ok
}

// plainSet decodes a set of the basic RDB type into v: a count, followed by the members.
func (d *rdbReader) plainSet(v *Set) bool {
	limits := &v.work.Config.Limits
	allInts := true
	longest := 0
	t, ok := d.entries(&tableReader{
		seed:      &v.work.Config.Seed,
		reordered: min(limits.SetMaxIntsetEntries, loadedMax) + 1,
		next: func() (member, _ []byte, ok bool) {
			member = d.transient(0)
			return member, nil, !d.Failed
		},
		set:    func(member, _ []byte) bool { return v.Add(member) },
		setNew: func(member, _ []byte) bool { return v.add(member) },
		spreads: func(n int, member, _ []byte) bool {
			longest = max(longest, len(member))
			if allInts {
				_, allInts = ParseInt(member)
			}
			if allInts {
				return n > limits.SetMaxIntsetEntries
			}
			return n > limits.SetMaxListpackEntries || longest > limits.SetMaxListpackValue
		},
		bytes: (*fieldTable).Bytes,
	})

	if t != nil {
		*v = Set{kind: setTable, table: t, work: v.work}
	}
	return ok
}

// plainZset decodes a sorted set of the basic RDB types into v: a count, followed by pairs of member and score.
func (d *rdbReader) plainZset(kind byte, v *Zset) bool {
	v.spread() // start in the large encoding, because the listpack would lose the sign of -0
	longest := 0
	_, ok := d.entries(&tableReader{
		seed: &v.work.Config.Seed,
		next: func() (member, score []byte, ok bool) {
			member = d.transient(0)
			longest = max(longest, len(member))
			if kind == rdbZset {
				score = binary.LittleEndian.AppendUint64(d.scratch.digits[1][:0], math.Float64bits(d.scoreText()))
			} else {
				score = d.Take(8)
			}
			return member, score, !d.Failed && !math.IsNaN(scoreOf(score))
		},
		set:     func(member, score []byte) bool { return v.Set(member, scoreOf(score)) },
		spreads: func(int, []byte, []byte) bool { return true },
		bytes:   func(t *fieldTable) int { return bigZsetBytes(t.count, t.bytes) },
		build:   func(l *tableLoader) { v.z = l.bigZset() },
	})

	limits := &v.work.Config.Limits
	if v.Len() <= limits.ZsetMaxListpackEntries && longest <= limits.ZsetMaxListpackValue {
		// The set is small enough to be converted to a listpack.
		v.fold()
	}
	return ok
}
