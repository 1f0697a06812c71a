package elements

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// These are the codes with which expiry commands such as HEXPIRE and HTTL reply for each hash field or set member.
const (
	FieldAbsent  = -2
	FieldLasting = -1 // The field has no expiry time.
	FieldKept    = 0  // The condition NX, XX, GT or LT was not met.
	FieldChanged = 1
	FieldDeleted = 2 // The field was deleted, for example by an expiry time in the past.
)

// DistantMs is a Unix time in the year 2286, which Redis replicas get as the expiry time of a field or member just
// before that time is removed. A lagging replica ignores the removal of a time that has passed, but accepts a later
// time. Sending the field again would work too, but its value may be large.
const DistantMs = 10_000_000_000_000

// ArgFieldDeadline parses argument i as the expiry time of a hash field or set member, and converts the time to Unix
// milliseconds. If ok is false, ArgFieldDeadline has replied with an error.
func ArgFieldDeadline(c *core.Call, i int, unit core.ExpireUnit) (unixMs int64, ok bool) {
	n, ok := c.ArgInt(i)
	if !ok {
		return 0, false
	}
	if n < 0 {
		c.Err("ERR invalid expire time, must be >= 0")
		return 0, false
	}
	unixMs, ok = c.ToUnixMs(n, unit)
	switch {
	// A Valkey primary allows later expiry times, so they are clamped instead of refused.
	case ok && c.IsFromPrimary():
		unixMs = min(unixMs, value.FieldDeadlineMax)
	case !ok || unixMs > value.FieldDeadlineMax:
		c.Err(core.InvalidExpireError(c.Command()))
		return 0, false
	}
	return unixMs, true
}

// DecideExpiry returns the function that decides whether a field or a member gets the expiry time unixMs.
func DecideExpiry(c *core.Call, unixMs int64, o ExpireConditions) func(deadline int64) int64 {
	return func(deadline int64) int64 {
		switch {
		case deadline == FieldAbsent:
			return FieldAbsent
		case !o.Allow(max(deadline, 0), unixMs):
			return FieldKept
		case unixMs <= c.DueMs():
			return FieldDeleted
		}
		return FieldChanged
	}
}

// DecidePersist returns the reply code for removing the expiry time of a hash field or set member: FieldChanged if
// deadline is a time, and otherwise deadline itself (FieldAbsent or FieldLasting).
func DecidePersist(deadline int64) int64 {
	if deadline < 0 {
		return deadline
	}
	return FieldChanged
}

// FieldChange describes how a command such as HEXPIRE or HGETDEL changes each hash field or set member that it names.
type FieldChange struct {
	// Decide receives a field's expiry time in Unix milliseconds, or FieldAbsent or FieldLasting. It returns the reply
	// code, which also selects the action, such as FieldChanged or FieldDeleted.
	Decide func(deadline int64) int64
	// UnixMs is the new expiry time of fields for which Decide returns FieldChanged. Zero removes the expiry time.
	UnixMs int64
	// Event is the keyspace event to send. If a field is deleted, the event for a deletion is sent instead.
	Event string
	// Values makes the command reply with the values of the fields instead of the codes from Decide.
	Values bool
}

// ReplyFieldTimes replies with an array that has the expiry time of each field or member, or FieldAbsent or
// FieldLasting, as deadlineOf returns them. A fraction of a second is rounded up.
func ReplyFieldTimes(c *core.Call, fields [][]byte, unit core.ExpireUnit, deadlineOf func(field []byte) int64) {
	c.Array(len(fields))
	for _, field := range fields {
		deadline := deadlineOf(field)
		if deadline > 0 && (unit == core.ExpireSeconds || unit == core.ExpireMs) {
			deadline = max(deadline-c.ShownMs(), 0)
		}
		if deadline > 0 && (unit == core.ExpireSeconds || unit == core.ExpireUnixSeconds) {
			deadline = (deadline + 999) / 1000
		}
		c.Int(deadline)
		c.CountSteps(core.StepsFor(len(field)))
	}
}

// ArgCondition returns the condition NX, XX, GT or LT at argument i, or no condition for any other word.
func ArgCondition(c *core.Call, i int) ExpireConditions {
	return ExpireConditions{NX: c.ArgIs(i, "nx"), XX: c.ArgIs(i, "xx"), GT: c.ArgIs(i, "gt"), LT: c.ArgIs(i, "lt")}
}

// NewDeadline is the expiry option of HSETEX or SADDEX, which applies to the fields or members that the command
// writes.
type NewDeadline struct {
	Expires bool // Expires is true if the elements expire at UnixMs.
	UnixMs  int64
	KeepTTL bool
}

// ArgNewDeadline parses EX, PX, EXAT, PXAT or KEEPTTL at argument i into d, and returns the number of arguments
// consumed. If it returns 0, it has replied with an error.
func ArgNewDeadline(c *core.Call, i int, d *NewDeadline) int {
	switch unit := core.ExpireUnitOf(c.Args[i]); {
	case unit == core.ExpireNone && !c.ArgIs(i, "keepttl"):
		c.Err(UnknownArgumentError(c.Args[i]))
	case d.Expires || d.KeepTTL:
		c.Err("ERR Only one of EX, PX, EXAT, PXAT or KEEPTTL arguments can be specified")
	case unit == core.ExpireNone:
		d.KeepTTL = true
		return 1
	case i+1 == len(c.Args):
		c.Err("ERR missing expire time")
	default:
		if d.UnixMs, d.Expires = ArgFieldDeadline(c, i+1, unit); d.Expires {
			return 2
		}
	}
	return 0
}

// UnknownArgumentError returns the reply to an option that the command does not have.
func UnknownArgumentError(arg []byte) core.Error {
	return core.Error(core.OneLine("ERR unknown argument: " + string(core.Truncate(arg, len(arg)))))
}

// ExpireConditions are the options NX, XX, GT and LT of the commands that set expiry times.
type ExpireConditions struct{ NX, XX, GT, LT bool }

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
