package vectors

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/binread"
)

const indexVersion = 1

var errIndexDamaged = errors.New("the index of vectors is damaged")

// Encode appends the serialized index to b. If flush is not nil, Encode calls it whenever the buffer reaches 64 KB,
// and continues with the buffer that flush returns.
//
// The version, the options and the numbers of the index come first. Then, for each 64 slots: a word of each of the four
// sets, and for each used slot its vector and, if it is linked, its lists.
func (x *Index) Encode(b []byte, flush func([]byte) []byte) []byte {
	o := x.options
	b = append(b, indexVersion, byte(o.Form), byte(o.Metric))
	b = appendCounted(b, []uint32{uint32(o.Dim), uint32(o.M), uint32(x.effort), x.slots})
	for _, n := range [...]uint64{uint64(o.LinkFrom), x.edits, x.stamp} {
		b = binary.LittleEndian.AppendUint64(b, n)
	}
	b = appendSlots(appendCompaction(appendFlag(b, x.isLinking), x.compaction), x.starts)

	for first := uint32(0); first < x.slots; first += 64 {
		for _, set := range x.sets() {
			b = binary.LittleEndian.AppendUint64(b, set.word(first))
		}

		for slot := range slotsIn(first, first+64, x.used.word) {
			b = x.store.AppendEncoded(b, slot)
			if x.linked.has(slot) {
				for layer := range layersOf(slot) {
					list := x.layers[layer].of(slot)
					b = appendCounted(append(b, byte(len(list))), list)
				}
			}
			if flush != nil && len(b) >= 64<<10 {
				b = flush(b)
			}
		}
	}
	return b
}

func (x *Index) sets() [4]*slotSet { return [...]*slotSet{&x.used, &x.live, &x.linked, &x.doomed} }

// ReadIndex decodes and validates an index from a streaming reader, so the input need not be in memory all at once. It
// calls the reader's Advance method.
func ReadIndex(from *binread.Reader) (*Index, error) {
	r := indexReader{Reader: *from}
	x, err := r.index()
	*from = r.Reader
	return x, err
}

// index decodes and validates the output of Index.Encode.
func (r *indexReader) index() (x *Index, err error) {
	if version := r.byte(); version != indexVersion && !r.Failed {
		return nil, fmt.Errorf("the index of vectors has the unknown version %d", version)
	}

	var o IndexOptions
	o.Form, o.Metric, o.Dim, o.M = Form(r.byte()), Metric(r.byte()), int(r.uint32()), int(r.uint32())
	effort, slots := r.uint32(), r.uint32()
	o.LinkFrom = int(min(r.uint64(), math.MaxInt))
	hasUnsetOption := o.M == 0 || o.LinkFrom == 0 || effort == 0
	isTooLarge := effort >= maxSlots || slots > maxSlots
	if o.Check() != nil || hasUnsetOption || isTooLarge {
		return nil, errIndexDamaged
	}

	x = NewIndex(o)
	x.effort = int(effort)
	x.slots = slots
	x.edits = r.uint64()
	x.stamp = r.uint64()
	x.isLinking = r.flag()
	x.compaction = r.compaction()
	x.starts = r.slots()

	var reached uint32 // an exclusive upper bound on the targets of all links
	for first := uint32(0); first < slots && !r.Failed; first += 64 {
		reached = max(reached, x.decodeSlots(r, first))
	}
	if r.Failed || reached > slots || x.checkSets() != nil {
		return nil, errIndexDamaged
	}

	// Apply cannot rule out links to free slots, so the store must reserve those slots for searches to read. The size
	// check keeps a small input from causing a large allocation.
	if x.used.firstAbsent(0) < reached && x.checkLinks() != nil {
		if int64(reached)*int64(x.store.ScanCost(1)) > 64*int64(r.taken)+1<<20 {
			return nil, errIndexDamaged
		}
		x.store.Reserve(int(reached))
	}
	return x, nil
}

// decodeSlots decodes the 64 slots that start at first, and returns an exclusive upper bound on the targets of their
// links.
func (x *Index) decodeSlots(r *indexReader, first uint32) (reached uint32) {
	for _, set := range x.sets() {
		set.setWord(first, r.uint64())
	}

	var links [maxWidth]uint32
	for slot := range slotsIn(first, first+64, x.used.word) {
		if slot >= x.slots || x.store.SetEncoded(slot, r.take(x.store.EncodedBytes())) != nil {
			r.Failed = true
			return 0
		}

		if !x.linked.has(slot) {
			continue
		}
		if !x.live.has(slot) {
			x.removed++
		}

		for layer := range layersOf(slot) {
			list := r.counted(links[:0], int(r.byte()))
			if len(list) > x.layers[layer].most() {
				r.Failed = true
				return 0
			}
			x.layers[layer].set(slot, 0, list)
			if len(list) > 0 {
				reached = max(reached, min(slices.Max(list), maxSlots)+1)
			}
		}
	}
	return reached
}

// Check returns an error if x is in a state that Add, Remove and the edits of Work never lead to. It reads all lists.
func (x *Index) Check() error { return errors.Join(x.checkSets(), x.checkLinks()) }

// checkSets checks that the slot sets agree with each other and with the counters. Live and linked slots must be used,
// and doomed slots must be removed ones.
func (x *Index) checkSets() error {
	for first := uint32(0); first < x.slots; first += 64 {
		if (x.live.word(first)|x.linked.word(first))&^x.used.word(first) != 0 ||
			x.doomed.word(first)&^x.removedWord(first) != 0 {
			return fmt.Errorf("a slot from %d on is in two states", first)
		}
	}

	removed := 0
	for range slotsIn(0, x.slots, x.removedWord) {
		removed++
	}

	needsEdits := x.linked.count > 0 || x.used.count != x.Len() || x.Len() >= x.options.LinkFrom
	switch {
	case removed != x.removed || x.store.Len() != x.used.count:
		return errors.New("the counts of vectors are wrong")
	case !x.isLinking && needsEdits:
		return errors.New("an index that takes no edits needs some")
	case len(x.starts) > maxStarts || !x.linked.hasAll(x.starts):
		return errors.New("searches start at a vector without links")
	}
	return nil
}

func (x *Index) checkLinks() error {
	for slot := range slotsIn(0, x.slots, x.linked.word) {
		for layer := range layersOf(slot) {
			if !x.linked.hasAll(x.layers[layer].of(slot)) {
				return fmt.Errorf("a link of slot %d leads to one that waits or is free", slot)
			}
		}
	}
	return nil
}

func appendFlag(b []byte, flag bool) []byte {
	if flag {
		return append(b, 1)
	}
	return append(b, 0)
}

func appendCompaction(b []byte, t compaction) []byte {
	return binary.LittleEndian.AppendUint32(append(b, byte(t.stage)), t.next)
}

// appendSlots appends len(slots) and then each slot, as little-endian uint32 values.
func appendSlots(b []byte, slots []uint32) []byte {
	return appendCounted(binary.LittleEndian.AppendUint32(b, uint32(len(slots))), slots)
}

// appendCounted appends numbers whose count the reader knows.
func appendCounted(b []byte, numbers []uint32) []byte {
	for _, n := range numbers {
		b = binary.LittleEndian.AppendUint32(b, n)
	}
	return b
}

// indexReader decodes snapshots and edits. Reading past the end of the input returns zeros and sets Failed.
type indexReader struct {
	binread.Reader
	taken int // bytes so far
}

func readerOf(b []byte) indexReader { return indexReader{Reader: binread.Reader{Rest: b}} }

// take returns n bytes, which are valid until the next call.
func (r *indexReader) take(n int) []byte {
	r.taken += n
	r.Advance()
	return r.Take(uint64(n))
}

func (r *indexReader) number(bytes int) uint64 {
	var b [8]byte
	copy(b[:], r.take(bytes))
	return binary.LittleEndian.Uint64(b[:])
}

func (r *indexReader) byte() byte     { return byte(r.number(1)) }
func (r *indexReader) uint32() uint32 { return uint32(r.number(4)) }
func (r *indexReader) uint64() uint64 { return r.number(8) }

func (r *indexReader) flag() bool {
	b := r.byte()
	r.Failed = r.Failed || b > 1
	return b == 1
}

func (r *indexReader) compaction() compaction {
	t := compaction{compactionStage(r.byte()), r.uint32()}
	r.Failed = r.Failed || t.stage > freeing
	return t
}

func (r *indexReader) slots() []uint32 { return r.counted(nil, int(min(r.uint32(), math.MaxInt32/4))) }

// counted appends the next n numbers to numbers.
func (r *indexReader) counted(numbers []uint32, n int) []uint32 {
	b := r.take(4 * n)
	numbers = slices.Grow(numbers, len(b)/4)
	for ; len(b) >= 4; b = b[4:] {
		numbers = append(numbers, binary.LittleEndian.Uint32(b))
	}
	return numbers
}
