package value

import (
	"encoding/binary"
	"runtime"

	"github.com/laurocaetano/foxtail/engine/internal/room"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// fieldTable maps fields to values. It is the encoding of hashes and sets that exceed the listpack limits.
//
// It is an extendible hash table. The leading bits of a field's keyed hash select a slot of the directory, which
// points to a segment. Neighbouring slots may share a segment. A full segment splits in two, and two sparse siblings
// merge. A segment packs its entries into one slice and indexes them in hash order, so the garbage collector sees one
// pointer for dozens of entries.
//
// Iteration is in the order of (hash, field). Random picks also depend on the segment boundaries, which are equal on
// all replicas: the same log produces the same segments, and snapshots preserve them. A scan cursor is a hash, and a
// field's hash never changes, so a scan returns each field that remains in the table exactly once.
type fieldTable struct {
	token   *cowToken
	seed    *[4]uint64
	dir     []*segment // directory with 1<<depth slots; nil if the entries are in flat
	flat    room.Small // all entries of a very small table, in one buffer (fieldtable_flat.go)
	depth   uint8      // number of hash bits that index dir, which is the greatest segment depth
	staged  bool       // the entries are still in the Workspace's buffer (fieldtable_build.go)
	deepest int32      // number of segments whose depth equals the table's depth
	count   int
	bytes   int // total length of the fields and values
}

// segment is a bucket of a fieldTable. It holds the entries whose hashes share a prefix; depth is the length of this
// prefix in bits.
type segment struct {
	token   *cowToken
	depth   uint8
	trailer uint8 // bytes reserved after each entry for its deadline (fieldtable_deadlines.go)
	// index has hash<<32 | offset into data for each entry, ordered by hash and field.
	index []uint64
	// data has the entries: length of field + 1 (varint), field, length of
	// value (varint), value. A zero first byte says that the entry is big[n],
	// n being the four bytes that follow.
	data []byte
	dead int        // bytes of data that no entry uses
	big  []bigEntry // long entries
}

// bigEntry holds a long field and value outside a segment's buffer. The bytes are never modified, so the value may
// alias a Raft log entry. A nil field marks an unused slot.
type bigEntry struct{ field, value []byte }

const (
	segmentMax      = 64  // a segment with more entries is split, if the directory may grow
	segmentJoin     = 32  // sibling segments merge when together they have fewer entries
	depthMax        = 26  // maximum number of hash bits that index the directory
	entryInlineMax  = 512 // longer entries are stored in segment.big instead of segment.data
	segmentDeadFree = 128 // up to this many unused bytes never cause a segment to be compacted
)

func newFieldTable(seed *[4]uint64) *fieldTable {
	return &fieldTable{seed: seed, deepest: 1}
}

// Clone returns a copy that shares all segments until either side changes them.
func (t *fieldTable) Clone() keyspace.Object { return t.clone() }

func (t *fieldTable) clone() *fieldTable {
	c := *t
	if t.isFlat() {
		c.flat = room.SmallOf(room.Copy(t.flat.Bytes(), 0))
		return &c
	}
	c.dir = append([]*segment(nil), t.dir...)
	c.token, t.token = new(cowToken), new(cowToken)
	return &c
}

func (t *fieldTable) len() int { return t.count }

// Bytes estimates the memory by the lengths of fields and values alone, so that
// it is the same on every node.
func (t *fieldTable) Bytes() int { return t.bytes + 16*t.count + 128 }

// Footprint estimates the heap memory from the state that all replicas share. It assumes the average spare capacity.
func (t *fieldTable) Footprint() int {
	if t.fitsFlat() {
		return 80 + room.Allocated(t.bytes+3*t.count)
	}
	if t.bytes > entryInlineMax*t.count {
		return 200 + t.count*(80+room.Allocated(t.bytes/t.count))
	}
	return 200 + t.bytes + t.bytes/7 + 15*t.count
}

func (t *fieldTable) place(hash uint32) int {
	return int(uint64(hash) >> (32 - t.depth))
}

// get returns the value of a field. It is valid until the table changes.
func (t *fieldTable) get(field []byte) (value []byte, ok bool) {
	if t.isFlat() {
		value, _, end := flatFind(t.flat.Bytes(), field)
		return value, end > 0
	}
	hash := hashField(t.seed, field)
	_, value, ok = t.dir[t.place(hash)].find(hash, field)
	return value, ok
}

// set stores a value and reports whether the field is new. REQUIRES: field and value are not parts of t.
func (t *fieldTable) set(field, value []byte) bool {
	if t.staged {
		// A staged table still has its entries in the Workspace's buffer, and needs its own copy first.
		t.settle()
	}
	if t.isFlat() {
		if isNew, ok := t.flatSet(field, value); ok {
			return isNew
		}
	}

	hash := hashField(t.seed, field)
	s := t.mutable(t.place(hash))
	i, old, found := s.find(hash, field)
	if found {
		t.bytes += len(value) - len(old)
		// A first byte of zero marks a bigEntry, whose bytes must not be overwritten.
		if len(old) == len(value) && s.data[uint32(s.index[i])] != 0 {
			copy(old, value)
			return false
		}

		// An index item is hash<<32 | offset. The entry is written anew, and keeps its trailer, which holds the
		// deadline.
		from := uint32(s.index[i])
		s.forget(from)
		to := s.put(field, value)
		s.index[i] = uint64(hash)<<32 | uint64(to)
		if s.trailer > 0 {
			copy(s.trailerAt(to), s.trailerAt(from))
		}
		s.tidy()
		return false
	}

	t.insert(s, i, hash, s.put(field, value), len(field)+len(value))
	return true
}

// insert adds an entry, already written at the given offset of s.data, to the segment's index at position i, and
// splits the segment if it overflows. size is the total length of the field and value.
func (t *fieldTable) insert(s *segment, i int, hash, offset uint32, size int) {
	t.count++
	t.bytes += size
	if n := len(s.index); n == cap(s.index) && n >= segmentJoin && n <= segmentMax {
		s.index = append(make([]uint64, 0, indexRoom(n+1)), s.index...)
	}
	if s.index = append(s.index, 0); i+1 < len(s.index) {
		copy(s.index[i+1:], s.index[i:])
	}
	s.index[i] = uint64(hash)<<32 | uint64(offset)
	// Many fields whose hashes begin with the same bits would double dir again and
	// again. Clients don't know the seed, so this is rare, but dir must never have
	// more places than there are fields.
	for len(s.index) > segmentMax && s.depth < depthMax && 1<<(s.depth+1) <= t.count {
		t.split(hash)
		s = t.dir[t.place(hash)]
	}
}

// delete removes a field and reports whether it was there.
func (t *fieldTable) delete(field []byte) bool {
	if t.isFlat() {
		return t.flatDelete(field)
	}
	if t.staged {
		t.settle()
	}

	hash := hashField(t.seed, field)
	at := t.place(hash)
	i, value, found := t.dir[at].find(hash, field)
	if !found {
		return false
	}

	t.count--
	t.bytes -= len(field) + len(value)
	s := t.mutable(at)
	s.forget(uint32(s.index[i]))
	s.index = append(s.index[:i], s.index[i+1:]...)
	s.tidy()

	// A merged segment may be small enough to merge again.
	for t.join(hash) {
	}

	// The count is well below the limit, so that the form does not alternate. A flat table has no room for deadlines.
	if t.count <= flatEntriesMax/2 && t.fitsFlat() && t.dir[0].trailer == 0 {
		t.fold()
	}
	return true
}

// put copies an entry into the segment and returns its offset, without updating the index. REQUIRES: field does not
// alias s.data.
func (s *segment) put(field, value []byte) (offset uint32) {
	if len(field)+len(value) <= entryInlineMax {
		offset = uint32(len(s.data))
		s.data = appendEntry(room.Grow(s.data, inlineSize(field, value)+int(s.trailer)), field, value)
		s.endEntry()
		return offset
	}
	both := append(append(make([]byte, 0, len(field)+len(value)), field...), value...)
	return s.putBig(both[:len(field)], both[len(field):])
}

// putBig adds a long entry without copying it. REQUIRES: field is not nil.
func (s *segment) putBig(field, value []byte) (offset uint32) {
	offset = uint32(len(s.data))
	n := 0
	for n < len(s.big) && s.big[n].field != nil {
		n++
	}
	if n == len(s.big) {
		s.big = append(s.big, bigEntry{})
	}
	s.big[n] = bigEntry{field[:len(field):len(field)], value[:len(value):len(value)]}
	s.data = append(s.data, 0)
	s.data = binary.LittleEndian.AppendUint32(s.data, uint32(n))
	s.endEntry()
	return offset
}

// inlineSize returns how many bytes appendEntry adds. REQUIRES: the entry has at most flatBytesMax bytes.
func inlineSize(field, value []byte) int {
	return len(field) + len(value) + 2 + min((len(field)+1)>>7, 1) + min(len(value)>>7, 1)
}

func appendEntry(b, field, value []byte) []byte {
	if len(field) < 0x7F && len(value) == 0 {
		return append(append(append(b, byte(len(field)+1)), field...), 0)
	}
	b = binary.AppendUvarint(b, uint64(len(field))+1)
	b = append(b, field...)
	b = binary.AppendUvarint(b, uint64(len(value)))
	return append(b, value...)
}

// forget marks the bytes of the entry at an offset as unused. For a long entry, it also releases the separate
// allocation.
func (s *segment) forget(offset uint32) {
	if s.data[offset] == 0 {
		s.big[binary.LittleEndian.Uint32(s.data[offset+1:])] = bigEntry{}
	}
	s.dead += s.entrySize(offset)
}

// tidy compacts the segment's data when more than a ninth of it is unused, and shrinks the index when most of its
// capacity is unused.
func (s *segment) tidy() {
	if live := len(s.data) - s.dead; s.dead > segmentDeadFree && 8*s.dead > live {
		s.data = s.pack(make([]byte, 0, live+live/16+32))
		s.dead = 0
	}
	if n := len(s.index); cap(s.index) > 2*n+8 {
		s.index = append(make([]uint64, 0, n+n/4+2), s.index...)
	}
}

// pack appends the segment's live entries to the given buffer and returns it. It updates the index to the new offsets.
func (s *segment) pack(data []byte) []byte {
	for i, x := range s.index {
		offset := uint32(x)
		s.index[i] = x>>32<<32 | uint64(len(data))
		data = append(data, s.data[offset:int(offset)+s.entrySize(offset)]...)
	}
	return data
}

// mutable returns the segment in the given directory slot for writing, after copying it if a clone shares it.
func (t *fieldTable) mutable(at int) *segment {
	s := t.dir[at]
	if s.token == t.token {
		return s
	}
	c := &segment{token: t.token, depth: s.depth, trailer: s.trailer, big: append([]bigEntry(nil), s.big...)}
	c.index = append(make([]uint64, 0, len(s.index)+len(s.index)/4+4), s.index...)
	c.data = append(make([]byte, 0, len(s.data)+len(s.data)/8+32), s.data...)
	c.dead = s.dead
	t.fill(at, c)
	return c
}

// fill points all directory slots that segment s covers to s. The parameter at is the index of any one of these slots.
func (t *fieldTable) fill(at int, s *segment) {
	width := 1 << (t.depth - s.depth)
	first := at &^ (width - 1)
	for i := first; i < first+width; i++ {
		t.dir[i] = s
	}
}

// split replaces the segment that holds a hash by two, which differ in the next bit.
func (t *fieldTable) split(hash uint32) {
	s := t.dir[t.place(hash)]
	if s.depth == t.depth {
		t.double()
	} else if s.depth+1 == t.depth {
		t.deepest++ // one more is counted below
	}

	at := t.place(hash)
	// The sorted index items have the hash in their upper half. bit is the first hash bit after the shared prefix.
	bit := uint64(1) << (63 - s.depth)
	cut := 0
	for cut < len(s.index) && s.index[cut]&bit == 0 {
		cut++
	}

	var low, high *segment
	if t.staged {
		low, high = splitStaged(s, cut)
	} else {
		low, high = t.part(s, s.index[:cut]), t.part(s, s.index[cut:])
	}
	if low.depth == t.depth {
		t.deepest++
	}

	// Each half takes width directory slots of the aligned range that s occupied.
	width := 1 << (t.depth - low.depth)
	first := at &^ (2*width - 1)
	t.fill(first, low)
	t.fill(first+width, high)
}

// double doubles dir, which then uses one more bit of the hash.
func (t *fieldTable) double() {
	dir := make([]*segment, 2*len(t.dir))
	for i, s := range t.dir {
		dir[2*i], dir[2*i+1] = s, s
	}
	t.dir, t.deepest = dir, 1 // split will add two segments of this depth, and counts one
	t.depth++
}

// part builds one half of a split of segment s: a new segment, one hash bit deeper, with copies of the entries listed
// in index.
func (t *fieldTable) part(s *segment, index []uint64) *segment {
	p := &segment{token: t.token, depth: s.depth + 1, trailer: s.trailer}
	p.index = append(make([]uint64, 0, indexRoom(len(index))), index...)
	size := s.sizeOf(index)
	p.data = room.Copy(nil, size+room.Spare(size))
	for i, x := range p.index {
		p.index[i] = x>>32<<32 | uint64(p.take(s, uint32(x)))
	}
	return p
}

// indexRoom is the capacity of an index with n entries. An index grows once between two splits.
func indexRoom(n int) int {
	if n <= segmentMax*3/4 {
		return segmentMax * 3 / 4
	}
	return max(n, segmentMax+1)
}

// take appends a copy of another segment's entry to s and returns its new offset. REQUIRES: if the source segment
// stores deadlines after its entries, s does too.
func (s *segment) take(from *segment, offset uint32) uint32 {
	at := uint32(len(s.data))
	if from.data[offset] == 0 {
		s.big = append(s.big, from.big[binary.LittleEndian.Uint32(from.data[offset+1:])])
		s.data = append(s.data, 0)
		s.data = binary.LittleEndian.AppendUint32(s.data, uint32(len(s.big)-1))
		s.data = append(s.data, from.trailerAt(offset)...)
	} else {
		s.data = append(s.data, from.data[offset:int(offset)+from.entrySize(offset)]...)
	}
	if from.trailer == 0 {
		s.endEntry()
	}
	return at
}

// join merges the segment of a hash with its other half if both are small, and
// reports whether it did.
func (t *fieldTable) join(hash uint32) bool {
	at := t.place(hash)
	s := t.dir[at]
	if s.depth == 0 || len(s.index) >= segmentJoin {
		return false
	}

	// The segment occupies width directory slots, and forms an aligned range of twice that size with its sibling.
	width := 1 << (t.depth - s.depth)
	first := at &^ (2*width - 1)
	low, high := t.dir[first], t.dir[first+width]
	if low.depth != high.depth || len(low.index)+len(high.index) >= segmentJoin {
		return false
	}

	both := &segment{token: t.token, depth: low.depth - 1, index: make([]uint64, 0, segmentJoin)}
	both.trailer = max(low.trailer, high.trailer)
	for _, s := range [2]*segment{low, high} {
		for _, x := range s.index {
			// The item keeps the hash in its upper half, and gets the entry's new offset in its lower half.
			both.index = append(both.index, x>>32<<32|uint64(both.take(s, uint32(x))))
		}
	}

	t.fill(first, both)
	if low.depth == t.depth {
		// t.deepest counts the segments that need all bits of the directory. Without any, the directory can shrink.
		t.deepest -= 2
		if t.deepest == 0 {
			t.halve()
		}
	}
	return true
}

// halve shrinks the directory by half, repeatedly, until some segment uses all of the directory's hash bits.
func (t *fieldTable) halve() {
	for t.deepest == 0 && t.depth > 0 {
		dir := make([]*segment, len(t.dir)/2)
		t.depth--
		for i := range dir {
			dir[i] = t.dir[2*i]
			if dir[i].depth == t.depth {
				t.deepest++
			}
		}
		t.dir = dir
	}
}

// segments calls f for each segment in hash order. A flat table has none.
func (t *fieldTable) segments(f func(*segment) bool) {
	for i := 0; i < len(t.dir); i += 1 << (t.depth - t.dir[i].depth) {
		if !f(t.dir[i]) {
			return
		}
	}
}

// each calls f for each entry in hash order; REQUIRES: f does not change t.
func (t *fieldTable) each(f func(field, value []byte) bool) {
	// A table has either a flat buffer or a directory, so only one of the loops runs.
	for b, pos := t.flat.Bytes(), 0; pos < len(b); {
		field, value, next := flatAt(b, pos)
		pos = next
		if !f(field, value) {
			return
		}
	}

	// The step skips the other directory slots that share the segment.
	for i := 0; i < len(t.dir); i += 1 << (t.depth - t.dir[i].depth) {
		s := t.dir[i]
		for _, x := range s.index {
			if !f(s.entry(uint32(x))) {
				return
			}
		}
	}
}

// scan calls f for at least count entries from the cursor on, if there are that
// many, and returns the next cursor. 0 is the cursor at the start and at the end.
// Entries with the same hash are visited in one call.
func (t *fieldTable) scan(cursor uint64, count int, f func(field, value []byte)) uint64 {
	if t.isFlat() {
		return t.flatScan(t.seed, cursor, count, f)
	}
	// A cursor is the 32-bit hash at which the scan resumes.
	if cursor > 1<<32-1 {
		return 0
	}

	at := t.place(uint32(cursor))
	i := t.dir[at].lower(uint32(cursor))
	last := uint32(0)
	for n := 0; ; i = 0 {
		s := t.dir[at]
		for ; i < len(s.index); i++ {
			hash := uint32(s.index[i] >> 32)
			if n >= count && hash != last {
				return uint64(hash)
			}
			f(s.entry(uint32(s.index[i])))
			last = hash
			n++
		}

		// Skip the remaining directory slots that share this segment.
		width := 1 << (t.depth - s.depth)
		at = at&^(width-1) + width
		if at >= len(t.dir) {
			return 0
		}
	}
}

// Rand is a source of random numbers, such as a *rand.Rand of math/rand/v2.
type Rand interface {
	Uint64N(n uint64) uint64
}

const randomTriesMax, randomAtOnce = 1000, 4

// random returns an entry, each with the same probability. REQUIRES: t is not empty.
//
// It uses rejection sampling: it draws a directory slot and an index below segmentMax until they identify an entry. If
// several slots share a segment, only the first slot counts. It makes four draws at a time and takes the first hit, so
// that their cache misses overlap.
func (t *fieldTable) random(r Rand) (field, value []byte) {
	if t.isFlat() {
		return t.at(t.flatRandom(r))
	}
	var draws [randomAtOnce]uint64
	var segments [randomAtOnce]*segment
	for range randomTriesMax / randomAtOnce {
		for k := range draws {
			draws[k] = r.Uint64N(uint64(len(t.dir)) * segmentMax)
			segments[k] = t.dir[draws[k]/segmentMax]
		}

		// These loads only bring the segments into the CPU cache.
		touched := 0
		for _, s := range segments {
			touched += len(s.index)
		}
		runtime.KeepAlive(touched)

		for k, s := range segments {
			at, i := int(draws[k]/segmentMax), int(draws[k]%segmentMax)
			if i < len(s.index) && at&(1<<(t.depth-s.depth)-1) == 0 {
				return s.entry(uint32(s.index[i]))
			}
		}
	}
	return t.at(int(r.Uint64N(uint64(t.count))))
}

// at returns entry number n in hash order. It goes through all segments before it.
func (t *fieldTable) at(n int) (field, value []byte) {
	for pos := 0; t.isFlat() && n >= 0; n-- {
		field, value, pos = flatAt(t.flat.Bytes(), pos)
	}
	t.segments(func(s *segment) bool {
		if n < len(s.index) {
			field, value = s.entry(uint32(s.index[n]))
			return false
		}
		n -= len(s.index)
		return true
	})
	return field, value
}
