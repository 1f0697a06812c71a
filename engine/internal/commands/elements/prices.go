package elements

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// AffordsFloats prices and counts the addition of two numbers. Only a number with an exponent or very many digits takes
// notable time, since the result can have 5,000 digits. If AffordsFloats returns false, the handler must return.
func AffordsFloats(c *core.Call, a, b []byte) bool {
	const shortMax, price = 64, 4 * core.PriceMin
	if len(a)+len(b) <= shortMax && !bytes.ContainsAny(a, "eEpP") && !bytes.ContainsAny(b, "eEpP") {
		return true
	}
	if !core.Affords(c, price) {
		return false
	}
	c.CountSteps(price)
	return true
}

// movedMin is the least memory that is priced for the copies of elements on their way to another key.
const movedMin = 1 << 20

// AffordsMove prices moving n elements of a key to another one. If it returns false, the handler must return.
func AffordsMove(c *core.Call, from core.Record, n int) bool {
	const overhead = 48 // of the copy of an element
	bytes := n * (overhead + from.Size()/value.Len(from))
	return core.Affords(c, 4*n+bytes/core.BytesPerStep) && (bytes < movedMin || c.Fits(bytes))
}

// MovesMany is for the rows of commands that call AffordsMove for the key at their first argument.
func MovesMany(c *core.Call) bool {
	rec, found := c.Peek(c.Args[1])
	return found && rec.Size() >= movedMin/32 || c.HasReplicas()
}

// StepsToWalk returns the work of going through all elements of a key, or 0 if it is absent.
func StepsToWalk(c *core.Call, key []byte) int {
	if rec, found := c.Peek(key); found {
		return value.Len(rec) + rec.Size()/core.BytesPerStep
	}
	return 0
}

// ChangeSize returns how many of the n elements that a command removes from a key go in one change, and the steps for
// that change. They are fewer than ChangeMax if they are large.
func ChangeSize(rec core.Record, n int) (some, steps int) {
	if n == 1 {
		return 1, 1
	}
	const bytesMax = 1 << 20
	size := rec.Size() / value.Len(rec)
	some = min(n, core.ChangeMax, 1+bytesMax/(1+size))
	return some, some * core.StepsFor(size)
}

// AnyOf is slices.ContainsFunc for a lookup of each argument, which counts its steps.
func AnyOf(c *core.Call, args [][]byte, f func(arg []byte) bool) bool {
	return slices.ContainsFunc(args, func(arg []byte) bool {
		c.CountSteps(core.StepsFor(len(arg)))
		return f(arg)
	})
}
