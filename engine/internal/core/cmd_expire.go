package core

import (
	"math"
)

// This file has the expiry commands. A relative expiry time is added to the log entry's time. A remaining TTL is
// computed from the clock of the node that replies.

var _ = Register("expire", -3, Write|Fast|CatKeyspace, cmdExpire, KeyAt(1, KeyRW|KeyUpdate)).SentBy(ReplicateDeadline)

func cmdExpire(c *Call) { c.expire(ExpireSeconds) }

var _ = Register("pexpire", -3, Write|Fast|CatKeyspace, cmdPexpire, KeyAt(1, KeyRW|KeyUpdate)).SentBy(ReplicateDeadline)

func cmdPexpire(c *Call) { c.expire(ExpireMs) }

var _ = Register("expireat", -3, Write|Fast|CatKeyspace, cmdExpireat, KeyAt(1, KeyRW|KeyUpdate)).
	SentBy(ReplicateDeadline)

func cmdExpireat(c *Call) { c.expire(ExpireUnixSeconds) }

var _ = Register("pexpireat", -3, Write|Fast|CatKeyspace, cmdPexpireat, KeyAt(1, KeyRW|KeyUpdate)).
	SentBy(ReplicateDeadline)

func cmdPexpireat(c *Call) { c.expire(ExpireUnixMs) }

// ExpireConditions are the options NX, XX, GT and LT of the commands that set expiry times.
type ExpireConditions struct{ NX, XX, GT, LT bool }

func (c *Call) parseExpireConditions() (o ExpireConditions, ok bool) {
	for _, a := range c.Args[3:] {
		switch {
		case EqualFold(a, "nx"):
			o.NX = true
		case EqualFold(a, "xx"):
			o.XX = true
		case EqualFold(a, "gt"):
			o.GT = true
		case EqualFold(a, "lt"):
			o.LT = true
		default:
			c.Err(Error(OneLine("ERR Unsupported option " + string(Truncate(a, len(a))))))
			return o, false
		}
	}
	if o.NX && (o.XX || o.GT || o.LT) {
		c.Err("ERR NX and XX, GT or LT options at the same time are not compatible")
		return o, false
	}
	if o.GT && o.LT {
		c.Err("ERR GT and LT options at the same time are not compatible")
		return o, false
	}
	return o, true
}

// Allow reports whether the conditions permit changing an expiry time from old to new. If old is 0, the key does not
// expire, which compares as later than any time.
func (o ExpireConditions) Allow(old, new int64) bool {
	switch {
	case o.NX && old != 0, o.XX && old == 0:
		return false
	case o.GT && (old == 0 || new <= old):
		return false
	case o.LT && old != 0 && new >= old:
		return false
	}
	return true
}

func (c *Call) expire(unit ExpireUnit) {
	o, ok := c.parseExpireConditions()
	if !ok {
		return
	}
	n, ok := c.ArgInt(2)
	if !ok {
		return
	}
	unixMs, ok := c.ToUnixMs(n, unit)
	if !ok {
		c.Err(InvalidExpireError(c.cmd))
		return
	}
	key := c.Args[1]
	rec, found := c.Lookup(key)
	if !found || !o.Allow(DeadlineOf(rec), unixMs) {
		c.Int(0)
		return
	}
	if unixMs <= c.dueMs {
		if c.e.locks.has(rec) { // The release of a lock is as durable as its extension.
			c.promise()
		}
		c.Delete(key)
		c.Notify(NotifyGeneric, "del", key)
	} else {
		c.SetDeadline(key, unixMs)
		c.Notify(NotifyGeneric, "expire", key)
	}
	c.Int(1)
}

var _ = Register("persist", 2, Write|Fast|CatKeyspace, cmdPersist, KeyAt(1, KeyRW|KeyUpdate)).SentBy(ReplicateDeadline)

func cmdPersist(c *Call) {
	key := c.Args[1]
	if rec, found := c.Lookup(key); !found || DeadlineOf(rec) == 0 {
		c.Int(0)
		return
	}
	c.SetDeadline(key, 0)
	c.Notify(NotifyGeneric, "persist", key)
	c.Int(1)
}

var _ = Register("ttl", 2, ReadOnly|Fast|CatKeyspace, cmdTtl, KeyAt(1, KeyRO|KeyAccess))

func cmdTtl(c *Call) { c.ttl(func(leftMs int64) int64 { return leftMs/1000 + (leftMs%1000+500)/1000 }) }

var _ = Register("pttl", 2, ReadOnly|Fast|CatKeyspace, cmdPttl, KeyAt(1, KeyRO|KeyAccess))

func cmdPttl(c *Call) { c.ttl(func(leftMs int64) int64 { return leftMs }) }

func (c *Call) ttl(show func(leftMs int64) int64) {
	rec, found := c.Lookup(c.Args[1])
	switch {
	case !found:
		c.Int(-2)
	case DeadlineOf(rec) == 0:
		c.Int(-1)
	default:
		c.Int(show(max(DeadlineOf(rec)-c.shownMs, 0)))
	}
}

var _ = Register("expiretime", 2, ReadOnly|Fast|CatKeyspace, cmdExpiretime, KeyAt(1, KeyRO|KeyAccess))

func cmdExpiretime(c *Call) { c.expireTime(1000) }

var _ = Register("pexpiretime", 2, ReadOnly|Fast|CatKeyspace, cmdPexpiretime, KeyAt(1, KeyRO|KeyAccess))

func cmdPexpiretime(c *Call) { c.expireTime(1) }

func (c *Call) expireTime(unitMs int64) {
	rec, found := c.Lookup(c.Args[1])
	switch {
	case !found:
		c.Int(-2)
	case DeadlineOf(rec) == 0:
		c.Int(-1)
	case DeadlineOf(rec) > math.MaxInt64-unitMs/2:
		c.Int(DeadlineOf(rec) / unitMs)
	default:
		c.Int((DeadlineOf(rec) + unitMs/2) / unitMs)
	}
}
