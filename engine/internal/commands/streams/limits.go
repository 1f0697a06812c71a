package streams

import (
	"math"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// MAXCOUNT and MAXSIZE of XREAD and XREADGROUP limit the whole reply, across all streams. A reply begins with its
// length, so the limits are converted to a COUNT for each stream before anything is read.
//
// Entries are added until the reply reaches MAXSIZE bytes. The last entry may exceed the limit, and at least one entry
// is returned. Sizes are computed in RESP2 for every client, because the entries that a group delivers must not depend
// on the protocol.

const errXreadMaxCount core.Error = "ERR MAXCOUNT must be greater than or equal to COUNT"

// parseXreadLimit reads argument i, the value of MAXCOUNT or MAXSIZE.
func parseXreadLimit(c *core.Call, o *xreadOptions, i int) bool {
	n, ok := c.ArgInt(i)
	switch {
	case !ok:
	case n < 1:
		c.Err(core.Error("ERR " + strings.ToUpper(string(c.Args[i-1])) + " must be a positive integer"))
	case c.ArgIs(i-1, "maxcount"):
		o.maxCount = n
	default:
		o.maxSize = n
	}
	return n > 0 && ok
}

// xreadRoom is the number of entries and bytes that MAXCOUNT and MAXSIZE still allow in a reply.
type xreadRoom struct {
	entries, bytes int64
}

func (r *xreadRoom) isUsedUp() bool { return r.entries <= 0 || r.bytes <= 0 }

// limitSources applies MAXCOUNT and MAXSIZE by setting the entry count of each stream in list. It returns the prefix
// of list that fits into the reply, and the number of those streams that appear in the reply.
func limitSources(c *core.Call, o *xreadOptions, list []xreadSource) (within []xreadSource, ready int) {
	room := xreadRoom{math.MaxInt64, math.MaxInt64}
	if o.maxCount > 0 {
		room.entries = o.maxCount
	}
	if o.maxSize > 0 {
		room.bytes = o.maxSize
	}

	delivered := map[*value.Stream]bool{}
	for i := range list {
		src := &list[i]
		if len(delivered) > 0 && room.isUsedUp() {
			return list[:i], ready
		}

		// If XREADGROUP names a stream again, the remaining entries are only known after the first delivery, so they
		// are left for a later command.
		if src.ready = src.ready && !(o.grouped && delivered[src.s]); !src.ready {
			continue
		}

		ready++
		// In RESP2, each stream begins with the header of a pair, the key, and the header of the array of entries.
		room.bytes -= headBytes(2) + bulkBytes(len(src.key)) + headBytes(1)
		n := int64(0)
		eachEntryBytes(c, o, src, room, func(bytes int64) bool {
			c.CountSteps(core.StepsFor(int(bytes)) + findSteps)
			n++
			room.entries--
			room.bytes -= bytes
			return n != o.count && !room.isUsedUp()
		})
		if n > 0 {
			src.count, delivered[src.s] = n, true
		}
	}
	return list, ready
}

// eachEntryBytes calls f with the RESP2 size of each entry that XREAD or XREADGROUP would return from src, until f
// returns false.
func eachEntryBytes(c *core.Call, o *xreadOptions, src *xreadSource, room xreadRoom, f func(bytes int64) bool) {
	s := src.s
	after := src.after
	more := int64(0)
	if o.grouped {
		g := s.Group(o.group)
		// With any ID but ">" (fromNew), XREADGROUP returns the consumer's own pending entries.
		if after != fromNew {
			u := g.Consumer(o.consumer)
			if from, ok := after.Next(); ok && u != nil {
				u.Pending.Ascend(from, func(id value.StreamID) bool { return f(pendingBytes(s, id)) })
			}
			return
		}

		after = g.Last
		if o.claim {
			// With CLAIM, each entry also has an idle time and a delivery count, which are 0 for a new entry.
			more = 2 * headBytes(0)
			most := min(room.entries, max(room.bytes, 0)/more+1)
			if o.count > 0 {
				most = min(most, o.count)
			}
			claimed := claimableEntries(c, s, g, o.idleMs, most)
			for p := range claimed.all {
				idleMs := max(c.NowMs()-max(p.DeliveredMs, 0), 0)
				if !f(pendingBytes(s, p.ID) + headBytes(idleMs) + headBytes(p.Deliveries)) {
					return
				}
			}
		}
	}

	if from, ok := after.Next(); ok {
		s.Ascend(from, value.StreamIDMax, func(e value.StreamEntry) bool { return f(entryReplyBytes(e) + more) })
	}
}

// pendingBytes returns the RESP2 size of a pending entry in a reply. A deleted entry consists of its ID and a null.
func pendingBytes(s *value.Stream, id value.StreamID) int64 {
	if e, found := s.Find(id); found {
		return entryReplyBytes(e)
	}
	return headBytes(2) + idBytes(id) + headBytes(-1)
}

func entryReplyBytes(e value.StreamEntry) int64 {
	n := headBytes(2) + idBytes(e.ID) + headBytes(2*int64(e.Fields()))
	e.Each(func(field, val value.Element) { n += bulkBytes(field.Len()) + bulkBytes(val.Len()) })
	return n
}

func idBytes(id value.StreamID) int64 {
	var text [41]byte
	return bulkBytes(len(id.Append(text[:0])))
}

func bulkBytes(size int) int64 { return headBytes(int64(size)) + int64(size) + 2 }

// headBytes returns the size of a RESP line that consists of a type byte, the number n and CRLF.
func headBytes(n int64) int64 {
	var text [20]byte
	return int64(len(strconv.AppendInt(text[:0], n, 10))) + 3
}
