package input

import (
	"slices"
	"time"
)

// Budget shares memory among requests. The size of a request is often unknown until its end, so a claim can grow. These
// rules apply:
//
//   - A claim comes from the reserve while it is small beside the free part of the reserve. Growing claims thus always
//     leave room for smaller ones, and a request of medium size does not wait behind large uploads.
//   - All other claims share the room, in the order of their arrival.
//   - The oldest holder of the room gets whatever it asks for, so that requests that each hold a part of their memory
//     cannot deadlock. The claims therefore exceed the room by at most one request.
//   - A holder of the room must make progress while other claims wait (IsStalled).
//
// The zero value is an empty budget.
type Budget struct {
	holders, waiting []*Claim // of the room, the oldest first
	held, reserved   int
}

// Claim is the share of one request. The zero value holds nothing.
type Claim struct {
	size            int
	isHolder, waits bool

	level, moved int           // the last argument of IsStalled, and the sum of its changes in the present period
	idle         time.Duration // the length of that period so far
}

const (
	reserveBytes = 8 << 20
	reserveShare = 4 // A claim takes at most one part in so many of the free reserve.

	// While other claims wait, a holder must move StrideBytes within StallTime.
	StrideBytes = 256 << 10
	StallTime   = 5 * time.Second
)

// Ask reports whether the claim now covers size bytes. Otherwise the claim keeps its memory and its place in the queue,
// and the caller asks again later. room is the memory for all holders together.
func (b *Budget) Ask(c *Claim, size, room int) bool {
	growth := size - c.size
	isNext := len(b.waiting) == 0 || b.waiting[0] == c
	hasRoom := len(b.holders) == 0 || b.held+size <= room // the first holder may exceed the room
	switch {
	case growth <= 0:
	case !c.isHolder && size <= (reserveBytes-b.reserved+c.size)/reserveShare:
		// A small claim comes from a separate reserve, so that the claim does not wait behind large uploads.
		b.reserved += growth
	case c.isHolder && (b.holders[0] == c || b.held+growth <= room):
		b.held += growth
	case !c.isHolder && isNext && hasRoom:
		// The claim moves from the reserve to the room, and thereby becomes a holder.
		b.reserved -= c.size
		b.held += size
		b.holders = append(b.holders, c)
		c.isHolder = true
	default:
		if !c.waits {
			b.waiting = append(b.waiting, c)
			c.waits = true
		}
		return false
	}

	c.size = max(c.size, size)
	b.endWait(c)
	return true
}

// Release returns the memory of a claim, and takes the claim out of the queue.
func (b *Budget) Release(c *Claim) {
	b.endWait(c)
	if c.isHolder {
		b.holders = without(b.holders, c)
		b.held -= c.size
	} else {
		b.reserved -= c.size
	}
	*c = Claim{}
}

func (b *Budget) endWait(c *Claim) {
	if c.waits {
		b.waiting = without(b.waiting, c)
		c.waits = false
	}
}

func without(list []*Claim, c *Claim) []*Claim {
	i := slices.Index(list, c)
	return slices.Delete(list, i, i+1)
}

// Held returns the bytes that the holders of the room have claimed.
func (b *Budget) Held() int { return b.held }

// IsStalled notes that a request has waited for its client for some more time, and reports whether the request must
// end because it holds up other claims. level is a number that changes by one for each byte that the client moves.
func (b *Budget) IsStalled(c *Claim, level int, elapsed time.Duration) bool {
	c.moved += max(level-c.level, c.level-level)
	c.level = level
	c.idle += elapsed
	if !c.isHolder || len(b.waiting) == 0 || c.moved >= StrideBytes {
		c.moved = 0
		c.idle = 0
	}
	return c.idle > StallTime
}
