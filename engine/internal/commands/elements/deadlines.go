package elements

import (
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// What the commands reply for a field.
const (
	FieldAbsent  = -2
	FieldLasting = -1 // it has no deadline
	FieldKept    = 0  // a condition was not met
	FieldChanged = 1
	FieldDeleted = 2 // the deadline is in the past
)

// ArgFieldDeadline reads the deadline of a field. If it returns false, it has replied with an error.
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
	case ok && c.IsFromPrimary(): // a Valkey has later ones
		unixMs = min(unixMs, value.FieldDeadlineMax)
	case !ok || unixMs > value.FieldDeadlineMax:
		c.Err(core.InvalidExpireError(c.Command()))
		return 0, false
	}
	return unixMs, true
}

// DecideExpiry returns the function that decides whether a field or a member gets the expiry time unixMs.
func DecideExpiry(c *core.Call, unixMs int64, o core.ExpireConditions) func(deadline int64) int64 {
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

// DecidePersist decides whether a field or a member loses its expiry time.
func DecidePersist(deadline int64) int64 {
	if deadline < 0 {
		return deadline
	}
	return FieldChanged
}

// FieldChange is what a command does with each of some fields, or members of a set.
type FieldChange struct {
	Decide func(deadline int64) int64 // gets what deadlineOfField returns, and returns one of the codes above
	UnixMs int64                      // the deadline after FieldChanged; 0: none
	Event  string                     // unless a field is deleted
	Values bool                       // the reply has the values, not the codes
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
func ArgCondition(c *core.Call, i int) core.ExpireConditions {
	return core.ExpireConditions{NX: c.ArgIs(i, "nx"), XX: c.ArgIs(i, "xx"), GT: c.ArgIs(i, "gt"), LT: c.ArgIs(i, "lt")}
}

// NewDeadline says when the fields that HSETEX stores expire, or the members that SADDEX adds.
type NewDeadline struct {
	Expires bool // at UnixMs
	UnixMs  int64
	KeepTTL bool
}

// ArgNewDeadline reads EX and the like, or KEEPTTL, at argument i, and returns how many arguments that are; 0: it has
// replied with an error.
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
