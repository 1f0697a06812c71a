package core

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/oncelog"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// What ONCE has kept is in a snapshot, if there is any:
//
//	once = last newest ended(12)
//	       [1: calls and sessions follow, as two databases with the next numbers after all others]
const blockOnce = 15

// onceSnapshot is the part of a Snapshot for it.
type onceSnapshot struct {
	once
	frozenCalls    *oncelog.Snapshot // nil: there was never one
	frozenSessions *keyspace.Snapshot
}

func (o *once) snapshot() (s onceSnapshot) {
	o.storeLatest()
	if s.once = *o; o.calls != nil {
		s.frozenCalls, s.frozenSessions = o.calls.Snapshot(), o.sessions.Snapshot()
	}
	return s
}

func (s *onceSnapshot) release() {
	if s.frozenCalls != nil {
		s.frozenSessions.Release()
		s.frozenCalls, s.frozenSessions = nil, nil
	}
}

func (s *onceSnapshot) write(b *blockWriter) (keys uint64) {
	if s.newest == 0 && s.ended == (sessionID{}) && s.frozenCalls == nil {
		return 0
	}
	head := binary.AppendUvarint(binary.AppendUvarint(nil, uint64(s.last)), uint64(s.newest))
	if head = append(head, s.ended[:]...); s.frozenCalls == nil {
		b.block(blockOnce, head, nil)
		return 0
	}
	b.block(blockOnce, append(head, 1), nil)
	return writeCalls(b, s.frozenCalls) + b.database(Numbers+1, s.frozenSessions)
}

// writeCalls writes the calls as a database of strings whose deadlines are their orders.
func writeCalls(b *blockWriter, calls *oncelog.Snapshot) (keys uint64) {
	head := binary.AppendUvarint(binary.AppendUvarint(nil, Numbers), uint64(calls.Len()))
	b.block(blockDatabase, append(head, 0, 0), nil) // its table of deletions is empty
	calls.Sorted(func(rec oncelog.Record) bool {
		keys++
		dst := binary.AppendUvarint(append(b.keys, uint8(value.TypeString)<<4, flagDeadline), rec.Version())
		dst = binary.AppendUvarint(dst, uint64(rec.Order()))
		b.endRecord(append(append(dst, oncelog.KeyBytes), rec.Key()...), rec.Value())
		return b.err == nil
	})
	b.flush()
	return keys
}

// restoreCalls takes over the database that writeCalls has written.
func (o *once) restoreCalls(b *blockReader, from *keyspace.Space) {
	o.calls = oncelog.New(o.config.Seed)
	from.EachExpiring(func(at keyspace.Ref) bool {
		rec := from.At(at)
		if len(rec.Key()) == oncelog.KeyBytes && len(rec.Value()) >= onceHeadBytes {
			call := readCall(rec.Key(), rec.Value())
			o.calls.Put(call.session, call.number, rec.Value(), DeadlineOf(rec), rec.Version())
		}
		return true
	})
	if o.calls.Len() != from.Len() {
		b.fail("a call of ONCE is malformed")
	}
}

// restore reads what ONCE has kept, if b is at its first block.
func (o *once) restore(b *blockReader) (keys uint64) {
	if b.err != nil || b.kind != blockOnce {
		return 0
	}
	d := b.decoder()
	o.last, o.newest = int64(min(d.uint(), math.MaxInt64)), int64(min(d.uint(), math.MaxInt64))
	copy(o.ended[:], d.take(len(o.ended)))
	hasKept := d.left() > 0 && d.uint() != 0
	d.done()
	if b.next(); !hasKept {
		return 0
	}
	var calls *keyspace.Space
	for i, to := range []**keyspace.Space{&calls, &o.sessions} {
		b.expect(blockDatabase)
		_, space, n := b.database(o.config.Seed, func(db uint64) bool { return db == uint64(Numbers+i) })
		*to, keys = space, keys+n
	}
	if b.err == nil {
		o.restoreCalls(b, calls)
	}
	return keys
}

// What goes with a database to another shard is a kind of item, its key and its value.
const (
	itemCall    = 1
	itemSession = 2
)

// pack implements dbMetadata. All sessions go with the calls of a database, as a number whose reply is gone may have
// been for it.
func (o *once) pack(number int, yield func(piece []byte)) {
	if o.calls == nil {
		return
	}
	var piece []byte
	add := func(kind byte, key, val []byte) {
		if piece = appendText(appendText(append(piece, kind), string(key)), string(val)); len(piece) >= packedMax {
			yield(piece)
			piece = piece[:0]
		}
	}
	o.storeLatest()
	o.sessions.EachExpiring(func(at keyspace.Ref) bool {
		rec := o.sessions.At(at)
		add(itemSession, rec.Key(), rec.Value())
		return true
	})
	o.calls.Each(func(rec oncelog.Record) {
		if callBelongs(rec, number) {
			add(itemCall, rec.Key(), rec.Value())
		}
	})
	if len(piece) > 0 {
		yield(piece)
	}
}

// unpack implements dbMetadata.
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

// drop implements dbMetadata.
func (o *once) drop(number int) {
	if o.calls != nil {
		o.calls.DeleteFunc(func(rec oncelog.Record) bool { return callBelongs(rec, number) })
	}
}

// callBelongs reports whether a call was for a database or part.
func callBelongs(rec oncelog.Record, number int) bool {
	call := readCall(rec.Key(), rec.Value())
	if number >= PartsFrom {
		return call.db == 0 && PartOf(call.slot) == number
	}
	return call.db == number
}
