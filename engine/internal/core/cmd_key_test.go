package core

import (
	"strings"
	"testing"
)

// COPY shares the bytes of a large string between both keys. A write to one key must not change the other.
func TestCopyOfALargeStringIsIndependent(t *testing.T) {
	n := newNode(t)
	n.want("SETRANGE a 99999 x", ":100000")
	n.want("COPY a b", ":1")
	n.want("COPY a c", ":1")
	n.want("MOVE c 1", ":1")
	n.want("SETRANGE a 99999 y", ":100000")
	n.want("APPEND b z", ":100001")
	n.want("GETRANGE a 99999 -1", "$1 y")
	n.want("GETRANGE b 99999 -1", "$2 xz")
	n.want("COPY a d", ":1")
	n.doWords("SET", "a", strings.Repeat("w", 100_000))
	n.want("GETRANGE d 99999 -1", "$1 y")
	n.wantInDB(1, "GETRANGE c 99999 -1", "$1 x")
}

// A timeout in whole seconds takes a fast path without extended precision, which must give the same deadline.
func TestIntegerTimeoutMatchesExtendedPrecision(t *testing.T) {
	for _, seconds := range []string{"0", "1", "86400", "9223372036854", "9223372036854775", "9223372036854776", "-1"} {
		var deadlines [2]int64
		var valid [2]bool
		for i, text := range []string{seconds, seconds + ".0"} {
			c := Call{Reply: Discard, Args: args(text), nowMs: 1_700_000_000_000}
			deadlines[i], valid[i] = c.ArgTimeout(0)
		}
		if deadlines[0] != deadlines[1] || valid[0] != valid[1] {
			t.Errorf("%s seconds: deadlines %v, valid %v", seconds, deadlines, valid)
		}
	}
}
