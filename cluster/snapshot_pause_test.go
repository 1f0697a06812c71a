package cluster

import (
	"bytes"
	"slices"
	"testing"
	"time"
)

func TestSnapshotPausesOnlyUnderWritesAndWithSpareMemory(t *testing.T) {
	// each entry retains 16 KiB
	const restingEntries = (testReserveBytes - testReserveBytes/4) / snapshotPauseShare >> 14

	for _, test := range []struct {
		name      string
		entries   int
		isAwaited bool
		rests     int
	}{
		{name: "an idle node"},
		{name: "writes", entries: 1, rests: 1},
		{name: "the last memory to spare", entries: restingEntries, rests: 1},
		{name: "too many old values", entries: restingEntries + 1},
		{name: "a waiting peer", entries: 1, isAwaited: true},
	} {
		t.Run(test.name, func(t *testing.T) {
			rests := 0
			c := newTestCluster(t, 78, 1, func(cfg *Config) {
				withFullCache(false)(cfg)
				cfg.Sleep = func(time.Duration) { rests++ }
			})
			c.commitCopies(1, "first")
			d := c.node(1)
			s := &d.n.groups.all[1].snapshots

			d.isBackgroundStalled = true
			d.n.Snapshot(1, func(error) {})
			d.isBackgroundStalled = false
			s.isAwaited = test.isAwaited
			for range test.entries {
				d.propose("x")
			}
			c.run(200 * time.Millisecond)

			d.endStall()
			c.until("the snapshot is written", time.Second, func() bool { return !s.isTaking })
			if rests != test.rests {
				t.Errorf("the snapshot has rested %d times, want %d", rests, test.rests)
			}
		})
	}
}

func TestSnapshotPauseTakesHalfAsLongAsTheWorkBeforeIt(t *testing.T) {
	var now time.Duration
	var slept []time.Duration
	cfg := &Config{
		Clock: func() time.Duration { return now },
		Sleep: func(d time.Duration) {
			slept = append(slept, d)
			now += d
		},
	}
	var rests snapshotPauses
	var file bytes.Buffer
	w := rests.writer(&file, cfg)

	for _, step := range []struct {
		work        time.Duration
		isRequested bool
	}{{20 * time.Millisecond, true}, {10 * time.Millisecond, false}, {30 * time.Millisecond, true}, {time.Hour, true}} {
		now += step.work
		if step.isRequested {
			rests.isRequested.Store(true)
		}
		if _, err := w.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
	}

	want := []time.Duration{10 * time.Millisecond, 20 * time.Millisecond, snapshotPauseMax}
	if !slices.Equal(slept, want) || file.String() != "xxxx" {
		t.Errorf("the rests took %v, want %v; the file holds %q", slept, want, &file)
	}
}
