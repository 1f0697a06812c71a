package core

import (
	"github.com/laurocaetano/foxtail/engine/value"
)

// A place in a change stream is an ID after which somebody reads on. The entry with this ID may belong to a history
// that is gone: a backup was restored, a node went on without the others, or the power took what was not on a disk.
// Then the reader has seen changes that never were. From level 3 on, it hears of that:
//
//   - P1 Where entries may have been lost, an entry of the log says so (GapBatch). All places of before are none any
//     more. This is also right for readers whose last entry is still there, as they may have read keys that were
//     changed later; and for groups, which may have read more.
//   - P2 No two histories give the same ID, also if a clock was set back: what an ID adds to the one before depends on
//     the seed of its entry in the log. So an ID that the stream does not have is one of another history, even if
//     nobody knows of a loss, as after all disks were put back from copies. The last number of an ID is not 0: that is
//     a time, from which on anybody may read.

// opGap is an operation of level 3: before this entry, others may be missing.
const opGap = 15

// GapBatch returns the data of an entry that says that entries before it may be missing.
func GapBatch() []byte {
	var b BatchWriter
	b.begin(opGap)
	b.sync()
	b.SetLevel(3) // the nodes may not all know a later one yet
	return b.Bytes()
}

const (
	// so the numbers take little room, and two histories that share a millisecond hardly ever share an ID
	changeStepMax = 1 << 23
	changeSeqMax  = 1 << 53 // programs may read them as floating point numbers
)

// nextID returns the ID of a new entry, which is also above one that XSETID has taken back.
func (cs *changeStreams) nextID(s *value.Stream, since value.StreamID) (id value.StreamID, ok bool) {
	last, step := s.Last, uint64(0)
	if last.Before(since) {
		last = since
	}
	if cs.entry.level >= 3 {
		step = 1 + cs.entry.seed%changeStepMax
	}
	id = value.StreamID{Ms: uint64(cs.entry.clockMs), Seq: step}
	switch {
	case last.Before(id):
		return id, true
	case step == 0:
		return last.Next()
	case last.Seq < changeSeqMax:
		return value.StreamID{Ms: last.Ms, Seq: last.Seq + step}, true
	}
	last.Ms++
	return value.StreamID{Ms: last.Ms, Seq: step}, last.Ms != 0
}

// oldestPlace returns the ID after which nothing was removed or lost.
func (r *changeStream) oldestPlace(s *value.Stream) value.StreamID {
	if r.since.Before(s.MaxRemoved) {
		return s.MaxRemoved
	}
	return r.since
}

// isPlace reports whether the stream has all that has changed for somebody who has all up to an ID.
func (cs *changeStreams) isPlace(r *changeStream, s *value.Stream, id value.StreamID) bool {
	oldest := r.oldestPlace(s)
	switch {
	case id.Before(oldest), s.Last.Before(id):
		return false
	case cs.entry.level < 3, id == oldest, id == s.Last, id.Seq == 0:
		return true
	}
	_, found := s.Find(id)
	return found
}

// lastIsPlace reports whether the last ID stays a place when others follow: it does not if XSETID has made it.
func (r *changeStream) lastIsPlace(s *value.Stream) bool {
	return s.Last == s.LastID() || s.Last == r.oldestPlace(s)
}

// applyGap begins all change streams anew, with the entries that they have.
func (cs *changeStreams) applyGap() {
	for db := range cs.data.dbs {
		d := &cs.data.dbs[db]
		for i := 0; i < len(d.changeStreams); i++ {
			r := d.changeStreams[i]
			obj, _ := d.space.Mutate(r.key, cs.entry.index)
			s, ok := obj.(*value.Stream)
			if ok {
				r.since, ok = cs.nextID(s, r.since)
			}
			if !ok {
				cs.end(db, i)
				i--
				continue
			}
			s.Last = r.since
			d.setChangeStream(i, r)
			if cs.feed.on {
				cs.feed.send(db, "XSETID", r.key, s.Last.Append(nil))
			}
			cs.moveGroups(db, r.key, s)
			cs.events.announce(db, NotifyStream, "xsetid", r.key)
			if cs.blocked.len() > 0 {
				cs.blocked.signal(db, r.key)
			}
		}
	}
}

// moveGroups takes their place from groups that had read nothing. They may have done so since.
func (cs *changeStreams) moveGroups(db int, key []byte, s *value.Stream) {
	var unread []*value.StreamGroup
	s.Groups.Scan(func(x value.StreamGroupItem) bool {
		if x.Group.Last.IsZero() {
			unread = append(unread, x.Group)
		}
		return true
	})
	for _, g := range unread {
		g = s.MutableGroup(g)
		g.Last, g.Read = value.StreamID{Seq: 1}, value.ReadUnknown
		if cs.feed.on {
			cs.feed.send(db, "XGROUP", []byte("SETID"), key, []byte(g.Name), g.Last.Append(nil))
		}
	}
}

// IsTrimmed reports whether key is a change stream that has lost the position after which a blocked call waits.
func (c *Call) IsTrimmed(key []byte, s *value.Stream, after value.StreamID) bool {
	d := &c.e.data.dbs[c.db]
	i := d.changeStreamAt(key)
	return i >= 0 && c.e.entry.level >= 3 && !after.IsZero() && !c.e.changes.isPlace(&d.changeStreams[i], s, after)
}
