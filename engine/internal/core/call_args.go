package core

import (
	"math"
	"math/big"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Arguments that commands of several families have in common: timeouts, expiry times, cursors and ranges.

const (
	errTimeoutFloat    Error = "ERR timeout is not a float or out of range"
	errTimeoutInt      Error = "ERR timeout is not an integer or out of range"
	errTimeoutRange    Error = "ERR timeout is out of range"
	errTimeoutNegative Error = "ERR timeout is negative"
)

// argTimeout reads argument i as seconds and returns the time at which they are
// over; 0 is never. Parts of a millisecond count as a whole one. It computes in
// extended precision, as Redis does.
func (c *Call) argTimeout(i int) (deadlineMs int64, ok bool) {
	if c.serving != nil {
		return 0, true // the call has waited; its deadline is known
	}
	if seconds, isInt := value.ParseInt(c.Args[i]); isInt && seconds >= 0 && seconds <= math.MaxInt64/1000 {
		return c.deadlineAfter(seconds * 1000)
	}
	var x longDouble
	if !x.parse(c.Args[i]) {
		c.Err(errTimeoutFloat)
		return 0, false
	}
	if x.inf {
		if c.Args[i][0] == '-' {
			c.Err(errTimeoutNegative)
		} else {
			c.Err(errTimeoutRange)
		}
		return 0, false
	}
	x.f.Mul(&x.f, new(big.Float).SetPrec(longDoubleBits).SetInt64(1000))
	ms, exact := x.f.Int64()
	if !x.f.IsInt() && x.f.Sign() > 0 {
		ms++
	} else if x.f.IsInt() && exact != big.Exact && x.f.Sign() > 0 {
		c.Err(errTimeoutRange)
		return 0, false
	}
	return c.deadlineAfter(ms)
}

// argTimeoutMs is argTimeout for milliseconds.
func (c *Call) argTimeoutMs(i int) (deadlineMs int64, ok bool) {
	if c.serving != nil {
		return 0, true
	}
	ms, isInt := value.ParseInt(c.Args[i])
	if !isInt {
		c.Err(errTimeoutInt)
		return 0, false
	}
	return c.deadlineAfter(ms)
}

func (c *Call) deadlineAfter(ms int64) (deadlineMs int64, ok bool) {
	switch {
	case ms < 0:
		c.Err(errTimeoutNegative)
		return 0, false
	case ms == 0:
		return 0, true
	case ms > 1<<63-1-c.nowMs:
		c.Err(errTimeoutRange)
		return 0, false
	}
	return c.nowMs + ms, true
}

// errLexRange is the reply to an argument that lexBound refuses.
const errLexRange Error = "ERR min or max not valid string range item"

// EqualFold reports whether b is a word, in any case. REQUIRES: word is in lower case.
func EqualFold(b []byte, word string) bool {
	if len(b) != len(word) {
		return false
	}
	for i := 0; i < len(b); i++ {
		c := b[i]
		if 'A' <= c && c <= 'Z' {
			c += 'a' - 'A'
		}
		if c != word[i] {
			return false
		}
	}
	return true
}
