package core

import (
	"bytes"
	"strings"
	"testing"
)

// One entry came from a leader whose clock was ten years ahead. Then the clock is set back.
func TestClockIsSetBack(t *testing.T) {
	const tenYearsMs = 10 * 365 * 24 * 3600 * 1000
	c := newCrowd(t)
	c.do(1, "XADD s * f before")
	c.nowMs += tenYearsMs
	c.do(1, "XADD s * f ahead")
	c.do(1, "SET k v PX 5000")
	c.do(1, "LOCK l 2000")
	locker := c.block(1, "LOCK l 100000 BLOCK 0")
	call := c.block(1, "BLPOP q 5")
	forEver := c.block(2, "BLPOP q2 0")
	c.batch.Absent(2)
	c.apply(1)
	c.nowMs -= tenYearsMs - 1000
	if err := c.e.Apply(Entry{Index: c.e.Applied() + 1, Term: c.term, UnixMs: c.nowMs, SetsClock: true},
		c); err != nil {
		t.Fatal(err)
	}
	if c.e.ClockMs() != c.nowMs {
		t.Fatalf("the clock is %d, want %d", c.e.ClockMs(), c.nowMs)
	}
	again := mustRestore(t, snapshotBytes(t, c.e))
	if !bytes.Equal(snapshotBytes(t, again), snapshotBytes(t, c.e)) {
		t.Error("the state is not that of its snapshot")
	}
	if at, ok := c.e.Deadline(); !ok || at > c.nowMs+5000 {
		t.Errorf("the next deadline is %d ms away, %v", at-c.nowMs, ok)
	}
	c.nowMs += 4000
	c.apply(1)
	c.answered(call, "")
	if c.late[locker] == nil {
		t.Error("a lock whose holder has died is still there")
	}
	c.nowMs += 1000
	c.apply(1)
	c.answered(call, "*-1 ")
	c.answered(forEver, "")
	c.nowMs += absentMaxMs
	c.apply(1)
	if c.late[forEver] == nil {
		t.Error("a call of an absent process still waits")
	}
	if got := c.do(1, "XADD s * f after"); strings.HasPrefix(got, "-") {
		t.Errorf("XADD after that: %q", got)
	}
	if got := c.do(1, "XLEN s"); got != ":3\r\n" {
		t.Errorf("the stream has %q", got)
	}
	if got := c.do(1, "GET k"); got != "$1\r\nv\r\n" {
		t.Errorf("a key that expires in ten years is %q", got)
	}
}
