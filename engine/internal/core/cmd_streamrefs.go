package core

import "github.com/laurocaetano/foxtail/engine/value"

// Commands that remove entries of a stream and heed the groups that refer to them.

// parseRefs reads KEEPREF, DELREF or ACKED.
func parseRefs(arg []byte) (refs value.StreamRefs, ok bool) {
	switch {
	case EqualFold(arg, "keepref"):
		return value.KeepRefs, true
	case EqualFold(arg, "delref"):
		return value.DropRefs, true
	case EqualFold(arg, "acked"):
		return value.NoRefs, true
	}
	return 0, false
}

// isRefs reports whether argument i is such a word.
func (c *Call) isRefs(i int) bool {
	_, ok := parseRefs(c.Args[i])
	return ok
}

// parseIDs reads [KEEPREF | DELREF | ACKED] IDS numids id [id ...] from argument i on. If it returns false,
// it has replied with an error.
func (c *Call) parseIDs(i int) (refs value.StreamRefs, ids []value.StreamID, ok bool) {
	if refs, ok = parseRefs(c.Args[i]); ok {
		i++
	}
	if i+1 >= len(c.Args) || !c.ArgIs(i, "ids") {
		c.Err(ErrSyntax)
		return 0, nil, false
	}
	switch n, ok := value.ParseInt(c.Args[i+1]); {
	case !ok || n < 1:
		c.Err("ERR Number of IDs must be a positive integer")
		return 0, nil, false
	case n != int64(len(c.Args)-i-2):
		c.Err("ERR The `numids` parameter must match the number of arguments")
		return 0, nil, false
	}
	ids, ok = c.argStreamIDs(i+2, len(c.Args))
	return refs, ids, ok
}

// What XDELEX and XACKDEL reply for each ID.
const (
	entryAbsent  = -1
	entryRemoved = 1
	entryKept    = 2 // a group still refers to it
)

var _ = command("xdelex", -5, Write|Fast|CatStream, cmdXdelex, KeyAt(1, KeyRW|KeyDelete)).from(2).
	multiplies((*Call).HasReplicas)

func cmdXdelex(c *Call) {
	c.removeEntries(2, func(s *value.Stream, id value.StreamID, refs value.StreamRefs) int64 {
		if _, found := s.Find(id); !found {
			return entryAbsent
		}
		if !s.RemoveReferenced(id, refs) {
			return entryKept
		}
		return entryRemoved
	})
}

var _ = command("xackdel", -6, Write|Fast|CatStream, cmdXackdel, KeyAt(1, KeyRW|KeyDelete)).from(2).
	multiplies((*Call).HasReplicas)

func cmdXackdel(c *Call) {
	c.removeEntries(3, func(s *value.Stream, id value.StreamID, refs value.StreamRefs) int64 {
		g := s.Group(c.Args[2])
		if g == nil || !s.Acknowledge(s.MutableGroup(g), id) {
			return entryAbsent
		}
		if refs == value.NoRefs && s.IsReferenced(id) {
			return entryKept
		}
		s.RemoveReferenced(id, refs)
		return entryRemoved
	})
}

// removeEntries replies with the result of remove for each ID. The options begin at argument i.
func (c *Call) removeEntries(i int, remove func(s *value.Stream, id value.StreamID, refs value.StreamRefs) int64) {
	refs, ids, ok := c.parseIDs(i)
	if !ok {
		return
	}
	key := c.Args[1]
	s, ok := c.readStream(key)
	if !ok {
		return
	}
	groups := 0 // that are compared with each entry
	if s != nil {
		if refs != value.KeepRefs {
			groups = 2 * s.Groups.Len()
		}
		if !affordsFinding(c, s, ids, groups) || !affordsResending(c, key) {
			return
		}
		s = c.editStream(key)
	}
	length := 0
	c.Array(len(ids))
	for _, id := range ids {
		if s == nil {
			c.Int(entryAbsent)
			c.did(1)
			continue
		}
		c.did(s.StepsToFind(id) + groups)
		length = max(length, s.Length)
		c.Int(remove(s, id, refs))
	}
	if s != nil && s.Length < length {
		c.Notify(NotifyStream, "xdel", key)
	}
	if s != nil {
		c.sendsValue(key)
	}
}
