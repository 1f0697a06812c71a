package core

import (
	"bytes"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// One entry came from a leader whose clock was ten years ahead. Then the clock is set back.
func TestClockIsSetBack(t *testing.T) {
	const tenYearsMs = 10 * 365 * 24 * 3600 * 1000
	c := newBlockingNode(t)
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
	c.wantReply(call, "")
	if c.unblockedReplies[locker] == nil {
		t.Error("a lock whose holder has died is still there")
	}
	c.nowMs += 1000
	c.apply(1)
	c.wantReply(call, "*-1 ")
	c.wantReply(forEver, "")
	c.nowMs += absenceTimeoutMs
	c.apply(1)
	if c.unblockedReplies[forEver] == nil {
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

func TestIndexTimesAreAccurateAtEveryAge(t *testing.T) {
	const dayMs = 24 * 3600 * 1000
	const entries = 200_000
	random := rand.New(rand.NewPCG(1, 2))

	for _, c := range []struct {
		name    string
		pauseMs func(index int) int64
	}{
		{"busy for hours", func(int) int64 { return 300 }},
		{"busy for days", func(int) int64 { return 1000 }},
		{"quiet for a century", func(int) int64 { return dayMs / 5 }},
		{"bursts", func(int) int64 { return 1 << random.IntN(28) }},
		{"busy after quiet years", func(index int) int64 { return 1000 + dayMs>>(index/2000) }},
	} {
		var times indexTimes
		var written []int64
		nowMs := int64(testStartMs)
		for index := range entries {
			nowMs += c.pauseMs(index)
			written = append(written, nowMs)
			times.note(uint64(index), nowMs, Level)
			if len(times.samples) > timeMarksMax {
				t.Fatalf("%s: %d samples", c.name, len(times.samples))
			}
		}

		for index, writtenMs := range written {
			ageMs := nowMs - writtenMs
			excessMs := writtenMs - times.timeOf(uint64(index), 0)
			if excessMs < 0 || excessMs > max(1000, ageMs/32) {
				t.Fatalf("%s: an age of %d ms is wrong by %d ms", c.name, ageMs, excessMs)
			}
		}
	}
}

// The cluster gets a write every five minutes for 100 days, and restarts on day 70. The key is written on day 40, so it
// has been idle for 60 days. Level 10 wrongly reports 100 days.
func TestIdleTimeOfOldKeyIsRightFromLevel11(t *testing.T) {
	const daySeconds, pauseSeconds = 24 * 3600, 300

	for level, wantDays := range map[int][2]int{10: {100, 100}, 11: {60, 61}} {
		n := newNode(t)
		for day := range 100 {
			switch day {
			case 40:
				n.atLevel(level, "SET", "key", "v")
			case 70:
				n.e = mustRestore(t, snapshotBytes(t, n.e))
			}
			for range daySeconds / pauseSeconds {
				n.atLevel(level, "SET", "other", "v")
				n.nowMs += pauseSeconds * 1000
			}
		}

		reply := n.atLevel(level, "OBJECT", "IDLETIME", "key")
		seconds, err := strconv.Atoi(strings.Trim(reply, ":\r\n"))
		days := seconds / daySeconds
		if err != nil || days < wantDays[0] || days > wantDays[1] {
			t.Errorf("level %d: the reply is %q, want a number of days in %v", level, reply, wantDays)
		}
	}
}
