package core

import (
	"math"

	"github.com/laurocaetano/foxtail/engine/value"
)

// XINFO.

// infoStream finds the stream at argument 2. If it returns false, it has
// replied with an error.
func (c *Call) infoStream() (*value.Stream, bool) {
	s, ok := c.readStream(c.Args[2])
	if ok && s == nil {
		c.Err(ErrNoSuchKey)
	}
	return s, ok && s != nil
}

// infoCount is how many entries of each kind XINFO STREAM FULL shows without
// COUNT.
const infoCount = 10

var _ = command("xinfo|help", 2, Loading|Stale|CatStream, cmdHelp)
var _ = command("xinfo|stream", -3, ReadOnly|CatStream, cmdXinfoStream, KeyAt(2, KeyRO|KeyAccess))

func cmdXinfoStream(c *Call) {
	s, ok := c.infoStream()
	if !ok {
		return
	}
	count := int64(infoCount)
	full := len(c.Args) > 3
	if full {
		if len(c.Args) != 4 && len(c.Args) != 6 || !c.ArgIs(3, "full") || len(c.Args) == 6 && !c.ArgIs(4, "count") {
			c.subcommandSyntax()
			return
		}
		if len(c.Args) == 6 {
			if count, ok = c.ArgInt(5); !ok {
				return
			}
			if count < 0 {
				count = infoCount
			}
		}
	}
	price := s.StepsToFind(s.First) + s.StepsToFind(s.Last)
	if full {
		price += entriesPrice(c, s, value.StreamID{}, value.StreamIDMax, count) + groupsPrice(c, s, infoLimit(count))
	}
	if !affords(c, price) {
		return
	}
	fields := 10
	if full {
		fields = 9
	}
	if s.Sent != nil {
		fields += 6
	}
	c.Map(fields)
	c.infoInt("length", int64(s.Length))
	c.infoInt("radix-tree-keys", int64(s.Nodes.Len()))
	c.infoInt("radix-tree-nodes", int64(s.Nodes.Len())+1)
	c.infoID("last-generated-id", s.Last)
	c.infoID("max-deleted-entry-id", s.MaxRemoved)
	c.infoInt("entries-added", s.Added)
	c.infoID("recorded-first-entry-id", s.First)
	c.infoSent(s.Sent)
	if full {
		c.infoFull(s, count)
		return
	}
	c.infoInt("groups", int64(s.Groups.Len()))
	c.BulkString("first-entry")
	c.infoEntry(s, s.First)
	c.BulkString("last-entry")
	c.infoEntry(s, s.LastID())
}

// infoSent replies with what producers have sent, if they give IDs. Redis always has these fields,
// and there are client libraries that fail when they see them.
func (c *Call) infoSent(s *value.SentIDs) {
	if s == nil {
		return
	}
	ids, producers := s.Len()
	c.infoInt("idmp-duration", s.DurationMs/1000)
	c.infoInt("idmp-maxsize", int64(s.PerMax))
	c.infoInt("pids-tracked", int64(producers))
	c.infoInt("iids-tracked", int64(ids))
	c.infoInt("iids-added", s.Added)
	c.infoInt("iids-duplicates", s.Repeated)
}

func (c *Call) infoInt(name string, n int64) {
	c.BulkString(name)
	c.Int(n)
}

func (c *Call) infoID(name string, id value.StreamID) {
	c.BulkString(name)
	c.streamID(id)
}

// infoEntry replies with an entry, or nil if there is none.
func (c *Call) infoEntry(s *value.Stream, id value.StreamID) {
	if e, found := s.Find(id); found {
		c.entry(e)
	} else {
		c.Null()
	}
}

// infoProgress replies with how far a group has read.
func (c *Call) infoProgress(s *value.Stream, g *value.StreamGroup) {
	c.did(4 * stepsFor(len(g.Name)))
	c.infoID("last-delivered-id", g.Last)
	c.BulkString("entries-read")
	if g.Read != value.ReadUnknown {
		c.Int(g.Read)
	} else {
		c.Null()
	}
	c.BulkString("lag")
	lagOf := s.ExactLag
	if c.Level() < 4 {
		lagOf = s.Lag
	}
	if lag, ok := lagOf(g); ok {
		c.Int(lag)
	} else {
		c.Null()
	}
}

// infoLimit returns how many elements of each kind XINFO STREAM FULL shows for a COUNT.
func infoLimit(count int64) int {
	if count == 0 {
		return math.MaxInt32
	}
	return int(min(count, math.MaxInt32))
}

// infoFull replies with the entries and groups, up to count elements of each; 0
// is no limit.
func (c *Call) infoFull(s *value.Stream, count int64) {
	c.BulkString("entries")
	c.entries(s, value.StreamID{}, value.StreamIDMax, count, false)
	c.BulkString("groups")
	c.Array(s.Groups.Len())
	limit := infoLimit(count)
	s.Groups.Scan(func(x value.StreamGroupItem) bool {
		g := x.Group
		if g.Released > 0 {
			c.Map(8)
		} else {
			c.Map(7)
		}
		c.BulkString("name")
		c.BulkString(g.Name)
		c.infoProgress(s, g)
		c.infoInt("pel-count", int64(g.Pending.Len()))
		if g.Released > 0 { // as in infoSent
			c.infoInt("nacked-count", int64(g.Released))
		}
		c.BulkString("pending")
		c.infoPending(g, limit)
		c.BulkString("consumers")
		c.Array(g.Consumers.Len())
		g.Consumers.Scan(func(x value.StreamConsumerItem) bool {
			c.infoConsumer(g, x.Consumer, limit)
			return true
		})
		return true
	})
}

func (c *Call) infoPending(g *value.StreamGroup, limit int) {
	left := min(limit, g.Pending.Len())
	c.Array(left)
	g.Pending.Scan(func(p value.PendingEntry) bool {
		if left == 0 {
			return false
		}
		left--
		c.Array(4)
		c.streamID(p.ID)
		c.BulkString(p.Consumer)
		c.did(stepsFor(len(p.Consumer)))
		c.Int(max(p.DeliveredMs, 0))
		c.Int(p.Deliveries)
		return true
	})
}

func (c *Call) infoConsumer(g *value.StreamGroup, u *value.StreamConsumer, limit int) {
	c.did(4 * stepsFor(len(u.Name)))
	c.Map(5)
	c.BulkString("name")
	c.BulkString(u.Name)
	c.infoInt("seen-time", u.SeenMs)
	c.infoInt("active-time", u.ActiveMs)
	c.infoInt("pel-count", int64(u.Pending.Len()))
	c.BulkString("pending")
	left := min(limit, u.Pending.Len())
	c.Array(left)
	u.Pending.Scan(func(id value.StreamID) bool {
		if left == 0 {
			return false
		}
		left--
		p, _ := g.Pending.Get(value.PendingEntry{ID: id})
		c.did(2)
		c.Array(3)
		c.streamID(p.ID)
		c.Int(p.DeliveredMs)
		c.Int(p.Deliveries)
		return true
	})
}

var _ = command("xinfo|groups", 3, ReadOnly|CatStream, cmdXinfoGroups, KeyAt(2, KeyRO|KeyAccess))

func cmdXinfoGroups(c *Call) {
	s, ok := c.infoStream()
	if !ok || !affords(c, 4*s.Groups.Len()) {
		return
	}
	c.Array(s.Groups.Len())
	s.Groups.Scan(func(x value.StreamGroupItem) bool {
		c.Map(6)
		c.BulkString("name")
		c.BulkString(x.Name)
		c.infoInt("consumers", int64(x.Group.Consumers.Len()))
		c.infoInt("pending", int64(x.Group.Pending.Len()))
		c.infoProgress(s, x.Group)
		return true
	})
}

var _ = command("xinfo|consumers", 4, ReadOnly|CatStream, cmdXinfoConsumers, KeyAt(2, KeyRO|KeyAccess))

func cmdXinfoConsumers(c *Call) {
	s, ok := c.infoStream()
	if !ok {
		return
	}
	g := s.Group(c.Args[3])
	if g == nil {
		key, name := cut(c.Args[2], len(c.Args[2])), cut(c.Args[3], len(c.Args[3]))
		c.Err(Error(oneLine("NOGROUP No such consumer group '" + string(name) + "' for key name '" + string(key) +
			"'")))
		return
	}
	if !affords(c, 2*g.Consumers.Len()) {
		return
	}
	c.Array(g.Consumers.Len())
	g.Consumers.Scan(func(x value.StreamConsumerItem) bool {
		u := x.Consumer
		c.did(2 * stepsFor(len(u.Name)))
		inactive := int64(-1)
		if u.ActiveMs >= 0 {
			inactive = max(c.ShownMs()-u.ActiveMs, 0)
		}
		c.Map(4)
		c.BulkString("name")
		c.BulkString(u.Name)
		c.infoInt("pending", int64(u.Pending.Len()))
		c.infoInt("idle", max(c.ShownMs()-u.SeenMs, 0))
		c.infoInt("inactive", inactive)
		return true
	})
}
