package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"
)

// slowRegister is a state machine whose entries wait until the test finishes them.
type slowRegister struct {
	*register
	backlog   []Entry
	applyTime time.Duration
	before    func(*Entry)
}

func (s *slowRegister) Apply(run []Entry) error {
	if s.backlog = append(s.backlog, run...); len(s.backlog) == len(run) {
		s.before(&s.backlog[0])
	}
	return nil
}
func (s *slowRegister) ApplyTime() time.Duration                 { return s.applyTime }
func (s *slowRegister) BeforeEntry(f func(*Entry))               { s.before = f }
func (s *slowRegister) Forecast([]byte) (mayWait, isLikely bool) { return false, false }
func (s *slowRegister) Checkpoint() Measured {
	return registerCheckpoint{slices.Clone(s.entries), new(int)}
}

// finish applies the next entry, which counts as a second of work, and lets some ticks pass.
func (s *slowRegister) finish(c *testCluster) {
	e := s.backlog[0]
	s.backlog = s.backlog[1:]
	s.applyTime = s.applyTime + time.Second
	if err := s.register.Apply([]Entry{e}); err != nil {
		c.t.Fatal(err)
	}
	if len(s.backlog) > 0 {
		s.before(&s.backlog[0])
	}
	c.node(1).kicked = true
	c.run(100 * time.Millisecond)
}

// newSlowNode returns a single node with a backlog of so many small entries.
func newSlowNode(t *testing.T, entries int) (c *testCluster, state func() *slowRegister) {
	var s *slowRegister
	c = newTestCluster(t, 31, 1, func(cfg *Config) {
		plain := cfg.NewStateMachine
		cfg.NewStateMachine = func(group uint32) StateMachine {
			s = &slowRegister{register: plain(group).(*register)}
			return s
		}
		cfg.Behind = func(group uint32) (behind, full bool) { return group != 0 && len(s.backlog) > 0, false }
	})
	for i := range entries {
		c.node(1).propose(fmt.Sprint(i))
	}
	c.until("the entries are committed", time.Minute, func() bool { return len(s.backlog) == entries })
	return c, func() *slowRegister { return s }
}

// A state machine that never catches up gets snapshots, so that a restart repeats less than 30 s of its work.
func TestApplyTimeMakesASnapshotDue(t *testing.T) {
	c, state := newSlowNode(t, 100)
	g := c.node(1).n.groups.all[1]
	snapshots := map[uint64]bool{}
	for range 90 {
		index := state().backlog[0].Index
		state().finish(c)
		snapshots[g.snapshots.index] = true
		if index-g.snapshots.index >= 30 {
			t.Fatalf("after entry %d, the snapshot ends at %d", index, g.snapshots.index)
		}
	}
	if taken := len(snapshots) - 1; taken > 4 {
		t.Errorf("%d snapshots in 90 s of work", taken)
	}
	c.kill(1)
	c.restart(1)
	c.until("the replay is handed out", time.Minute, func() bool {
		return len(state().entries)+len(state().backlog) == 100
	})
	if restored := len(state().entries); restored <= 60 || restored > 90 {
		t.Errorf("the snapshot has %d of the 90 applied entries", restored)
	}
	for len(state().backlog) > 0 {
		state().finish(c)
	}
	var want []string
	for i := range 100 {
		want = append(want, fmt.Sprint(i))
	}
	if !slices.Equal(state().entries, want) {
		t.Errorf("after a restart: %q", state().entries)
	}
}

// After a snapshot that took a minute, the next one waits for two minutes of work.
func TestSlowSnapshotsAreRare(t *testing.T) {
	c, state := newSlowNode(t, 200)
	d := c.node(1)
	d.delay = true
	untilSnapshot := func() (work int) {
		for ; len(d.delayed) == 0; work++ {
			state().finish(c)
		}
		return work
	}
	untilSnapshot()
	c.run(time.Minute)
	d.endStall()
	c.run(time.Second)
	d.delay = true
	if work := untilSnapshot(); work < 115 || work > 155 {
		t.Errorf("the next snapshot began after %d s of work", work)
	}
}
