package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// A position in a change stream is the ID after which a consumer resumes reading. The entry with that ID may belong to
// a lost history: a backup was restored, one node was recovered without the others, or a power loss destroyed unsynced
// entries. The consumer has then seen changes that no longer exist. From level 3 on, such a consumer gets an error:
//
//   - P1 A log entry (GapBatch) marks each point where entries may have been lost, and invalidates all earlier
//     positions. This includes consumers whose last entry still exists, because they may have read keys that were
//     changed later. It also includes consumer groups, which may have read further.
//   - P2 Two histories do not produce the same ID, even if a clock was set back, because the increment between IDs
//     depends on the random seed of the log entry. So an ID that is not in the stream comes from another history, even
//     if the loss went unnoticed, as when all disks are restored from copies. An entry's sequence number is never 0:
//     such an ID denotes a time, from which any consumer may read.

// opGap is the log operation that records that earlier log entries may have been lost (since level 3).
const opGap = 15

// GapBatch returns the data for a log entry that records that earlier entries may have been lost. Applying the entry
// invalidates the positions of all change stream consumers.
func GapBatch() []byte {
	var b BatchWriter
	b.begin(opGap)
	b.sync()
	b.SetLevel(feature.ChangeStreamPositions) // the nodes may not all know a later one yet
	return b.Bytes()
}

const (
	// changeStepMax bounds the random increment between the sequence numbers of change stream IDs. It is small enough
	// for a compact encoding, and large enough that two diverged histories rarely produce the same ID in one
	// millisecond.
	changeStepMax = 1 << 23
	changeSeqMax  = 1 << 53 // bounds sequence numbers, because clients may parse them as doubles
)

// nextID returns the ID for a new change stream entry. The ID is greater than both s.Last and since, because XSETID
// may have lowered s.Last. ok is false if the IDs are exhausted.
func (cs *changeStreams) nextID(s *value.Stream, since value.StreamID) (id value.StreamID, ok bool) {
	last, step := s.Last, uint64(0)
	if last.Before(since) {
		last = since
	}
	if cs.entry.level >= feature.ChangeStreamPositions {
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

// oldestPlace returns the oldest ID from which a consumer can resume: no later entry was removed or lost.
func (r *changeStream) oldestPlace(s *value.Stream) value.StreamID {
	if r.since.Before(s.MaxRemoved) {
		return s.MaxRemoved
	}
	return r.since
}

// isPlace reports whether a consumer that has read the change stream up to id can resume there without missing a
// change.
func (cs *changeStreams) isPlace(r *changeStream, s *value.Stream, id value.StreamID) bool {
	oldest := r.oldestPlace(s)
	switch {
	case id.Before(oldest), s.Last.Before(id):
		return false
	case cs.entry.level < feature.ChangeStreamPositions, id == oldest, id == s.Last, id.Seq == 0:
		return true
	}
	_, found := s.Find(id)
	return found
}

// lastIsPlace reports whether consumers can still resume from the stream's current last ID after more entries are
// added. They cannot if XSETID has set an ID that belongs to no entry.
func (r *changeStream) lastIsPlace(s *value.Stream) bool {
	return s.Last == s.LastID() || s.Last == r.oldestPlace(s)
}

// applyGap invalidates all consumer positions in all change streams, because log entries may have been lost. The
// streams keep their entries.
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

// moveGroups moves consumer groups that have read nothing to the invalid position 0-1, so that their next read fails.
// Such a group may have read entries in the lost part of the log.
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

// IsTrimmed reports whether key is a change stream that no longer has all changes after the given ID, at which a
// blocked call waits.
func (c *Call) IsTrimmed(key []byte, s *value.Stream, after value.StreamID) bool {
	d := &c.e.data.dbs[c.db]
	i := d.changeStreamAt(key)
	return i >= 0 && c.e.entry.level >= feature.ChangeStreamPositions && !after.IsZero() &&
		!c.e.changes.isPlace(&d.changeStreams[i], s, after)
}
