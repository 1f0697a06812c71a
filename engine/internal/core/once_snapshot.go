package core

import (
	"encoding/binary"
	"math"

	"github.com/laurocaetano/foxtail/engine/internal/oncelog"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// blockOnce is the snapshot block for the state of ONCE. It is omitted if there is no such state. Its layout is:
//
//	once = last newest ended(12)
//	       [1: calls and sessions follow, as two databases with the next numbers after all others]
const blockOnce = 15

// onceSnapshot is the part of a Snapshot that holds the stored replies and sessions of ONCE.
type onceSnapshot struct {
	once
	frozenCalls    *oncelog.Snapshot // nil if no call was ever stored
	frozenSessions *keyspace.Snapshot
}

func (o *once) snapshot() (s onceSnapshot) {
	o.storeLatest()
	s.once = *o
	if o.calls != nil {
		s.frozenCalls = o.calls.Snapshot()
		s.frozenSessions = o.sessions.Snapshot()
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
	head = append(head, s.ended[:]...)
	if s.frozenCalls == nil {
		b.block(blockOnce, head, nil)
		return 0
	}
	b.block(blockOnce, append(head, 1), nil)
	return writeCalls(b, s.frozenCalls) + b.database(Numbers+1, s.frozenSessions)
}

// writeCalls writes the stored ONCE calls in the format of a database of strings. Each key's expiry field holds the
// call's sequence number.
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

// restoreCalls rebuilds the stored ONCE calls from the pseudo-database that writeCalls wrote to a snapshot.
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

// restore loads the state of ONCE from a snapshot if the current block is blockOnce, and returns the number of records
// read.
func (o *once) restore(b *blockReader) (keys uint64) {
	if b.err != nil || b.kind != blockOnce {
		return 0
	}
	d := b.decoder()
	o.last, o.newest = int64(min(d.uint(), math.MaxInt64)), int64(min(d.uint(), math.MaxInt64))
	copy(o.ended[:], d.take(len(o.ended)))
	hasKept := d.left() > 0 && d.uint() != 0
	d.done()
	b.next()
	if !hasKept {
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

// These tags identify the ONCE records that move with a database to another shard. Each tag is followed by a key and a
// value.
const (
	itemCall    = 1
	itemSession = 2
)

// pack implements dbMetadata by encoding the stored ONCE calls of a database or part. It includes all session records,
// because any dropped reply may have belonged to that database.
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

// unpack implements dbMetadata by storing one ONCE call or session record that arrives from another shard.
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

// drop implements dbMetadata by deleting the stored ONCE calls of a database or part.
func (o *once) drop(number int) {
	if o.calls != nil {
		o.calls.DeleteFunc(func(rec oncelog.Record) bool { return callBelongs(rec, number) })
	}
}

// callBelongs reports whether a stored ONCE call belongs to the database, or part of database 0, with the given
// number.
func callBelongs(rec oncelog.Record, number int) bool {
	call := readCall(rec.Key(), rec.Value())
	if number >= PartsFrom {
		return call.db == 0 && PartOf(call.slot) == number
	}
	return call.db == number
}
