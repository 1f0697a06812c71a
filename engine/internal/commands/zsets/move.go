package zsets

import (
	"bytes"
	"math"

	"github.com/laurocaetano/foxtail/engine/fpconv"
	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands that move members, with their scores, from the sorted set at argument 1 to the one at argument 2.

var _ = core.Register("zmove", -4, core.Write|core.DenyOOM|core.CatSortedSet, cmdZmove,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyDelete), core.KeyAt(2, core.KeyRW|core.KeyUpdate)).
	SinceLevel(feature.Zmove).
	Multiplies(elements.MovesMany).With(core.MovesElements)

func cmdZmove(c *core.Call) {
	z, ok := zrange{by: byScore}, false
	switch {
	case !c.ArgIs(3, "byscore"):
		z, ok = argZmoveEnd(c, 4)
	case len(c.Args) < 6:
		c.Err(core.ErrSyntax)
	case parseBounds(c, &z, 4, 5):
		z.count, ok = elements.ArgPopCount(c, 6)
		z.limited = len(c.Args) > 6
	}
	if ok && !zmove(c, z) {
		c.NullArray()
	}
}

var _ = core.Register("bzmove", -5, core.Write|core.DenyOOM|core.Blocking|core.CatSortedSet, cmdBzmove,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyDelete), core.KeyAt(2, core.KeyRW|core.KeyUpdate)).
	SinceLevel(feature.Zmove).
	Multiplies(elements.MovesMany).With(core.MovesElements)

func cmdBzmove(c *core.Call) {
	z, ok := argZmoveEnd(c, 5)
	if !ok {
		return
	}
	deadline, ok := c.ArgTimeout(4)
	switch {
	case !ok || zmove(c, z):
	case bytes.Equal(c.Args[1], c.Args[2]): // A move to the same key can never succeed, so do not block.
		c.NullArray()
	default:
		elements.BlockOrNull(c, value.TypeZset, c.Args[1:2], deadline)
	}
}

// argZmoveEnd reads MIN or MAX at argument 3, and an optional COUNT at argument i.
func argZmoveEnd(c *core.Call, i int) (z zrange, ok bool) {
	z = zrange{by: byRank, reverse: c.ArgIs(3, "max")}
	if !z.reverse && !c.ArgIs(3, "min") {
		c.Err(core.ErrSyntax)
		return z, false
	}
	count, ok := elements.ArgPopCount(c, i)
	z.end = count - 1
	return z, ok
}

// readZmove returns the source (argument 1) and destination (argument 2) of a move between sorted sets. src is empty
// if the source key is missing or equals the destination key. If ok is false, it has replied with an error.
func readZmove(c *core.Call) (src, dst value.Zset, ok bool) {
	if src, ok = c.ReadZset(c.Args[1]); !ok || src.Len() == 0 || bytes.Equal(c.Args[1], c.Args[2]) {
		return value.ReadZset(core.Record{}, false), dst, ok
	}
	dst, ok = c.ReadZset(c.Args[2])
	return src, dst, ok
}

// zmove moves the members in the range z from the sorted set at argument 1 to that at argument 2, and replies with
// them. It returns false, without a reply, if there is nothing to move.
func zmove(c *core.Call, z zrange) (replied bool) {
	src, _, ok := readZmove(c)
	if !ok {
		return true
	}
	from, n := z.ranks(c, &src)
	if n == 0 {
		return false
	}
	if rec, _ := c.Peek(c.Args[1]); !elements.AffordsMove(c, rec, n) {
		return true
	}
	members := make([]movedMember, 0, n)
	src.Walk(from, n, z.reverse, true, func(member value.Element, score float64) {
		members = append(members, movedMember{member.Append(nil), score})
		c.CountSteps(core.StepsFor(len(member.Str)))
	})
	event := "zrem"
	if z.reverse {
		event = "zpopmax"
	} else if z.by == byRank {
		event = "zpopmin"
	}
	moveMembers(c, members, event)
	return true
}

var _ = core.Register("zmovemember", -6, core.Write|core.DenyOOM|core.CatSortedSet, cmdZmovemember,
	core.KeyAt(1, core.KeyRW|core.KeyAccess|core.KeyDelete), core.KeyAt(2, core.KeyRW|core.KeyUpdate)).
	SinceLevel(feature.Zmove).With(core.MovesElements)

// cmdZmovemember handles ZMOVEMEMBER source destination [NX | XX] MEMBERS nummembers member...
func cmdZmovemember(c *core.Call) {
	nx := c.ArgIs(3, "nx")
	xx := c.ArgIs(3, "xx")
	at := 3
	if nx || xx {
		at++
	}

	n, isInt := value.ParseInt(c.Args[at+1])
	names := c.Args[at+2:]
	switch {
	case !c.ArgIs(at, "members"):
		c.Err(core.ErrSyntax)
		return
	case !isInt || n < 1 || n > math.MaxInt32:
		c.Err("ERR num-members should be greater than 0")
		return
	case n != int64(len(names)):
		c.Err(core.ErrSyntax)
		return
	}

	src, dst, ok := readZmove(c)
	if !ok {
		return
	}

	var members []movedMember
	seen := map[string]bool{}
	for _, name := range names {
		c.CountSteps(1)
		score, has := src.Score(name)
		if !has || seen[string(name)] {
			continue
		}
		seen[string(name)] = true

		_, isInDestination := dst.Score(name)
		failsNX := nx && isInDestination
		failsXX := xx && !isInDestination
		if !failsNX && !failsXX {
			members = append(members, movedMember{name, score})
		}
	}

	if len(members) == 0 {
		c.NullArray()
		return
	}
	moveMembers(c, members, "zrem")
}

type movedMember struct {
	name  []byte
	score float64
}

// moveMembers moves members from the sorted set at argument 1 to that at argument 2, and replies with them. The
// members must be distinct and exist in the source. event is the keyspace event for the source key.
func moveMembers(c *core.Call, members []movedMember, event string) {
	from := c.Args[1]
	to := c.Args[2]
	added := false
	c.Array(len(members))
	c.Notify(core.NotifyZset, event, from)

	// The members move in batches, so that Apply can yield between the batches.
	for len(members) > 0 {
		some := members[:min(len(members), core.ChangeMax)]
		members = members[len(some):]
		rec, _ := c.Lookup(from)
		s := c.EditZset(from, rec, true)
		for _, m := range some {
			s.Delete(m.name)
			c.Array(2)
			c.Bulk(m.name)
			c.Double(m.score)
			c.CountSteps(2 * core.StepsFor(len(m.name)))
		}
		c.Save(from, s.Stored())
		added = setScores(c, to, some) || added
		replicateMove(c, some)
	}
	if added {
		c.Notify(core.NotifyZset, "zadd", to)
	}
}

// setScores adds or updates members in the sorted set at key, and reports whether the sorted set has changed.
func setScores(c *core.Call, key []byte, members []movedMember) (changed bool) {
	rec, found := c.Lookup(key)
	s := value.ReadZset(rec, found)
	for _, m := range members {
		spot := s.Find(m.name)
		if spot.Found && spot.Score == m.score {
			continue
		}
		if !changed {
			s, changed = c.EditZset(key, rec, found), true
		}
		s.Put(spot, m.name, m.score)
		c.CountSteps(2 * core.StepsFor(len(m.name)))
	}
	if changed {
		c.Save(key, s.Stored())
	}
	return changed
}

// replicateMove sends a move between sorted sets to Redis replicas as ZREM and ZADD, which every version of Redis has.
func replicateMove(c *core.Call, members []movedMember) {
	if !c.HasReplicas() {
		return
	}
	gone, come := [][]byte{c.Args[1]}, [][]byte{c.Args[2]}
	for _, m := range members {
		gone, come = append(gone, m.name), append(come, fpconv.Append(nil, m.score), m.name)
	}
	c.Replicate("ZREM", gone...)
	c.Replicate("ZADD", come...)
}
