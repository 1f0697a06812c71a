package core

import (
	"math"
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Members of sets that expire. Conditions, times and the codes in replies are those of fields of hashes
// (cmd_hashexpire.go).

var _ = command("sexpire", -6, Write|Fast|CatSet, cmdSexpire, KeyAt(1, KeyRW|KeyUpdate)).from(4)

func cmdSexpire(c *Call) { c.sexpire(expireSeconds) }

var _ = command("spexpire", -6, Write|Fast|CatSet, cmdSpexpire, KeyAt(1, KeyRW|KeyUpdate)).from(4)

func cmdSpexpire(c *Call) { c.sexpire(expireMs) }

var _ = command("sexpireat", -6, Write|Fast|CatSet, cmdSexpireat, KeyAt(1, KeyRW|KeyUpdate)).from(4)

func cmdSexpireat(c *Call) { c.sexpire(expireUnixSeconds) }

var _ = command("spexpireat", -6, Write|Fast|CatSet, cmdSpexpireat, KeyAt(1, KeyRW|KeyUpdate)).from(4)

func cmdSpexpireat(c *Call) { c.sexpire(expireUnixMs) }

func (c *Call) sexpire(unit expireUnit) {
	unixMs, ok := c.argFieldDeadline(2, unit)
	if !ok {
		return
	}
	var o expireConditions
	members, ok := c.argMembersAmong(3, "ERR Parameter `numMembers` should be greater than 0", func(i int) int {
		is := expireConditions{nx: c.ArgIs(i, "nx"), xx: c.ArgIs(i, "xx"), gt: c.ArgIs(i, "gt"), lt: c.ArgIs(i, "lt")}
		switch {
		case is == expireConditions{}:
			c.Err(errUnknownArgument(c.Args[i]))
		case o != expireConditions{}:
			c.Err("ERR Multiple condition flags specified")
		default:
			o = is
			return 1
		}
		return 0
	})
	if ok {
		c.changeMembers(members, fieldChange{unixMs: unixMs, event: "sexpire", decide: c.expiry(unixMs, o)})
	}
}

// argMembersAmong reads the arguments from i on: MEMBERS with a number and so many members, and options before or
// after these. option reads one, and returns how many arguments it has; 0: it has replied with an error. fault is the
// error if the number is not a positive one.
func (c *Call) argMembersAmong(i int, fault Error, option func(i int) int) (members [][]byte, ok bool) {
	for i < len(c.Args) {
		if !c.ArgIs(i, "members") {
			n := option(i)
			if i += n; n == 0 {
				return nil, false
			}
			continue
		}
		if members != nil {
			c.Err("ERR MEMBERS keyword specified multiple times")
			return nil, false
		}
		if i += 2; i > len(c.Args) {
			c.Err(c.Command().ArityError())
			return nil, false
		}
		switch n, isInt := value.ParseInt(c.Args[i-1]); {
		case !isInt || n < 1 || n > math.MaxInt32:
			c.Err(fault)
			return nil, false
		case n > int64(len(c.Args)-i):
			c.Err("ERR wrong number of arguments")
			return nil, false
		default:
			members, i = c.Args[i:i+int(n)], i+int(n)
		}
	}
	if members == nil {
		c.Err("ERR missing MEMBERS argument")
	}
	return members, members != nil
}

// argMembers returns the members of a command that has no options.
func (c *Call) argMembers() (members [][]byte, ok bool) {
	switch n, isInt := value.ParseInt(c.Args[3]); {
	case !c.ArgIs(2, "members"):
		c.Err("ERR Mandatory argument MEMBERS is missing or not at the right position")
	case !isInt || n < 1:
		c.Err("ERR Number of members must be a positive integer")
	case n != int64(len(c.Args)-4):
		c.Err("ERR The `nummembers` parameter must match the number of arguments")
	default:
		return c.Args[4:], true
	}
	return nil, false
}

var _ = command("spersist", -5, Write|Fast|CatSet, cmdSpersist, KeyAt(1, KeyRW|KeyUpdate)).from(4)

func cmdSpersist(c *Call) {
	if members, ok := c.argMembers(); ok {
		c.changeMembers(members, fieldChange{event: "spersist", decide: persistence})
	}
}

// changeMembers changes members of the set at the first argument, and replies with a code for each.
func (c *Call) changeMembers(members [][]byte, do fieldChange) {
	key := c.Args[1]
	rec, found, ok := c.findSet(key)
	if !ok {
		return
	}
	s := value.ReadSet(rec, found)
	var changed [][]byte
	c.Array(len(members))
	for _, m := range members {
		c.did(4 * stepsFor(len(m)))
		n := do.decide(deadlineOfMember(&s, m))
		if c.Int(n); n <= 0 {
			continue
		}
		if changed == nil {
			s = c.editSet(key, rec, true)
		}
		if changed = append(changed, m); n == fieldDeleted {
			s.Remove(m)
			do.event = "srem"
		} else {
			s.SetDeadline(m, do.unixMs)
		}
	}
	switch {
	case changed == nil:
		return
	case do.event == "srem": // all have the same deadline
		c.sendsMembers("SREM", key, changed)
	default:
		c.sendsDeadlines(key, do.unixMs, changed)
	}
	c.Notify(NotifySet, do.event, key)
	c.save(key, s.Stored())
}

// deadlineOfMember returns when a member expires in unix milliseconds, or fieldLasting or fieldAbsent.
func deadlineOfMember(s *value.Set, member []byte) int64 {
	if !s.HasAny([][]byte{member}) {
		return fieldAbsent
	}
	if ms := s.Deadline(member); ms != 0 {
		return ms
	}
	return fieldLasting
}

// sendsMembers says that members were added or removed, as name does it.
func (c *Call) sendsMembers(name string, key []byte, members [][]byte) {
	if c.HasReplicas() {
		c.sends(name, append([][]byte{key}, members...)...)
	}
}

// sendsDeadlines says when members expire; 0: never.
func (c *Call) sendsDeadlines(key []byte, unixMs int64, members [][]byte) {
	if !c.HasReplicas() {
		return
	}
	name, head := "SPERSIST", [][]byte{key}
	if unixMs != 0 {
		name, head = "SPEXPIREAT", append(head, strconv.AppendInt(nil, unixMs, 10))
	}
	count := strconv.AppendInt(nil, int64(len(members)), 10)
	c.sends(name, slices.Concat(head, [][]byte{[]byte("MEMBERS"), count}, members)...)
}

var _ = command("sttl", -5, ReadOnly|Fast|CatSet, cmdSttl, KeyAt(1, KeyRO|KeyAccess)).from(4)

func cmdSttl(c *Call) { c.memberTimes(expireSeconds) }

var _ = command("spttl", -5, ReadOnly|Fast|CatSet, cmdSpttl, KeyAt(1, KeyRO|KeyAccess)).from(4)

func cmdSpttl(c *Call) { c.memberTimes(expireMs) }

var _ = command("sexpiretime", -5, ReadOnly|Fast|CatSet, cmdSexpiretime, KeyAt(1, KeyRO|KeyAccess)).from(4)

func cmdSexpiretime(c *Call) { c.memberTimes(expireUnixSeconds) }

var _ = command("spexpiretime", -5, ReadOnly|Fast|CatSet, cmdSpexpiretime, KeyAt(1, KeyRO|KeyAccess)).from(4)

func cmdSpexpiretime(c *Call) { c.memberTimes(expireUnixMs) }

// memberTimes replies for each member when it expires.
func (c *Call) memberTimes(unit expireUnit) {
	members, ok := c.argMembers()
	if !ok {
		return
	}
	if s, ok := c.readSet(c.Args[1]); ok {
		c.Array(len(members))
		for _, m := range members {
			c.fieldTime(deadlineOfMember(&s, m), unit)
			c.did(stepsFor(len(m)))
		}
	}
}

var _ = command("saddex", -5, Write|DenyOOM|Fast|CatSet, cmdSaddex, KeyAt(1, KeyRW|KeyUpdate)).from(4)

// saddexOptions are the options of SADDEX.
type saddexOptions struct {
	mnx, mxx bool
	newDeadline
}

func (c *Call) parseSaddex() (o saddexOptions, members [][]byte, ok bool) {
	members, ok = c.argMembersAmong(2, "ERR invalid number of members", func(i int) int {
		switch mnx, mxx := c.ArgIs(i, "mnx"), c.ArgIs(i, "mxx"); {
		case !mnx && !mxx:
			return c.argNewDeadline(i, &o.newDeadline)
		case o.mnx || o.mxx:
			c.Err("ERR Only one of MXX or MNX arguments can be specified")
			return 0
		default:
			o.mnx, o.mxx = mnx, mxx
			return 1
		}
	})
	return o, members, ok
}

func cmdSaddex(c *Call) {
	o, members, ok := c.parseSaddex()
	if !ok {
		return
	}
	key := c.Args[1]
	rec, found, ok := c.findSet(key)
	if !ok {
		return
	}
	s := value.ReadSet(rec, found)
	switch {
	case o.mnx && hasAny(c, &s, members), o.mxx && len(skipPresent(c, &s, members)) > 0:
		c.Int(0)
		return
	case !o.expires || o.unixMs > c.DueMs():
		c.addMembers(key, c.editSet(key, rec, found), members, o.newDeadline)
	case hasAny(c, &s, members):
		c.removeMembers(key, rec, members)
		c.sendsMembers("SREM", key, members)
	}
	c.Int(1)
}

// addMembers adds members to a set from editSet, and gives them a deadline that is not past.
func (c *Call) addMembers(key []byte, s value.Set, members [][]byte, d newDeadline) {
	s.Expect(members[0], len(members))
	changed := false
	for _, m := range members {
		if s.Add(m); !d.keepTTL && s.Deadline(m) != d.unixMs {
			s.SetDeadline(m, d.unixMs)
			changed = true
		}
		c.did(4 * stepsFor(len(m)))
	}
	c.save(key, s.Stored())
	if c.sendsMembers("SADD", key, members); changed {
		c.sendsDeadlines(key, d.unixMs, members)
	}
	if c.Notify(NotifySet, "sadd", key); d.expires {
		c.Notify(NotifySet, "sexpire", key)
	}
}
