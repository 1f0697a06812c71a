package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/raft/v3"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

func TestFullDiskRefusesWritesAndHeals(t *testing.T) {
	c := newTestCluster(t, 3, 1, nil)
	d := c.node(1)
	write := func(data string) *proposalOutcome {
		o := d.propose(data)
		c.until("the answer", 10*time.Second, func() bool { return o.appliedCount > 0 || o.err != nil })
		return o
	}
	write("before")
	d.fs.SetQuota(d.fs.UsedBytes() + 300<<10)
	big := strings.Repeat("x", 100<<10)
	var err error
	for range 50 {
		if o := write(big); o.err != nil {
			err = o.err
			break
		}
	}
	if !errors.Is(err, ErrUncertain) {
		t.Fatalf("the write that met the full disk: got %v, want ErrUncertain", err)
	}
	if o := write("refused"); !errors.Is(o.err, ErrNoSpace) {
		t.Fatalf("a write on a full disk: got %v, want ErrNoSpace", o.err)
	}
	if _, now := d.n.Read(1); !now && !d.n.Status().NoSpace {
		t.Fatal("reads must go on")
	}
	d.sm.deadline = 1
	d.needsTurn = true
	c.run(time.Millisecond)
	if d.wakeAt <= c.net.now {
		t.Fatalf("it wakes at %v, at once, for a deadline that it cannot propose", d.wakeAt)
	}
	d.sm.deadline = 0
	d.fs.SetQuota(0)
	c.until("healed", 2*time.Second, func() bool { return !d.n.Status().NoSpace })
	if o := write("after"); o.appliedCount != 1 {
		t.Fatalf("a write after the disk has room: %v", o.err)
	}
	if slices.Contains(d.sm.entries, "refused") {
		t.Fatal("a refused write was applied")
	}
}

func TestFullDiskOfTheLeaderMovesLeadership(t *testing.T) {
	c := newTestCluster(t, 4, 3, nil)
	l := c.leader()
	l.fs.SetQuota(l.fs.UsedBytes() + 100<<10)
	big := strings.Repeat("x", 60<<10)
	for i := 0; c.leader() == l || c.leader() == nil; i++ {
		if i == 100 {
			t.Fatalf("the leader keeps leading without a disk\n%s", c)
		}
		if c.leader() != nil {
			l.propose(fmt.Sprint(i, big))
		}
		c.run(50 * time.Millisecond)
	}
	o := c.leader().propose("elsewhere")
	c.until("a write elsewhere", 2*time.Second, func() bool { return o.appliedCount > 0 })
	l.fs.SetQuota(0)
	c.until("settled", 10*time.Second, c.settled)
	checkLogs(t, c)
}

func TestFailedSyncStopsTheNode(t *testing.T) {
	c := newTestCluster(t, 5, 1, nil)
	d := c.node(1)
	bad := errors.New("input/output error")
	d.fs.OnSync = func(string) error { return bad }
	o := d.propose("a")
	_, err := d.n.Turn(Instant{Mono: c.net.now, UnixMs: 1})
	var fatal *wal.FatalError
	if !errors.As(err, &fatal) || !errors.Is(err, bad) {
		t.Fatalf("turn: got %v, want the failed sync", err)
	}
	if o.appliedCount != 0 {
		t.Fatal("acknowledged without being durable")
	}
	if _, again := d.n.Turn(Instant{Mono: c.net.now + time.Second, UnixMs: 2}); again == nil {
		t.Fatal("the node went on after a failed sync")
	}
}

func TestVotesAreDurableWhateverAppendfsyncSays(t *testing.T) {
	for _, mode := range []SyncMode{EverySec, No} {
		c := newTestCluster(t, 6, 3, func(cfg *Config) { cfg.Sync = mode })
		for range 5 {
			l := c.leader()
			term := uint64(0)
			for _, d := range c.nodes {
				term = max(term, d.n.groups.all[1].term)
			}
			c.kill(l.i)
			c.until("a leader of a higher term", 5*time.Second,
				func() bool { return c.leader() != nil && c.leader().n.groups.all[1].term > term })
			now := c.leader()
			terms, votes := now.n.groups.all[1].term, now.n.groups.all[1].vote
			c.losePower(now.i)
			c.restart(now.i)
			if g := now.n.groups.all[1]; g.term < terms || g.term == terms && g.vote != votes {
				t.Fatalf("mode %d: after a power cut: term %d vote %d, before it %d and %d", mode, g.term, g.vote, terms, votes)
			}
			c.restart(l.i)
			c.until("ready", 5*time.Second, func() bool { return c.leader() != nil && c.leader().n.Status().Ready })
		}
	}
}

func TestEverySecSyncsInTheBackground(t *testing.T) {
	c := newTestCluster(t, 7, 1, func(cfg *Config) { cfg.Sync = EverySec })
	d := c.node(1)
	c.run(2 * time.Second) // Let the node save its identity, which needs an fsync of its own.
	before := d.fs.Syncs()
	for range 100 {
		d.propose("x")
		c.run(time.Millisecond)
	}
	if got := d.fs.Syncs() - before; got > 1 {
		t.Errorf("100 writes in 100 ms made %d syncs", got)
	}
	c.run(2500 * time.Millisecond)
	c.losePower(1)
	c.restart(1)
	c.run(100 * time.Millisecond)
	if got := len(d.sm.entries); got != 100 {
		t.Errorf("two seconds after the last write, a power cut left %d of 100", got)
	}
}

// An entry for which Config.MustSync returns true must survive a power loss whatever appendfsync says, and so must all
// entries before it.
func TestMustSyncEntriesSurvivePowerLoss(t *testing.T) {
	for _, mode := range []SyncMode{EverySec, No} {
		c := newTestCluster(t, 7, 3, func(cfg *Config) {
			cfg.Sync, cfg.MustSync = mode, func(data []byte) bool { return string(data) == "must" }
		})
		d := c.leader()
		d.propose("before")
		o := d.propose("must")
		c.until("applied", time.Second, func() bool { return o.appliedCount != 0 })
		for i := range 3 {
			c.losePower(i + 1)
		}
		for i := range 3 {
			c.restart(i + 1)
		}
		c.until("a leader", 5*time.Second, func() bool { return c.leader() != nil && c.leader().n.Status().Ready })
		if got := len(c.leader().sm.entries); got != 2 {
			t.Errorf("mode %d: a power cut left %d of 2 entries", mode, got)
		}
	}
}

// An fsync for any other reason, here SaveStart, must also mark the entries as durable, because no periodic fsync would
// follow to do so.
func TestEverySyncMakesEntriesDurable(t *testing.T) {
	c := newTestCluster(t, 7, 1, func(cfg *Config) { cfg.Sync = EverySec })
	d := c.node(1)
	d.propose("x")
	c.run(time.Millisecond)
	if g := d.n.Status().Groups[1]; g.Durable == g.Last {
		t.Fatal("durable at once")
	}
	d.n.SaveStart("whatever")
	d.needsTurn = true
	c.run(time.Millisecond)
	if g := d.n.Status().Groups[1]; g.Durable != g.Last {
		t.Errorf("all is synced, and entries are durable up to %d of %d", g.Durable, g.Last)
	}
}

// A restarted voter has forgotten when it last heard from a leader, so it neither votes nor campaigns for one election
// timeout (invariant I4 in doc.go).
func TestRestartedVoterAbstainsForOneElectionTimeout(t *testing.T) {
	c := newTestCluster(t, 8, 3, nil)
	f := c.node(3)
	if f == c.leader() {
		f = c.node(2)
	}
	c.kill(f.i)
	c.restart(f.i)
	started := c.net.now
	l := c.leader()
	c.kill(l.i) // The remaining node now needs the vote of the restarted node.
	mute := time.Duration(f.n.cfg.TickMs*f.n.cfg.ElectionTicks) * time.Millisecond
	for c.net.now < started+mute-time.Duration(f.n.cfg.TickMs)*time.Millisecond {
		c.step()
		if c.leader() != nil || f.n.groups.all[1].role != raft.StateFollower {
			t.Fatalf("at %v after the restart: leader %v, role %v", c.net.now-started, c.leader(),
				f.n.groups.all[1].role)
		}
	}
	c.until("a leader afterwards", 3*time.Second, func() bool { return c.leader() != nil })
}

func TestSingleVoterLeadsFromTheFirstTurn(t *testing.T) {
	c := newTestCluster(t, 9, 1, nil)
	d := c.node(1)
	d.propose("a")
	c.run(5 * time.Millisecond)
	c.kill(1)
	c.restart(1)
	if _, err := d.n.Turn(Instant{Mono: c.net.now, UnixMs: 1}); err != nil {
		t.Fatal(err)
	}
	if _, now := d.n.Read(1); !now || len(d.sm.entries) != 1 {
		t.Fatalf("after one turn: readable %v, entries %q", now, d.sm.entries)
	}
}

// A message of many megabytes is sent in pieces, with heartbeats in between, so no follower starts an election.
func TestBigValuesDoNotStopHeartbeats(t *testing.T) {
	tier.Medium(t)
	c := newTestCluster(t, 10, 3, nil)
	term := c.leader().n.groups.all[1].term
	c.net.delay = 5 * time.Millisecond // One socket buffer per 5 ms gives 200 MB/s.
	for i := 1; i <= 3; i++ {
		o := c.node(i).propose(fmt.Sprint(i, strings.Repeat("v", 12<<20)))
		c.until("12 MB applied", 20*time.Second, func() bool { return o.appliedCount > 0 || o.err != nil })
		if o.err != nil {
			t.Fatalf("node %d: %v", i, o.err)
		}
	}
	if got := c.leader().n.groups.all[1].term; got != term {
		t.Errorf("term went from %d to %d", term, got)
	}
	c.until("settled", 10*time.Second, c.settled)
	checkLogs(t, c)
}

func TestJoinAtTheAddressOfALiveMemberIsRefused(t *testing.T) {
	c := newTestCluster(t, 11, 3, nil)
	req := JoinRequest{NodeID: strings.Repeat("ab", 20), Addr: c.node(2).addr}
	var got error
	c.node(1).n.Admit(req, func(_ JoinTicket, err error) { got = err })
	c.until("the answer", time.Second, func() bool { return got != nil })
	if !errors.Is(got, ErrAddressInUse) {
		t.Fatalf("got %v, want ErrAddressInUse", got)
	}
}

// An empty node asks to join, and is killed. Its request reaches the log after the request of the next process at that
// address. The late request must be refused, so that the running process stays a member.
func TestLateRequestToJoinReplacesNoNode(t *testing.T) {
	c := newTestCluster(t, 14, 3, func(cfg *Config) { cfg.Level = 2 })
	d := c.node(3)
	c.kill(3)
	d.fs = wipedDisk()
	c.start(d, c.node(1).addr.Client())
	late := d.n.JoinRequest(false)
	c.kill(3)
	d.fs = wipedDisk()
	c.start(d, c.node(1).addr.Client())
	c.run(50 * time.Millisecond)
	var ticket JoinTicket
	var refused error
	c.node(1).n.Admit(d.n.JoinRequest(false), func(tk JoinTicket, err error) { ticket = tk })
	c.node(1).n.Admit(late, func(_ JoinTicket, err error) { refused = err })
	c.node(1).needsTurn = true
	c.until("the node is admitted", 5*time.Second, func() bool { return ticket.Number != 0 })
	if err := d.n.Adopt(ticket); err != nil {
		t.Fatal(err)
	}
	d.wakeAt = c.net.now
	c.until("all are members with their votes", 10*time.Second, c.settled)
	if !errors.Is(refused, ErrRefused) {
		t.Errorf("the late request: %v", refused)
	}
}

func TestRepeatedJoinReturnsTheSameRaftID(t *testing.T) {
	c := newTestCluster(t, 12, 1, nil)
	req := JoinRequest{NodeID: strings.Repeat("ab", 20), Addr: Addr{Host: "x", Port: 1, BusPort: 2}}
	var numbers []uint64
	for range 2 {
		c.node(1).n.Admit(req, func(tk JoinTicket, err error) {
			if err != nil {
				t.Error(err)
			}
			numbers = append(numbers, tk.Number)
		})
		c.node(1).needsTurn = true
		c.run(10 * time.Millisecond)
	}
	if !slices.Equal(numbers, []uint64{2, 2}) {
		t.Fatalf("numbers %v, want 2 and 2", numbers)
	}
}

// The commit of a membership change must be durable before the change takes effect (invariant I10 in doc.go). Otherwise
// a power loss would bring back the old voters at the first node, which would then lead alone while the other nodes
// elect a second leader.
func TestMembershipChangeWaitsForDurableCommit(t *testing.T) {
	c := newTestCluster(t, 50, 1, func(cfg *Config) { cfg.Sync = No })
	d := c.node(1)
	changes := uint64(0)
	d.fs.OnSync = func(string) error {
		for _, g := range d.n.groups.all {
			if g.confIndex > g.commitDurable {
				t.Errorf("group %d: the members of entry %d are in effect; the disk knows that %d is committed", g.id, g.confIndex, g.commitDurable)
			}
			changes = max(changes, g.confIndex)
		}
		return nil
	}
	c.addNode()
	c.addNode()
	c.join(2, 1)
	c.join(3, 1)
	c.until("settled", 20*time.Second, c.settled)
	d.fs.OnSync = nil
	if changes == 0 {
		t.Fatal("no change of members was seen")
	}
}

// The leader finds corruption in an old log entry when it reads the entry for a lagging follower. The leader must stop
// with an error that names the file, and the other nodes must elect a new leader.
func TestLeaderStopsOnCorruptLogEntry(t *testing.T) {
	c := newTestCluster(t, 173, 3, func(cfg *Config) { cfg.WAL.TailBytes = 1 })
	l := c.leader()
	f := c.node(1 + l.i%3)
	c.kill(f.i)
	for i := range 50 {
		l.propose(fmt.Sprint(i, strings.Repeat("x", 1000)))
		c.run(3 * time.Millisecond)
	}
	c.until("all is applied", time.Second, func() bool { return len(l.sm.entries) >= 50 })
	segment, b := lastSegment(t, l)
	if err := l.fs.Corrupt(segment, int64(strings.Index(string(b), "xxxx")), 1); err != nil {
		t.Fatal(err)
	}
	l.isExpectedError = func(err error) bool { return wal.IsDamage(err) && strings.Contains(err.Error(), segment) }
	c.restart(f.i)
	c.until("the leader stops", 5*time.Second, func() bool { return l.err != nil })
	c.until("the others go on", 5*time.Second, func() bool { return c.leader() != nil && c.leader() != l })
}

// With appendfsync everysec, the periodic fsync must advance the durable index, because WAITAOF waits for that index.
func TestPeriodicSyncMakesEntriesDurable(t *testing.T) {
	c := newTestCluster(t, 7, 1, func(cfg *Config) { cfg.Sync = EverySec })
	c.run(2 * time.Second) // The node saves its identity with a separate sync.

	c.writeTo(1, "x", 1)
	c.run(2 * time.Second)

	if g := c.node(1).n.Status().Groups[1]; g.Durable != g.Last {
		t.Errorf("after the periodic sync, entries are durable up to %d of %d", g.Durable, g.Last)
	}
}

// The test counts fsyncs instead of cutting the power, because unsynced data may survive a power loss by chance
// (invariant I2 in doc.go).
func TestWriteIsSyncedBeforeItsAcknowledgement(t *testing.T) {
	c := newTestCluster(t, 7, 1, nil)
	d := c.node(1)
	c.run(2 * time.Second) // The node saves its identity with a separate sync.
	before := d.fs.Syncs()

	write := d.propose("x")
	c.until("the write is applied", time.Second, func() bool { return write.appliedCount == 1 })

	if d.fs.Syncs() == before {
		t.Error("the write is acknowledged without a sync")
	}
}
