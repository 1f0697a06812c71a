package value

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// One long value turns a hash of a few fields into a table, whose directory, segment and index would then take more
// memory than the fields. Such a table is flat: it has no directory, and one buffer holds the entries in the table's
// order, each after the first byte of its hash. A flat table behaves exactly like a table of one segment, also in
// snapshots and random picks, so replicas may differ in which tables are flat. A short hash without deadlines keeps its
// flat table in the keyspace's arena (hash_inlined.go).

const (
	flatEntriesMax = 8    // a linear search of this many entries is as fast as hashing the field
	flatBytesMax   = 2048 // maximum total length of the fields and values
)

func (t *fieldTable) isFlat() bool { return t.dir == nil }

// Contents returns the buffer of a flat table, which keyspace.Prefetcher loads into the CPU cache.
func (t *fieldTable) Contents() []byte { return t.flat.Bytes() }

func (t *fieldTable) fitsFlat() bool {
	return t.depth == 0 && t.count <= flatEntriesMax && t.bytes <= flatBytesMax
}

// flatAt returns the entry at a position of a flat table's buffer, and the position of the next entry.
func flatAt(b []byte, pos int) (field, value []byte, next int) {
	n, from := flatLength(b, pos+1)
	end := from + n - 1
	n, next = flatLength(b, end)
	return b[from:end:end], b[next : next+n : next+n], next + n
}

// flatLength reads a varint, which flatBytesMax limits to two bytes.
func flatLength(b []byte, pos int) (n, next int) {
	if n = int(b[pos]); n < 0x80 {
		return n, pos + 1
	}
	return n&0x7F | int(b[pos+1])<<7, pos + 2
}

// flatFind returns the value of a field and the bounds of its entry in a flat table's buffer. end is 0 if the field is
// absent.
func flatFind(b, field []byte) (value []byte, pos, end int) {
	for ; pos < len(b); pos = end {
		n, from := flatLength(b, pos+1)
		size, at := flatLength(b, from+n-1)
		// Fields of equal length usually differ in their last byte, which saves the call that compares them.
		end = at + size
		if n-1 == len(field) && (n == 1 || b[from+n-2] == field[n-2]) &&
			string(b[from:from+n-1]) == string(field) {
			return b[at:end:end], pos, end
		}
	}
	return nil, 0, 0
}

// flatPlace returns the position where a new field belongs, and the first byte of its hash.
func (t *fieldTable) flatPlace(field []byte) (pos int, lead byte) {
	hash, b := hashField(t.seed, field), t.flat.Bytes()
	for lead = byte(hash >> 24); pos < len(b) && b[pos] <= lead; {
		other, _, next := flatAt(b, pos)
		if b[pos] == lead {
			if there := hashField(t.seed, other); there > hash || there == hash && bytes.Compare(other, field) > 0 {
				break
			}
		}
		pos = next
	}
	return pos, lead
}

// flatSet sets a field in a flat (single-buffer) table. If the entry does not fit, it converts the table to segments
// without storing the entry, and ok is false.
func (t *fieldTable) flatSet(field, value []byte) (isNew, ok bool) {
	old, pos, end := flatFind(t.flat.Bytes(), field)
	count, size := t.count, t.bytes+len(value)-len(old)
	if isNew = end == 0; isNew {
		count, size = count+1, size+len(field)
	} else if len(old) == len(value) {
		copy(old, value)
		return false, true
	}

	if count > flatEntriesMax || size > flatBytesMax {
		t.unfold()
		return false, false
	}

	// Entries are in hash order, and each is preceded by lead, the top byte of its hash. The new entry of gap bytes
	// replaces b[pos:end].
	b, lead, gap := t.flat.Bytes(), byte(0), 1+inlineSize(field, value)
	if isNew {
		pos, lead = t.flatPlace(field)
		end = pos
	} else {
		lead = b[pos]
	}

	if more := gap - (end - pos); len(b)+more > cap(b) {
		b = room.Copy(b, more)
	}
	b = room.OpenGap(b, pos, end-pos, gap)
	appendEntry(append(b[:pos], lead), field, value) // fills the gap

	t.keepFlat(b)
	t.count, t.bytes = count, size
	return isNew, true
}

// keepFlat makes b the buffer of a flat table. A staged table must stay in the Workspace's buffer.
func (t *fieldTable) keepFlat(b []byte) {
	if !t.staged {
		b = room.Fitted(b)
	}
	t.flat = room.SmallOf(b)
}

func (t *fieldTable) flatDelete(field []byte) bool {
	value, pos, end := flatFind(t.flat.Bytes(), field)
	if end > 0 {
		t.count, t.bytes = t.count-1, t.bytes-len(field)-len(value)
		t.keepFlat(room.OpenGap(t.flat.Bytes(), pos, end-pos, 0))
	}
	return end > 0
}

// flatScan implements scan. It takes the seed, because the view of an inlined hash has none.
func (t *fieldTable) flatScan(seed *[4]uint64, cursor uint64, count int, f func(field, value []byte)) (next uint64) {
	last, all := uint64(0), cursor == 0 && count >= t.count
	t.each(func(field, value []byte) bool {
		if !all {
			hash := uint64(hashField(seed, field))
			if hash < cursor {
				return true
			}
			// The cursor is a hash, so a call must not end between fields with the same hash.
			if count <= 0 && hash != last {
				next = hash
				return false
			}
			last, count = hash, count-1
		}
		f(field, value)
		return true
	})
	return next
}

// flatRandom returns the index of a random entry of a flat (single-buffer) table. It consumes the same random numbers
// as fieldTable.random does for one segment, so both representations pick the same entry.
func (t *fieldTable) flatRandom(r Rand) int {
	for range randomTriesMax / randomAtOnce {
		chosen := -1
		for range randomAtOnce {
			if i := int(r.Uint64N(segmentMax)); i < t.count && chosen < 0 {
				chosen = i
			}
		}
		if chosen >= 0 {
			return chosen
		}
	}
	return int(r.Uint64N(uint64(t.count)))
}

// unfold converts a flat (single-buffer) table into a table with one segment. The segment reuses the buffer, and
// counts the hash byte before each entry as unused space.
func (t *fieldTable) unfold() {
	t.token = new(cowToken)
	s := &segment{token: t.token, data: t.flat.Bytes(), dead: t.count, index: make([]uint64, 0, 2*t.count)}
	for pos := 0; pos < len(s.data); {
		field, _, next := flatAt(s.data, pos)
		s.index = append(s.index, uint64(hashField(t.seed, field))<<32|uint64(pos+1))
		pos = next
	}
	t.dir, t.flat = []*segment{s}, room.Small{}
}

// fold converts a table with one segment into the flat form, a single buffer without an index. REQUIRES: t.fitsFlat(),
// and t is not flat.
func (t *fieldTable) fold() {
	s, b := t.dir[0], room.Copy(nil, t.bytes+3*t.count+min(t.bytes/127, 2*t.count))
	for _, x := range s.index {
		field, value := s.entry(uint32(x))
		b = appendEntry(append(b, byte(x>>56)), field, value)
	}
	t.token, t.dir, t.flat = nil, nil, room.SmallOf(b)
}
