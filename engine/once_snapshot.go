package engine

import (
	"bytes"
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// What ONCE has kept is in a snapshot, if there is any:
//
//	once = last newest ended(12)
//	       [1: calls and sessions follow, as two databases with the next numbers after all others]
const blockOnce = 15

// onceSnapshot is the part of a Snapshot for it.
type onceSnapshot struct {
	once
	kept [2]*keyspace.Snapshot // calls, sessions; nil: there was never one
}

func (o *once) snapshot() (s onceSnapshot) {
	if s.once = *o; o.calls != nil {
		s.kept = [...]*keyspace.Snapshot{o.calls.Snapshot(), o.sessions.Snapshot()}
	}
	return s
}

func (s *onceSnapshot) release() {
	for i, kept := range s.kept {
		if kept != nil {
			kept.Release()
			s.kept[i] = nil
		}
	}
}

func (s *onceSnapshot) write(b *blockWriter) (keys uint64) {
	if s.newest == 0 && s.ended == (sessionID{}) && s.kept[0] == nil {
		return 0
	}
	head := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(s.last)), uint64(s.newest))
	if head = append(head, s.ended[:]...); s.kept[0] == nil {
		b.block(blockOnce, head, nil)
		return 0
	}
	b.block(blockOnce, append(head, 1), nil)
	return b.database(Numbers, s.kept[0]) + b.database(Numbers+1, s.kept[1])
}

// restore reads what ONCE has kept, if b is at its first block.
func (o *once) restore(b *blockReader) (keys uint64) {
	if b.err != nil || b.kind != blockOnce {
		return 0
	}
	d := payload{b: b}
	o.last, o.newest = int64(min(d.uint(), math.MaxInt64)), int64(min(d.uint(), math.MaxInt64))
	copy(o.ended[:], d.take(len(o.ended)))
	hasKept := d.pos < len(b.payload) && d.uint() != 0
	d.done()
	if b.next(); !hasKept {
		return 0
	}
	for i, to := range []**keyspace.Space{&o.calls, &o.sessions} {
		b.expect(blockDatabase)
		_, space, n := b.database(o.config.Seed, func(db uint64) bool { return db == uint64(Numbers+i) })
		*to, keys = space, keys+n
	}
	return keys
}

// What goes with a database to another shard is a kind of item, its key and its value.
const (
	itemCall    = 1
	itemSession = 2
)

func packItem(dst []byte, kind byte, rec record) []byte {
	return appendText(appendText(append(dst, kind), string(rec.Key())), string(rec.Value()))
}

// pack implements belongings. All sessions go with the calls of a database, as a number whose reply is gone may have
// been for it.
func (o *once) pack(number int, yield func(piece []byte)) {
	if o.calls == nil {
		return
	}
	var piece []byte
	add := func(in *keyspace.Space, kind byte, belongs func(rec record) bool) {
		in.EachExpiring(func(at keyspace.Ref) bool {
			if rec := in.At(at); belongs(rec) {
				piece = packItem(piece, kind, rec)
			}
			if len(piece) >= packedMax {
				yield(piece)
				piece = piece[:0]
			}
			return true
		})
	}
	add(o.sessions, itemSession, func(record) bool { return true })
	add(o.calls, itemCall, func(rec record) bool { return callBelongs(rec, number) })
	if len(piece) > 0 {
		yield(piece)
	}
}

// unpack implements belongings.
func (o *once) unpack(_ int, d *payload) {
	kind := d.take(1)[0]
	key, val := d.take(d.count()), d.take(d.count())
	switch {
	case kind == itemCall && len(key) == 20 && len(val) >= onceHeadBytes:
		call := readCall(key, val)
		o.keep(&call)
	case kind == itemSession && len(key) == 12 && len(val) == 8:
		o.lose(sessionID(key), binary.BigEndian.Uint64(val))
	default:
		d.b.fail("an item of ONCE")
	}
}

// drop implements belongings.
func (o *once) drop(number int) {
	if o.calls == nil {
		return
	}
	var keys [][]byte
	o.calls.EachExpiring(func(at keyspace.Ref) bool {
		if rec := o.calls.At(at); callBelongs(rec, number) {
			keys = append(keys, bytes.Clone(rec.Key()))
		}
		return true
	})
	for _, key := range keys {
		o.calls.Delete(key, 0)
	}
}

// callBelongs reports whether a call was for a database or part.
func callBelongs(rec record, number int) bool {
	call := readCall(rec.Key(), rec.Value())
	if number >= PartsFrom {
		return call.db == 0 && PartOf(call.slot) == number
	}
	return call.db == number
}
