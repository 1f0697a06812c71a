package vectors

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/bits"
	"slices"
)

const editsVersion = 1

// ErrStale is returned by Apply if the edits were computed for a different version of the index's graph.
var ErrStale = errors.New("edits are for another state of the index")

var editsTable = crc32.MakeTable(crc32.Castagnoli)

// edits is a batch of graph changes computed by Work. Applying the batch requires no distance computations.
//
// As bytes: version, after, isReset, compaction, the four lists of slots, the changes, and a checksum of all that.
type edits struct {
	after      uint64 // the stamp of the index before
	isReset    bool   // drop all links; the other fields are empty
	compaction compaction
	starts     []uint32

	linked, doomed, freed []uint32 // each in rising order

	changes []byte // encoded list changes: layer, slot, links kept, links added, and the added links
}

const changeHead = 7

func (e *edits) addChange(layer int, slot uint32, keep int, added []uint32) {
	e.changes = binary.LittleEndian.AppendUint32(append(e.changes, byte(layer)), slot)
	e.changes = appendCounted(append(e.changes, byte(keep), byte(len(added))), added)
}

// nextChange decodes one adjacency list change from r. The returned slice reuses the buffer links.
func nextChange(r *indexReader, links []uint32) (layer int, slot uint32, keep int, added []uint32) {
	head := r.take(changeHead)
	if head == nil {
		return 0, 0, 0, nil
	}
	return int(head[0]), binary.LittleEndian.Uint32(head[1:]), int(head[5]), r.counted(links[:0], int(head[6]))
}

func (e *edits) encode() []byte {
	b := make([]byte, 0, 64+len(e.changes)+4*(len(e.starts)+len(e.linked)+len(e.doomed)+len(e.freed)))
	b = binary.LittleEndian.AppendUint64(append(b, editsVersion), e.after)
	b = appendCompaction(appendFlag(b, e.isReset), e.compaction)
	for _, slots := range [...][]uint32{e.starts, e.linked, e.doomed, e.freed} {
		b = appendSlots(b, slots)
	}
	b = append(b, e.changes...)
	return binary.LittleEndian.AppendUint32(b, crc32.Checksum(b, editsTable))
}

// decodeEdits parses the result of edits.encode: a version byte, the fields, and a 4-byte CRC of all preceding bytes.
func decodeEdits(b []byte) (*edits, error) {
	end := len(b) - 4
	if end < 1 || binary.LittleEndian.Uint32(b[end:]) != crc32.Checksum(b[:end], editsTable) {
		return nil, errors.New("edits have a wrong checksum")
	}
	if b[0] != editsVersion {
		return nil, fmt.Errorf("edits have the unknown version %d", b[0])
	}

	r := readerOf(b[1:end])
	e := &edits{after: r.uint64(), isReset: r.flag(), compaction: r.compaction()}
	e.starts, e.linked, e.doomed, e.freed = r.slots(), r.slots(), r.slots(), r.slots()
	e.changes = r.Rest
	if r.Failed {
		return nil, errors.New("edits are damaged")
	}
	return e, nil
}

// Apply makes the changes that Work has chosen on a clone of x. Add and Remove may have run since the clone was made.
// If other edits came between, the error is ErrStale. With any error nothing has changed.
func (x *Index) Apply(encoded []byte) error {
	e, err := decodeEdits(encoded)
	if err != nil {
		return err
	}

	if e.after != x.stamp || !x.isLinking {
		return ErrStale
	}
	if err := x.checkSlots(e); err != nil {
		return err
	}
	if err := x.checkChanges(e); err != nil {
		return err
	}

	for _, slot := range e.linked {
		x.markLinked(slot)
	}

	var links [maxWidth]uint32
	for r := readerOf(e.changes); len(r.Rest) > 0; {
		layer, slot, keep, added := nextChange(&r, links[:])
		x.layers[layer].set(slot, keep, added)
	}

	for _, slot := range e.doomed {
		x.doomed.add(slot)
	}
	x.starts, x.compaction = e.starts, e.compaction
	x.finish(e, encoded)
	return nil
}

// finish performs the last steps of a batch of edits, for both Apply and Work: it resets the graph if requested, frees
// slots, and advances the stamp that identifies the graph's version.
func (x *Index) finish(e *edits, encoded []byte) {
	if e.isReset {
		x.dropLinks()
	}
	for _, slot := range e.freed {
		x.free(slot)
	}
	if x.doomed.count == 0 {
		x.compaction = compaction{}
	}
	// A small index without links or removed vectors needs no graph, and takes no edits until it grows again.
	if x.linked.count == 0 && x.used.count == x.Len() && x.Len() < x.options.LinkFrom {
		x.isLinking = false
	}

	// The stamp hashes the content of the edits. With a plain counter, a batch could be accepted on top of a different
	// batch from a former leader.
	sum := binary.LittleEndian.Uint32(encoded[len(encoded)-4:])
	x.stamp = (bits.RotateLeft64(x.stamp, 29) + uint64(sum) + 1) * 0x9e3779b97f4a7c15
	x.edits++
}

// checkSlots checks that each slot that e names is in a state that allows the change. Index describes the states.
func (x *Index) checkSlots(e *edits) error {
	if e.isReset && len(e.starts)+len(e.linked)+len(e.doomed)+len(e.freed)+len(e.changes) > 0 {
		return errors.New("edits drop all links and do more")
	}
	areInOrder := isRising(e.linked) && isRising(e.doomed) && isRising(e.freed)
	if !areInOrder || len(e.starts) > maxStarts {
		return errors.New("edits have slots out of order, or too many starts")
	}

	for _, slot := range e.linked {
		if !x.used.has(slot) || x.linked.has(slot) || isAmong(e.freed, slot) {
			return fmt.Errorf("edits link slot %d, which does not wait", slot)
		}
	}

	for _, slot := range e.doomed {
		if x.live.has(slot) || !x.linked.has(slot) || x.doomed.has(slot) {
			return fmt.Errorf("edits tidy slot %d, which needs no tidying", slot)
		}
	}

	for _, slot := range e.freed {
		// A removed vector can be freed if it was never linked, or if compaction has doomed it.
		if x.live.has(slot) || !x.used.has(slot) || x.linked.has(slot) != x.doomed.has(slot) {
			return fmt.Errorf("edits free slot %d, which is not ready for that", slot)
		}
	}

	for _, slot := range e.starts {
		if !x.isOrGetsLinked(slot, e) || isAmong(e.freed, slot) {
			return fmt.Errorf("edits start searches at slot %d, which has no links", slot)
		}
	}
	return nil
}

// checkChanges validates the adjacency list changes in e. It does not check for remaining links to freed slots,
// because that would require a pass over all lists. Such links are harmless, because searches return only live
// vectors.
func (x *Index) checkChanges(e *edits) error {
	var links [maxWidth]uint32
	for r := readerOf(e.changes); len(r.Rest) > 0; {
		layer, slot, keep, added := nextChange(&r, links[:])
		isOnLayer := !r.Failed && layer < layers && isOn(layer, slot)
		if !isOnLayer || !x.isOrGetsLinked(slot, e) {
			return fmt.Errorf("edits change a list of slot %d that does not exist", slot)
		}
		if keep+len(added) > x.layers[layer].most() || !x.used.hasAll(added) {
			return fmt.Errorf("edits give slot %d links that do not fit", slot)
		}
	}
	return nil
}

// isOrGetsLinked reports whether a slot is linked already, or is among the slots that e links.
func (x *Index) isOrGetsLinked(slot uint32, e *edits) bool {
	return x.linked.has(slot) || isAmong(e.linked, slot)
}

func isRising(slots []uint32) bool {
	for i := 1; i < len(slots); i++ {
		if slots[i-1] >= slots[i] {
			return false
		}
	}
	return true
}

func isAmong(rising []uint32, slot uint32) bool {
	_, found := slices.BinarySearch(rising, slot)
	return found
}
