// Package oncelog stores the replies of ONCE: a queue of records that also finds a record by its key.
//
// Records are appended to chunks and never change, so a snapshot only shares the chunks. The index is a hash table
// whose chains run through the records, from the newest to the oldest. Removing the oldest record therefore needs no
// change of the index: a chain ends at the first position before the front of the queue. Consecutive numbers of a
// session have neighbouring buckets, so that most calls find their bucket in the CPU cache.
//
// One goroutine calls all methods of a Log. Another one may read a Snapshot meanwhile. No result depends on the seed.
package oncelog

import (
	"encoding/binary"
	"math/bits"
	"slices"
)

// Session is the ID of a client's ONCE session, within which calls are numbered.
type Session [12]byte

// KeyBytes is the length of a record's key, which is the session ID followed by the big-endian call number.
const KeyBytes = 20

// Record is the stored result of one ONCE call. Its bytes are immutable, and have this layout:
//
//	previous in the chain(8) order(8) version(8) length of the value(4) key value
type Record []byte

const (
	keyAt   = 28
	valueAt = keyAt + KeyBytes
)

func (r Record) previous() position { return position(binary.LittleEndian.Uint64(r)) }

// Order returns the order argument that was passed to Log.Put for this record. The Log does not interpret it.
func (r Record) Order() int64 { return int64(binary.LittleEndian.Uint64(r[8:])) }

// Version returns the version argument that was passed to Log.Put for this record. The Log does not interpret it.
func (r Record) Version() uint64 { return binary.LittleEndian.Uint64(r[16:]) }

// Key returns the record's key, which is the session ID followed by the big-endian call number.
func (r Record) Key() []byte { return r[keyAt:valueAt] }

// Session returns the ID of the session that made the call.
func (r Record) Session() Session { return Session(r[keyAt:]) }

// Number returns the sequence number of the call within its session.
func (r Record) Number() uint64 { return binary.BigEndian.Uint64(r[keyAt+len(Session{}):]) }

// Value returns the payload that was passed to Log.Put, without copying it.
func (r Record) Value() []byte { return r[valueAt:] }

// position is the address of a record: the chunk number in the high bits, and the offset within the chunk in the low
// offsetBits bits. Newer records have higher positions.
type position uint64

const (
	offsetBits = 20
	chunkMin   = 4 << 10
	chunkMax   = 1 << offsetBits // a larger record has a chunk of its own

	bucketsMin = 256
	runLength  = 16 // runLength is the number of consecutive calls of a session that hash to adjacent buckets.
)

// queue holds the records, oldest first.
type queue struct {
	chunks   [][]byte          // chunks[0] contains the oldest record.
	front    position          // front is the position of the oldest record, and is never 0.
	replaced map[position]bool // replaced marks records that a newer record with the same key has superseded.
	n, bytes int               // n and bytes are the number and size of the records that are not superseded.
}

func (q *queue) at(p position) Record {
	b := q.chunks[p>>offsetBits-q.front>>offsetBits][p%chunkMax:]
	end := valueAt + int(binary.LittleEndian.Uint32(b[24:]))
	return b[:end:end]
}

// Len returns the number of records.
func (q *queue) Len() int { return q.n }

// Bytes returns the total length of the keys and values of all records.
func (q *queue) Bytes() int { return q.bytes }

// each calls f for the records, oldest first.
func (q *queue) each(f func(position, Record)) {
	offset := q.front % chunkMax
	for i, chunk := range q.chunks {
		start := (q.front>>offsetBits + position(i)) << offsetBits
		for int(offset) < len(chunk) {
			r := q.at(start + offset)
			if !q.replaced[start+offset] {
				f(start+offset, r)
			}
			offset += position(len(r))
		}
		offset = 0
	}
}

// table is a hash table whose buckets point to the newest record of their chain. It is never rehashed, which would
// take long. When its size no longer suits the number of records, new records go into a new table, and the old table
// is dropped with its last record.
type table struct {
	heads []position
	marks []uint16 // marks holds, for each bucket, the OR of markOf over the records in its chain.
	last  position // the newest record
}

// markOf returns the bit that represents hash in a bucket's 16-bit Bloom filter. Most lookups are for new keys, and
// the filter nearly always rejects those without walking the chain, whose records are not in the CPU cache.
func markOf(hash uint64) uint16 { return 1 << (hash >> 60) }

func (t *table) bucket(hash uint64) uint64 { return hash & uint64(len(t.heads)-1) }

// Log stores the results of ONCE calls in a FIFO queue, with a hash index by session and call number.
type Log struct {
	queue
	seed     [4]uint64
	tables   []table // oldest first
	sessions counts
	gone     int // gone is the total memory of all records that were ever removed.
}

// New returns an empty Log. The seed must be secret, so that clients cannot choose keys of the same bucket.
func New(seed [4]uint64) *Log {
	return &Log{queue: queue{front: chunkMax}, seed: seed}
}

func fold(a, b uint64) uint64 {
	hi, lo := bits.Mul64(a, b)
	return hi ^ lo
}

func (l *Log) hash(s *Session, number uint64) uint64 {
	const odd = 0x9e3779b97f4a7c15
	h := fold(binary.LittleEndian.Uint64(s[:])^l.seed[0], binary.LittleEndian.Uint64(s[4:])^l.seed[1]^odd)
	h = fold(h^l.seed[2], number/runLength^l.seed[3]^odd)
	return fold(h, odd) + number%runLength
}

// find returns the position and record of a session's call, or a nil record if there is none. Chains are ordered
// newest first, so find never returns a superseded record.
func (l *Log) find(hash uint64, s *Session, number uint64) (position, Record) {
	for i := len(l.tables) - 1; i >= 0; i-- {
		t := &l.tables[i]
		if t.marks[t.bucket(hash)]&markOf(hash) == 0 {
			continue
		}
		for p := t.heads[t.bucket(hash)]; p >= l.front; {
			r := l.at(p)
			if r.Number() == number && r.Session() == *s {
				return p, r
			}
			p = r.previous()
		}
	}
	return 0, nil
}

// Get returns the record of the call with the given number in session s, or nil if there is none.
func (l *Log) Get(s Session, number uint64) Record {
	_, r := l.find(l.hash(&s, number), &s, number)
	return r
}

// Has reports whether a session has any record.
func (l *Log) Has(s Session) bool { return l.sessions.of(s) > 0 }

// Put adds a copy of value as the newest record. It replaces a record with the same key.
func (l *Log) Put(s Session, number uint64, value []byte, order int64, version uint64) {
	hash := l.hash(&s, number)
	if p, old := l.find(hash, &s, number); old != nil {
		if l.replaced == nil {
			l.replaced = map[position]bool{}
		}
		// Records are immutable, so the old record stays in place until Pop skips it.
		l.replaced[p] = true
		l.uncount(old)
	}

	t := l.tableForNew()
	head, marks := &t.heads[t.bucket(hash)], &t.marks[t.bucket(hash)]
	if *head < l.front { // the chain is empty
		*marks = 0
	}
	*marks |= markOf(hash)

	p, r := l.extend(valueAt + len(value))
	// The record begins with the position of the previous record in its hash chain. See Record for the layout.
	binary.LittleEndian.PutUint64(r, uint64(*head))
	binary.LittleEndian.PutUint64(r[8:], uint64(order))
	binary.LittleEndian.PutUint64(r[16:], version)
	binary.LittleEndian.PutUint32(r[24:], uint32(len(value)))
	*(*Session)(r[keyAt:]) = s
	binary.BigEndian.PutUint64(r[keyAt+len(s):], number)
	copy(r[valueAt:], value)

	*head, t.last = p, p
	l.n, l.bytes = l.n+1, l.bytes+KeyBytes+len(value)
	l.sessions.change(&l.sessions.added, s, 1)
}

// tableForNew returns the hash table that indexes the next record. It starts a new table if the current one is too
// full or too sparse.
func (l *Log) tableForNew() *table {
	size := 0
	if len(l.tables) > 0 {
		size = len(l.tables[len(l.tables)-1].heads)
	}
	if l.n >= size || size > bucketsMin && l.n < size/16 {
		size = max(bucketsMin, 2<<bits.Len(uint(l.n)))
		l.tables = append(l.tables, table{heads: make([]position, size), marks: make([]uint16, size)})
	}
	return &l.tables[len(l.tables)-1]
}

// extend allocates size bytes for a new record at the end of the queue, and returns their position and the bytes.
func (q *queue) extend(size int) (position, Record) {
	last := len(q.chunks) - 1
	if last < 0 || cap(q.chunks[last])-len(q.chunks[last]) < size {
		q.chunks = append(q.chunks, make([]byte, 0, max(size, min(max(q.bytes/8, chunkMin), chunkMax))))
		last++
	}
	offset := len(q.chunks[last])
	q.chunks[last] = q.chunks[last][:offset+size]
	return (q.front>>offsetBits+position(last))<<offsetBits + position(offset), q.chunks[last][offset:]
}

func (l *Log) uncount(r Record) {
	l.n--
	l.bytes -= len(r) - keyAt
	l.gone += len(r)
	l.sessions.change(&l.sessions.removed, r.Session(), -1)
}

// Pop removes and returns the oldest record. REQUIRES: the Log is not empty.
func (l *Log) Pop() Record {
	for {
		p := l.front
		r := l.at(p)
		if int(p%chunkMax)+len(r) < len(l.chunks[0]) {
			l.front += position(len(r))
		} else {
			// The record was the last of its chunk, so the front moves to offset 0 of the next chunk.
			l.chunks[0] = nil
			l.chunks, l.front = l.chunks[1:], (p>>offsetBits+1)<<offsetBits
		}

		for len(l.tables) > 1 && l.tables[0].last < l.front {
			l.tables = slices.Delete(l.tables, 0, 1)
		}

		// A record that Put has replaced no longer counts, and is skipped.
		if len(l.replaced) == 0 || !l.replaced[p] {
			l.uncount(r)
			return r
		}
		delete(l.replaced, p)
	}
}

// Each calls f for the records, oldest first. f must not change the Log.
func (l *Log) Each(f func(Record)) { l.each(func(_ position, r Record) { f(r) }) }

// DeleteFunc removes the records for which the predicate returns true. If any record matches, the Log is rebuilt by
// copying all remaining records.
func (l *Log) DeleteFunc(goes func(Record) bool) {
	found := false
	l.Each(func(r Record) { found = found || goes(r) })
	if !found {
		return
	}
	rest := New(l.seed)
	rest.gone = l.gone + l.memory()
	l.Each(func(r Record) {
		if !goes(r) {
			rest.Put(r.Session(), r.Number(), r.Value(), r.Order(), r.Version())
		}
	})
	*l = *rest
}

func (q *queue) memory() int { return q.bytes + keyAt*q.n }
