package core

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/blocking"
)

// These constants define the snapshot format of the copies of popped elements. The section is omitted if no pop has
// ever made a copy:
//
//	popped = version last count
//	copies = (db pop part dueMs source length data){...}
//
// The record "popped" is one block. The copies follow in further blocks, ordered by database, pop and part.
const (
	poppedVersion = 1

	blockPopped       = 23
	blockPoppedCopies = 24
)

func (s *poppedState) write(b *blockWriter) {
	if s.last == 0 {
		return
	}
	dst := binary.AppendUvarint([]byte{poppedVersion}, s.last)
	b.block(blockPopped, binary.AppendUvarint(dst, uint64(s.count)), nil)
	dst = dst[:0]
	for db := range s.ofDB {
		for c := range s.ofDB[db].All {
			for _, n := range [...]uint64{uint64(db), c.Pop, uint64(c.Part), uint64(c.DueMs), uint64(c.Source)} {
				dst = binary.AppendUvarint(dst, n)
			}
			dst = binary.AppendUvarint(dst, uint64(len(c.Data)))
			if len(dst)+len(c.Data) < blockBytesAim {
				dst = append(dst, c.Data...)
				continue
			}
			b.block(blockPoppedCopies, dst, c.Data)
			dst = dst[:0]
		}
	}
	if len(dst) > 0 {
		b.block(blockPoppedCopies, dst, nil)
	}
}

// restore reads the copies from a snapshot. It does nothing unless the current block starts that section.
func (p *poppedCopies) restore(b *blockReader) {
	if b.err != nil || b.kind != blockPopped {
		return
	}
	d := b.decoder()
	if version := d.take(1)[0]; b.err == nil && version != poppedVersion {
		b.fail("its version is %d, this program reads %d", version, poppedVersion)
	}
	p.last = d.uint()
	count := d.uint()
	d.done()
	for b.next(); b.err == nil && b.kind == blockPoppedCopies; b.next() {
		for d = b.decoder(); d.more(); {
			p.restoreCopy(&d)
		}
	}
	if b.err == nil && uint64(p.count) != count {
		b.fail("it has %d copies of popped elements, not %d", p.count, count)
	}
}

func (p *poppedCopies) restoreCopy(d *payload) {
	db, pop, part, dueMs, source := d.uint(), d.uint(), d.uint(), d.uint(), d.uint()
	c := blocking.Copy{Pop: pop, Part: uint32(part), DueMs: int64(dueMs), Source: blocking.Source(source)}
	c.Data = append([]byte(nil), d.take(d.count())...)
	isValid := db < uint64(p.data.selectable) && pop != 0 && pop <= p.last && part <= math.MaxUint32 &&
		dueMs < math.MaxInt64/2 && source <= uint64(blocking.SortedSet) && c.Each(func([]byte, float64) {})
	if isValid && p.count > 0 {
		before, exists := p.ofDB[db].LastUpTo(math.MaxUint64)
		isValid = !exists || before.DueMs <= c.DueMs && (before.Pop < pop || before.Pop == pop && before.Part < c.Part)
	}
	switch {
	case d.b.err != nil:
	case !isValid:
		d.b.fail("part %d of the copy of pop %d in database %d is malformed or out of order", part, pop, db)
	default:
		p.add(int(db), c)
	}
}
