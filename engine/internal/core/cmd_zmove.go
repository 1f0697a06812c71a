package core

import (
	"bytes"
	"math"

	"github.com/laurocaetano/foxtail/engine/fpconv"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands that move members, with their scores, from the sorted set at argument 1 to the one at argument 2.

var _ = command("zmove", -4, Write|DenyOOM|CatSortedSet, cmdZmove,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyUpdate)).from(4).multiplies(movesMany)

func cmdZmove(c *Call) {
	z, ok := zrange{by: byScore}, false
	switch {
	case !c.ArgIs(3, "byscore"):
		z, ok = c.argZmoveEnd(4)
	case len(c.Args) < 6:
		c.Err(ErrSyntax)
	case c.parseBounds(&z, 4, 5):
		z.count, ok = c.argPopCount(6)
		z.limited = len(c.Args) > 6
	}
	if ok && !c.zmove(z) {
		c.NullArray()
	}
}

var _ = command("bzmove", -5, Write|DenyOOM|Blocking|CatSortedSet, cmdBzmove,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyUpdate)).from(4).multiplies(movesMany)

func cmdBzmove(c *Call) {
	z, ok := c.argZmoveEnd(5)
	if !ok {
		return
	}
	deadline, ok := c.argTimeout(4)
	switch {
	case !ok || c.zmove(z):
	case bytes.Equal(c.Args[1], c.Args[2]): // nothing can ever move
		c.NullArray()
	default:
		c.wait(value.TypeZset, c.Args[1:2], deadline)
	}
}

// argZmoveEnd reads MIN or MAX at argument 3, and an optional COUNT at argument i.
func (c *Call) argZmoveEnd(i int) (z zrange, ok bool) {
	z = zrange{by: byRank, reverse: c.ArgIs(3, "max")}
	if !z.reverse && !c.ArgIs(3, "min") {
		c.Err(ErrSyntax)
		return z, false
	}
	count, ok := c.argPopCount(i)
	z.end = count - 1
	return z, ok
}

// readZmove returns both sorted sets. The source is empty if nothing can move: it is absent, or is the destination.
func (c *Call) readZmove() (src, dst value.Zset, ok bool) {
	if src, ok = c.readZset(c.Args[1]); !ok || src.Len() == 0 || bytes.Equal(c.Args[1], c.Args[2]) {
		return value.ReadZset(record{}, false), dst, ok
	}
	dst, ok = c.readZset(c.Args[2])
	return src, dst, ok
}

// zmove moves the members of a range. It returns false, without a reply, if there are none.
func (c *Call) zmove(z zrange) (replied bool) {
	src, _, ok := c.readZmove()
	if !ok {
		return true
	}
	from, n := z.ranks(c, &src)
	if n == 0 {
		return false
	}
	if rec, _ := c.peek(c.Args[1]); !affordsMove(c, rec, n) {
		return true
	}
	members := make([]movedMember, 0, n)
	src.Walk(from, n, z.reverse, true, func(member value.Element, score float64) {
		members = append(members, movedMember{member.Append(nil), score})
		didServing(c, stepsFor(len(member.Str)))
	})
	event := "zrem"
	if z.reverse {
		event = "zpopmax"
	} else if z.by == byRank {
		event = "zpopmin"
	}
	c.moveMembers(members, event)
	return true
}

var _ = command("zmovemember", -6, Write|DenyOOM|CatSortedSet, cmdZmovemember,
	KeyAt(1, KeyRW|KeyAccess|KeyDelete), KeyAt(2, KeyRW|KeyUpdate)).from(4)

func cmdZmovemember(c *Call) {
	nx, xx, at := c.ArgIs(3, "nx"), c.ArgIs(3, "xx"), 3
	if nx || xx {
		at++
	}
	n, isInt := value.ParseInt(c.Args[at+1])
	names := c.Args[at+2:]
	switch {
	case !c.ArgIs(at, "members"):
		c.Err(ErrSyntax)
		return
	case !isInt || n < 1 || n > math.MaxInt32:
		c.Err("ERR num-members should be greater than 0")
		return
	case n != int64(len(names)):
		c.Err(ErrSyntax)
		return
	}
	src, dst, ok := c.readZmove()
	if !ok {
		return
	}
	var members []movedMember
	seen := map[string]bool{}
	for _, name := range names {
		c.did(1)
		score, has := src.Score(name)
		if !has || seen[string(name)] {
			continue
		}
		seen[string(name)] = true
		if _, there := dst.Score(name); there && !nx || !there && !xx {
			members = append(members, movedMember{name, score})
		}
	}
	if len(members) == 0 {
		c.NullArray()
		return
	}
	c.moveMembers(members, "zrem")
}

type movedMember struct {
	name  []byte
	score float64
}

// moveMembers moves different members of the source, and replies with them. event is that of the source.
func (c *Call) moveMembers(members []movedMember, event string) {
	from, to, added := c.Args[1], c.Args[2], false
	c.Array(len(members))
	c.Notify(NotifyZset, event, from)
	for len(members) > 0 {
		some := members[:min(len(members), changeMax)]
		members = members[len(some):]
		rec, _ := c.find(from)
		s := c.editZset(from, rec, true)
		for _, m := range some {
			s.Delete(m.name)
			c.Array(2)
			c.Bulk(m.name)
			c.Double(m.score)
			didServing(c, 2*stepsFor(len(m.name)))
		}
		c.save(from, s.Stored())
		added = c.setScores(to, some) || added
		c.sendsMove(some)
	}
	if added {
		c.Notify(NotifyZset, "zadd", to)
	}
}

// setScores stores members in a sorted set, and reports whether that has changed it.
func (c *Call) setScores(key []byte, members []movedMember) (changed bool) {
	rec, found := c.find(key)
	s := value.ReadZset(rec, found)
	for _, m := range members {
		spot := s.Find(m.name)
		if spot.Found && spot.Score == m.score {
			continue
		}
		if !changed {
			s, changed = c.editZset(key, rec, found), true
		}
		s.Put(spot, m.name, m.score)
		didServing(c, 2*stepsFor(len(m.name)))
	}
	if changed {
		c.save(key, s.Stored())
	}
	return changed
}

// sendsMove says that members have moved, by commands that each version of Redis has.
func (c *Call) sendsMove(members []movedMember) {
	if !c.HasReplicas() {
		return
	}
	gone, come := [][]byte{c.Args[1]}, [][]byte{c.Args[2]}
	for _, m := range members {
		gone, come = append(gone, m.name), append(come, fpconv.Append(nil, m.score), m.name)
	}
	c.sends("ZREM", gone...)
	c.sends("ZADD", come...)
}
