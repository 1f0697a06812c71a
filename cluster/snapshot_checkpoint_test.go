package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// scriptRegister is a test state machine that imitates long scripts. An entry that begins with "script" stays
// unfinished (open) until an entry "verdict" follows in the log.
type scriptRegister struct {
	*register
	backlog                           []Entry
	isOpen                            bool
	beforeEntry                       func(*Entry)
	checkpointsTaken, checkpointsOpen int // the numbers of all checkpoints, and of those that are not released yet
}

func (s *scriptRegister) BeforeEntry(f func(*Entry)) { s.beforeEntry = f }

func (s *scriptRegister) Forecast(data []byte) (mayWait, isLikely bool) {
	return strings.Contains(string(data), "script"), strings.Contains(string(data), "unproven")
}

func (s *scriptRegister) Checkpoint() Measured {
	s.checkpointsTaken, s.checkpointsOpen = s.checkpointsTaken+1, s.checkpointsOpen+1
	return registerCheckpoint{slices.Clone(s.entries), &s.checkpointsOpen}
}

func (s *scriptRegister) Apply(run []Entry) error {
	isVerdict := func(e Entry) bool { return string(e.Data) == "verdict" }
	for s.backlog = append(s.backlog, run...); len(s.backlog) > 0; s.backlog = s.backlog[1:] {
		if !s.isOpen {
			s.beforeEntry(&s.backlog[0])
			// The entry changes the state now, but no snapshot may show the change while the entry is open.
			if err := s.register.Apply(s.backlog[:1]); err != nil {
				return err
			}
		}
		s.isOpen = strings.HasPrefix(string(s.backlog[0].Data), "script") && !slices.ContainsFunc(s.backlog, isVerdict)
		if s.isOpen {
			break
		}
	}
	return nil
}

type registerCheckpoint struct {
	registerSnapshot
	checkpointsOpen *int
}

func (r registerCheckpoint) Release()      { *r.checkpointsOpen-- }
func (registerCheckpoint) Size() int64     { return 1 }
func (registerCheckpoint) Retained() int64 { return 0 }

func newScriptCluster(t *testing.T, nodes int, inMemory bool) *testCluster {
	c := newTestCluster(t, 64, nodes, func(cfg *Config) {
		cfg.SnapshotBytes = 4 << 10
		cfg.TailEntries = 16
		cfg.PartBytes = 1 << 10
		cfg.InMemory = inMemory
		s := &scriptRegister{}
		plain := cfg.NewStateMachine
		cfg.NewStateMachine = func(group uint32) StateMachine {
			s.register = plain(group).(*register)
			return s
		}
		cfg.Behind = func(group uint32) (behind, full bool) { return group != 0 && s.isOpen, false }
	})
	c.until("settled", 10*time.Second, c.settled)
	return c
}

func scriptRegisterOf(d *testNode) *scriptRegister { return d.n.groups.all[1].sm.(*scriptRegister) }

// proposeMany proposes enough entries for several compactions of the log.
func proposeMany(c *testCluster, at *testNode, text string) {
	for i := range 100 {
		at.propose(fmt.Sprint(text, i, strings.Repeat("x", 100)))
		c.run(20 * time.Millisecond)
	}
}

// endScript commits the verdict, and checks that all nodes have the same state and have released their checkpoints.
func endScript(t *testing.T, c *testCluster, at *testNode) {
	t.Helper()
	at.propose("verdict")
	c.until("all nodes have the verdict and no checkpoint", 20*time.Second, func() bool {
		return !slices.ContainsFunc(c.nodes, func(d *testNode) bool {
			return d.live() && (!slices.Contains(d.sm.entries, "verdict") || scriptRegisterOf(d).checkpointsOpen != 0)
		})
	})
	checkLogs(t, c)
}

// The leader dies while a long script runs. The script ends only when its verdict is committed, which needs a lagging
// follower. The other follower must therefore send a snapshot while it is still in the script.
func TestQuorumGetsASnapshotDuringALongScript(t *testing.T) {
	tier.Medium(t)
	for name, during := range map[string]func(c *testCluster, l *testNode){
		"alone":        func(_ *testCluster, l *testNode) { l.propose("script") },
		"in fragments": func(_ *testCluster, l *testNode) { l.propose("script" + strings.Repeat("x", 40<<10)) },
		"before a backlog": func(c *testCluster, l *testNode) {
			l.propose("script")
			proposeMany(c, l, "later")
		},
		"after other scripts": func(c *testCluster, l *testNode) {
			proposeMany(c, l, "quick script")
			l.propose("script")
		},
		"before a new member": func(c *testCluster, l *testNode) {
			l.propose("script")
			c.join(c.addNode().i, l.i)
		},
	} {
		for _, inMemory := range []bool{false, true} {
			t.Run(fmt.Sprint(name, " inMemory=", inMemory), func(t *testing.T) {
				c := newScriptCluster(t, 3, inMemory)
				l := c.leader()
				f, next := c.node(1+l.i%3), c.node(1+(l.i+1)%3)
				for _, d := range []*testNode{l, next} {
					c.net.partition(d.addr.Bus(), f.addr.Bus())
					c.breakLink(d, f)
				}
				proposeMany(c, l, "earlier")
				during(c, l)
				c.run(2 * time.Second)
				if !scriptRegisterOf(next).isOpen ||
					next.n.groups.all[1].hasEntriesAfter(f.n.groups.all[1].lastWrittenIndex()) {
					t.Fatal("no entry is open, or the follower needs no snapshot")
				}
				c.kill(l.i)
				clear(c.net.partitions)
				c.until("the follower runs the script", 20*time.Second, func() bool {
					return scriptRegisterOf(f).isOpen
				})
				endScript(t, c, next)
			})
		}
	}
}

// A node joins while a long script runs, so it gets a snapshot from before the script. That snapshot is older than the
// entry that adds the node, and the node must accept it nevertheless.
func TestNodeJoinsDuringALongScript(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		c := newScriptCluster(t, 1, inMemory)
		l := c.leader()
		l.propose("earlier")
		l.propose("script, unproven")
		c.until("the script runs", time.Second, func() bool { return scriptRegisterOf(l).isOpen })
		d := c.addNode()
		c.join(d.i, l.i)
		c.until("the new node runs the script", 10*time.Second, func() bool { return scriptRegisterOf(d).isOpen })
		if !inMemory {
			c.kill(d.i)
			c.restart(d.i)
		}
		endScript(t, c, l)
	}
}

// While a long script runs, a snapshot that an operator requests ends before the script's entry. A backup must include
// that entry, so the backup waits until the script has ended.
func TestSnapshotAndBackupDuringALongScript(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		c := newScriptCluster(t, 3, inMemory)
		l := c.leader()
		l.propose("earlier")
		l.propose("script, unproven")
		c.until("the script runs", time.Second, func() bool { return scriptRegisterOf(l).isOpen })
		open := scriptRegisterOf(l).backlog[0].Index
		backedUp := uint64(0)
		l.n.OpenSnapshot(1, func(info wal.SnapInfo, _ int64, err error) {
			backedUp = info.Index
			if err != nil || info.Index < open {
				t.Errorf("the backup ends at %d, and entry %d was open: %v", info.Index, open, err)
			}
		})
		for range 2 {
			result := ErrBusy
			l.n.Snapshot(1, func(err error) { result = err })
			c.until("the snapshot", time.Second, func() bool { return result == nil })
		}
		endScript(t, c, l)
		c.until("the backup", time.Second, func() bool { return backedUp != 0 })
	}
}

func TestCheckpointsAreTakenOnlyForScriptsWhileAMemberLags(t *testing.T) {
	c := newScriptCluster(t, 3, true)
	l := c.leader()
	c.run(time.Second)
	proposeMany(c, l, "quick script")
	if scriptRegisterOf(l).checkpointsTaken != 0 {
		t.Errorf("%d checkpoints while no member lags", scriptRegisterOf(l).checkpointsTaken)
	}
	c.kill(1 + l.i%3)
	proposeMany(c, l, "plain write")
	if scriptRegisterOf(l).checkpointsTaken != 0 {
		t.Errorf("%d checkpoints for entries that cannot wait", scriptRegisterOf(l).checkpointsTaken)
	}
	proposeMany(c, l, "another quick script")
	if scriptRegisterOf(l).checkpointsTaken == 0 || scriptRegisterOf(l).checkpointsTaken > 10 {
		t.Errorf("%d checkpoints for 100 scripts while a member lags", scriptRegisterOf(l).checkpointsTaken)
	}
}
