package cluster

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// fullCacheRegister is a test state machine that imitates a full cache: each entry that is applied while a snapshot is
// open makes the snapshot retain 16 KiB of old values.
type fullCacheRegister struct{ *register }

type fullCacheSnapshot struct {
	Snapshot
	source  *register
	entries int
}

func (o fullCacheRegister) Snapshot() (Snapshot, error) {
	s, err := o.register.Snapshot()
	return fullCacheSnapshot{s, o.register, len(o.entries)}, err
}

func (o fullCacheSnapshot) Size() int64     { return int64(o.entries) << 16 }
func (o fullCacheSnapshot) Retained() int64 { return int64(len(o.source.entries)-o.entries) << 14 }

const testReserveBytes = 1 << 20

func withFullCache(inMemory bool) func(*Config) {
	return func(cfg *Config) {
		sm := cfg.NewStateMachine
		cfg.NewStateMachine = func(id uint32) StateMachine { return fullCacheRegister{sm(id).(*register)} }
		cfg.InMemory = inMemory
		cfg.Spare = func() MemoryBudget { return MemoryBudget{Reserve: testReserveBytes} }
	}
}

func TestTransferFromAFrozenStateThrottlesWrites(t *testing.T) {
	small := func(cfg *Config) { // The memory budgets are checked after each quarter of SnapshotBytes.
		withFullCache(true)(cfg)
		cfg.SnapshotBytes = 64 << 10
	}
	c, l, f := joinNodeWithData(t, 2<<20, small, func(c *testCluster) { c.net.rate = 2 << 20 })
	in := f.snapshotReceiver.incoming
	most := int64(0)
	longest := c.writeAtFullSpeed(c.node(1), 5*time.Second, func() bool {
		most = max(most, l.backpressure.retainedByViews())
		return f.applied > 0
	})
	if f.snapshotReceiver.acceptedStream != in.stream || most < testReserveBytes/4 || most > testReserveBytes/2 ||
		longest > 500*time.Millisecond {
		t.Errorf("the view retained %d bytes, and writes stood still for %v", most, longest)
	}
	c.until("the view is released", time.Second, func() bool { return len(l.views.all) == 0 })
}

// A new member receives a snapshot of a full cache. The leader throttles writes for a transfer of at least moderate
// speed, which is 256 KiB/s with this SnapshotBytes, but not for a slower transfer.
func TestTransferOfAFullCacheThrottlesWritesUnlessItIsSlow(t *testing.T) {
	tier.Medium(t)
	small := func(cfg *Config) {
		withFullCache(true)(cfg)
		cfg.SnapshotBytes = 64 << 10
	}

	c, _, f := joinNodeWithData(t, 2<<20, small, func(c *testCluster) { c.net.rate = 400 << 10 })
	stream := f.snapshotReceiver.incoming.stream
	c.writeRate(c.node(1), 100, 7*time.Second)
	if f.snapshotReceiver.acceptedStream != stream {
		t.Error("the first copy has not arrived, although the link carries the load")
	}

	c, l, _ := joinNodeWithData(t, 2<<20, small, func(c *testCluster) { c.net.rate = 100 << 10 })
	if rate := c.writeRate(c.node(1), 10, 15*time.Second); rate < 500 {
		t.Errorf("a slow link leaves %.0f of 1000 writes per second", rate)
	}
	if m := l.status().Members[1]; !m.Outpaced || m.Unpaced != "slow" {
		t.Errorf("the status of the slow member is %+v", m)
	}
}

// The new member's link carries less than half of the write load, so the member could never catch up. The leader must
// not throttle writes for it, although the link is otherwise fast enough.
func TestTransferThatIsSlowerThanTheLoadThrottlesNoWrites(t *testing.T) {
	tier.Medium(t)
	small := func(cfg *Config) {
		withFullCache(true)(cfg)
		cfg.SnapshotBytes = 64 << 10
	}

	c, l, _ := joinNodeWithData(t, 8<<20, small, func(c *testCluster) { c.net.rate = 400 << 10 })
	if rate := c.writeRate(c.node(1), 1000, 20*time.Second); rate < 500 {
		t.Errorf("the copies leave %.0f of 1000 writes per second", rate)
	}
	if m := l.status().Members[1]; !m.Outpaced || m.Unpaced != "load" {
		t.Errorf("the status of the member is %+v", m)
	}
}

func TestStalledTransferReleasesItsView(t *testing.T) {
	c, l, _ := joinNodeWithData(t, 1<<20, withFullCache(true), func(c *testCluster) { c.net.rate = 2 << 20 })
	c.node(2).paused = true
	c.writeAtFullSpeed(c.node(1), 3*time.Second, func() bool {
		if n := l.backpressure.retainedByViews(); n > testReserveBytes {
			t.Fatalf("the view retains %d bytes", n)
		}
		return len(l.views.all) == 0
	})
}

// A follower's own snapshot makes no progress. The follower must stop applying entries to stay within its memory
// budget, and must not slow the writes at the leader.
func TestStalledSnapshotOfAFollowerPausesOnlyThatFollower(t *testing.T) {
	tier.Medium(t)
	c := newPriorityCluster(t, 73, 3, withFullCache(false))
	l, f := c.node(1), c.node(2)
	usual := c.writeRate(l, 16<<10, 200*time.Millisecond)
	f.isBackgroundStalled = true
	f.n.Snapshot(1, func(error) {})
	c.writeRate(l, 16<<10, time.Second)
	if rate := c.writeRate(l, 16<<10, 500*time.Millisecond); rate < 0.9*usual {
		t.Errorf("%.0f writes per second, and %.0f before the snapshot", rate, usual)
	}
	if n := f.n.groups.all[1].backpressure.retainedByViews(); n < testReserveBytes/4 || n > testReserveBytes {
		t.Errorf("the view retains %d bytes, and the reserve is %d", n, testReserveBytes)
	}
	f.endStall()
	c.until("the follower has caught up", 5*time.Second, c.settled)
}

// A follower that is catching up applies old entries, so throttling new writes does not slow it. It must pause applying
// entries instead, so that its running snapshot retains a bounded amount of old values.
func TestFollowerThatCatchesUpStaysWithinTheBudgetOfItsSnapshot(t *testing.T) {
	tier.Medium(t)
	const reserve, entries = 4 * testReserveBytes, 600
	c := newPriorityCluster(t, 75, 3, func(cfg *Config) {
		withFullCache(false)(cfg)
		cfg.Spare = func() MemoryBudget { return MemoryBudget{Reserve: reserve} }
	})
	l, f := c.node(1), c.node(2)
	c.commitCopies(1, "first")
	f.isBackgroundStalled = true
	f.n.Snapshot(1, func(error) {})
	f.paused = true
	for range entries {
		l.propose(strings.Repeat("x", 64<<10))
		c.step()
	}
	c.until("the other nodes have the entries", time.Second, func() bool { return len(l.sm.entries) > entries })
	f.paused = false
	b := &f.n.groups.all[1].backpressure
	c.until("the follower has stopped applying", 5*time.Second, func() bool { return b.pausesApply })
	if n := b.retainedByViews(); n > reserve+reserve/4 {
		t.Errorf("the view retains %d bytes, and the reserve is %d", n, reserve)
	}
	f.endStall()
	c.until("the follower has caught up", 5*time.Second, c.settled)
}

// A burst of writes uses up the memory budget of a follower's running snapshot. If the follower serves clients, the
// cluster holds back writes. Otherwise only that follower pauses.
func TestSnapshotOverItsBudgetPausesOnlyAnUnavailableFollower(t *testing.T) {
	for _, isUnavailable := range []bool{false, true} {
		c := newPriorityCluster(t, 77, 3, withFullCache(false))
		l, f := c.node(1), c.node(2)
		c.commitCopies(1, "first")
		c.awaitQuorumWithout(f)
		f.n.Serving().Announce(nodestatus.Serving{Unavailable: isUnavailable})
		f.isBackgroundStalled = true
		f.n.Snapshot(1, func(error) {})

		for range 100 {
			l.propose("x")
		}
		c.run(200 * time.Millisecond)

		isPaused := f.n.groups.all[1].backpressure.pausesApply
		isHeld := l.n.InFlight(1) == WritesHeld
		if isPaused != isUnavailable || isHeld == isUnavailable {
			t.Errorf("unavailable %v: the follower pauses: %v, writes are held: %v", isUnavailable, isPaused, isHeld)
		}
		f.endStall()
	}
}

// Backpressure cannot slow the replay of the log, so a snapshot during the replay would retain the whole old state.
func TestRestartTakesItsSnapshotAfterTheReplay(t *testing.T) {
	tier.Medium(t)
	snapshotBytes := int64(1 << 30)
	c := newTestCluster(t, 74, 1, func(cfg *Config) {
		withFullCache(false)(cfg)
		cfg.SnapshotBytes = snapshotBytes
	})
	const entries = 100
	c.commitCopies(entries, strings.Repeat("x", 256<<10))
	c.kill(1)
	snapshotBytes = 1 << 20
	c.restart(1)
	d := c.node(1)
	d.isBackgroundStalled = true
	g := d.n.groups.all[1]
	c.until("the replay has begun", time.Second, func() bool { return len(d.sm.entries) > 0 })
	if len(d.sm.entries) == entries {
		t.Fatal("the replay took only one turn")
	}
	g.snapshots.tick()
	c.until("the replay has ended", time.Second, func() bool { return len(d.sm.entries) == entries })
	c.until("a snapshot has begun", time.Second, func() bool { return g.snapshots.isTaking })
	if n := g.backpressure.retainedByViews(); n != 0 {
		t.Errorf("the snapshot retains %d bytes", n)
	}
}

func TestViewFileIsReadInAnyOrder(t *testing.T) {
	c := newTestCluster(t, 74, 1, withFullCache(true))
	d := c.node(1)
	for i := range 9 {
		d.propose(fmt.Sprintf("%*d", 1<<16, i))
	}
	c.run(10 * time.Millisecond)
	whole, at := d.readBackupSnapshot()
	f := d.n.groups.all[1].backups.exports[at].view
	r, err := wal.ReadSnap(bytes.NewReader(whole), f.info.FileBytes, "file")
	if err == nil {
		_, err = io.Copy(io.Discard, r)
	}
	if err != nil || int64(len(whole)) != f.info.FileBytes {
		t.Fatalf("%d bytes of %d: %v", len(whole), f.info.FileBytes, err)
	}
	for _, off := range []int{500_000, 400_000, 300_000, 200_000, 100_000, 0, 262_000, len(whole) - 10} {
		b := make([]byte, 5000)
		n, err := f.ReadAt(b, int64(off))
		if !bytes.Equal(b[:n], whole[off:min(off+len(b), len(whole))]) || (n < len(b)) != errors.Is(err, io.EOF) {
			t.Errorf("at %d: %d bytes, %v", off, n, err)
		}
	}
}

// A frozen state that the caller reads, such as for an RDB file for a Redis replica, has the same memory budget as a
// snapshot. Writes are throttled while the reader makes progress, and the state is released when the reader stalls.
func TestFrozenStateOfACallerThrottlesWritesUntilItStalls(t *testing.T) {
	c := newTestCluster(t, 75, 1, func(cfg *Config) {
		withFullCache(true)(cfg)
		cfg.SnapshotBytes = 64 << 10
	})
	d := c.leader()
	for range 32 {
		d.propose("x")
	}
	c.run(10 * time.Millisecond)
	g := d.n.groups.all[1]
	givenUp := 0
	frozen, err := g.sm.Snapshot()
	if err != nil {
		t.Fatal(err)
	}
	state := frozen.(Measured)
	progress, end := d.n.Serving().KeepView(state, func() { givenUp++ })
	defer end()
	written := int64(0)
	piece := make([]byte, 4<<10)
	c.writeAtFullSpeed(d, 5*time.Second, func() bool {
		n, _ := progress.Write(piece)
		written += int64(n)
		return written > state.Size()
	})
	if n := state.Retained(); n < testReserveBytes/4 || n > testReserveBytes/2 || givenUp != 0 {
		t.Errorf("while it is read, the view retains %d bytes, and is given up %d times", n, givenUp)
	}
	c.writeAtFullSpeed(d, 10*time.Second, func() bool { return len(g.views.all) == 0 })
	if givenUp != 1 {
		t.Errorf("without progress, the view is given up %d times", givenUp)
	}
}
