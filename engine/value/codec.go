package value

import (
	"encoding/binary"
	"math"
	"sync/atomic"

	"github.com/laurocaetano/foxtail/engine/binread"
	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// This file encodes objects for snapshots. Each encoding begins with a version. Counts and sizes are varints, and
// fixed-width numbers are little endian. List blocks and hash table segments keep their boundaries, because replies
// depend on them: SPOP must pick the same members after a restore. A decoder returns an error for bytes that no
// encoder can have written.

const codecVersion = 1

func appendLength(dst []byte, n int) []byte { return binary.AppendUvarint(dst, uint64(n)) }

func appendSeed(dst []byte, seed *[4]uint64) []byte {
	for _, word := range seed {
		dst = binary.LittleEndian.AppendUint64(dst, word)
	}
	return dst
}

// lastSeed caches the most recently decoded hash seed, so that restored values share one copy of the seed.
var lastSeed atomic.Pointer[[4]uint64]

func (d *decoder) seed() *[4]uint64 { return sharedSeed(d.seedWords()) }

func (d *decoder) seedWords() [4]uint64 {
	return [4]uint64{d.Uint64(), d.Uint64(), d.Uint64(), d.Uint64()}
}

func sharedSeed(seed [4]uint64) *[4]uint64 {
	shared := lastSeed.Load()
	if shared == nil || *shared != seed {
		shared = &[4]uint64{seed[0], seed[1], seed[2], seed[3]}
		lastSeed.Store(shared)
	}
	return shared
}

// EncodePieces implements Piecewise. It writes the list block by block, preserving the block boundaries.
func (l *List) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	dst = append(dst, codecVersion, 0)
	if l.quick {
		dst[len(dst)-1] = 1
	}
	dst = appendLength(dst, len(l.blocks()))
	for _, b := range l.blocks() {
		if b.shared != nil {
			dst = flusher(flush).parts(dst, packParts{}.withShared(b.shared))
		} else {
			dst = flusher(flush).bytes(dst, b.buf[b.head:])
		}
	}
	return dst
}

// decodeList decodes a list from a snapshot: a version, the quicklist flag, a block count, and each block as
// length-prefixed listpack elements. The argument of d.Count is the minimum size of one counted item.
func decodeList(d *decoder) (keyspace.Object, error) {
	d.version()
	// -2 is the default list-max-listpack-size. Workspace.List sets the configured limits before any write.
	l := newList(listLimitsOf(-2))
	l.quick = d.Byte() != 0
	for range d.Count(2) {
		d.Advance()
		size := d.Count(1)
		block := l.newBlock(size)
		block.buf = block.buf[:block.head+size]
		d.ReadInto(block.buf[block.head:])
		n, ok := elementsCheck(block.buf[block.head:])
		if !ok || n == 0 || d.Failed {
			return nil, errMalformed
		}
		block.n = n
		l.spine = append(l.spine, block)
		l.count += n
		l.bytes += size
	}
	return l, nil
}

// EncodePieces implements Piecewise. It writes the hash seed, and then the depth and entries of each segment.
func (t *fieldTable) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	out := flusher(flush)
	dst = appendSeed(append(dst, codecVersion), t.seed)
	if t.isFlat() {
		return out.ifFull(t.encodeFlat(dst))
	}
	t.segments(func(s *segment) bool {
		dst = appendLength(append(dst, s.depth), len(s.index))
		for _, x := range s.index {
			field, value := s.entry(uint32(x))
			dst = out.bytes(out.bytes(dst, field), value)
		}
		return true
	})
	return dst
}

// encodeFlat appends the entries of a flat table as one segment of depth 0.
func (t *fieldTable) encodeFlat(dst []byte) []byte {
	dst = appendLength(append(dst, 0), t.count)
	t.each(func(field, value []byte) bool {
		dst = append(appendLength(dst, len(field)), field...)
		dst = append(appendLength(dst, len(value)), value...)
		return true
	})
	return dst
}

// decodeTable decodes a fieldTable from a snapshot: a version, the hash seed, and segments until all 32-bit hashes are
// covered. Each segment has a depth, an entry count and the entries.
func decodeTable(d *decoder) (keyspace.Object, error) {
	d.version()
	t := &fieldTable{token: new(cowToken), seed: d.seed()}
	var segments []*segment
	var data []byte // segments are built here, so that each is allocated once and has no spare capacity
	end := uint64(1) << 32
	for from := uint64(0); from < end; {
		s := &segment{token: t.token, depth: d.Byte(), data: data[:0]}
		if s.depth > depthMax {
			d.Fail()
		}
		// The hashes of a segment share their first depth bits, so they form an aligned range of this width.
		width := end >> s.depth
		if n := d.Count(2); d.Failed || from%width != 0 || !d.entries(t, s, n, from, from+width-1) {
			return nil, errMalformed
		}
		data, s.data = s.data, append([]byte(nil), s.data...)
		segments = append(segments, s)
		from += width
	}
	t.fillFrom(segments)
	return t, nil
}

// entries decodes n entries into segment s of table t. It returns false unless the entries are sorted by hash and
// field, and all hashes lie in [from, to].
func (d *decoder) entries(t *fieldTable, s *segment, n int, from, to uint64) bool {
	var last []byte
	lastHash := uint32(0)
	s.index = make([]uint64, 0, min(n, 2*segmentMax))
	for i := range n {
		offset := d.entry(s)
		if d.Failed {
			return false
		}
		field, value := s.entry(offset)
		hash := hashField(t.seed, field)
		inOrder := i == 0 || follows(hash, field, lastHash, last)
		if !inOrder || uint64(hash) < from || uint64(hash) > to {
			return false
		}
		s.index = append(s.index, uint64(hash)<<32|uint64(offset))
		last, lastHash = field, hash
		t.count++
		t.bytes += len(field) + len(value)
	}
	return true
}

// follows reports whether a field comes after the field last in the order of a table.
func follows(hash uint32, field []byte, lastHash uint32, last []byte) bool {
	return hash > lastHash || hash == lastHash && string(field) > string(last)
}

// entry decodes one field and its value into segment s, and returns the entry's offset. A long entry is read directly
// into its final buffer.
func (d *decoder) entry(s *segment) (offset uint32) {
	d.Advance()
	n := d.Count(1)
	if n > entryInlineMax {
		field := d.Own(n)
		return s.putBig(field, d.OwnBytes())
	}
	field := d.Take(uint64(n))
	if n = d.Count(1); len(field)+n <= binread.AheadBytes/2 {
		return s.put(field, d.Take(uint64(n)))
	}
	return s.putBig(append([]byte{}, field...), d.Own(n))
}

// fillFrom builds the table's directory from segments that are in hash order and cover all hashes.
func (t *fieldTable) fillFrom(segments []*segment) {
	t.depth, t.deepest = 0, 0
	for _, s := range segments {
		if s.depth > t.depth {
			t.depth, t.deepest = s.depth, 0
		}
		if s.depth == t.depth {
			t.deepest++
		}
	}

	t.dir = make([]*segment, 0, 1<<t.depth)
	// A segment with a shorter hash prefix than the directory's fills all slots that begin with that prefix.
	for _, s := range segments {
		for range 1 << (t.depth - s.depth) {
			t.dir = append(t.dir, s)
		}
	}
	if t.fitsFlat() {
		t.fold()
	}
}

// EncodePieces implements Piecewise. It writes the hash seed, and then the scores and members in sorted order.
func (z *bigZset) EncodePieces(dst []byte, flush func([]byte) []byte) []byte {
	dst = appendLength(appendSeed(append(dst, codecVersion), z.seed), z.len())
	z.order.ascend(0, func(x Scored) bool {
		dst = binary.LittleEndian.AppendUint64(dst, math.Float64bits(x.Score))
		dst = flusher(flush).bytes(dst, stringBytes(x.Member))
		return true
	})
	return dst
}

// decodeZset decodes a large sorted set from a snapshot. The entries must be distinct and in ascending order. Each
// entry takes at least 9 bytes: an 8-byte score and a length-prefixed member.
func decodeZset(d *decoder) (keyspace.Object, error) {
	d.version()
	z := newBigZset(d.seed())

	var last Scored
	var score [8]byte
	for i := range d.Count(9) {
		d.Advance()
		d.ReadInto(score[:])
		x := Scored{scoreOf(score[:]), d.Text()}
		spot := z.find(x.Bytes())
		if d.Failed || math.IsNaN(x.Score) {
			return nil, errMalformed
		}
		isInOrder := i == 0 || last.before(x)
		if !isInOrder || spot.Found {
			return nil, errMalformed
		}

		z.insert(spot, x)
		last = x
	}
	return z, nil
}
