package cluster

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

func isResyncError(err error) bool {
	var e *DivergedError
	return errors.As(err, &e) && e.Replaced
}

// rollBackDisks clones the disks of the given nodes one at a time, while clients write. It then kills all nodes, and
// replaces those disks with the clones.
func (c *testCluster) rollBackDisks(order ...int) {
	for _, i := range order {
		c.writeFor(300 * time.Millisecond)
		d := c.node(i)
		old := d.fs.Clone()
		d.isExpectedError = isResyncError
		defer func() { d.fs = old }()
	}
	for _, d := range c.nodes {
		c.kill(d.i)
	}
}

// All disks are restored from copies of different times. The node with the newest copy starts last, after the other
// nodes have continued without its last entries. It must not count toward the quorum until it has their log.
func TestNodeWithDivergentLogDoesNotCountForQuorum(t *testing.T) {
	for _, size := range []int{3, 5} {
		c := newTestCluster(t, 500+uint64(size), size, func(cfg *Config) { cfg.SnapshotBytes = 8 << 10 })
		order := c.rand.Perm(size)
		for i := range order {
			order[i]++
		}
		c.rollBackDisks(order...)
		last := c.node(order[size-1])
		for _, i := range order[:size-1] {
			c.restart(i)
		}
		c.until("the others go on", 10*time.Second, func() bool { return c.leader() != nil })
		o := c.leader().propose("after the disaster")
		c.until("they take writes", 5*time.Second, func() bool { return o.appliedCount == 1 })

		c.restart(last.i)
		l := c.leader()
		for _, d := range c.nodes {
			if d != l && d != last {
				c.kill(d.i)
			}
		}
		precious := l.propose("precious")
		c.run(time.Second)
		if precious.appliedCount > 0 {
			t.Fatal("a write is acknowledged, and on one disk only")
		}
		for _, d := range c.nodes {
			if d.n == nil {
				c.restart(d.i)
			}
		}
		c.until("the last one finds out that its history is another", 10*time.Second,
			func() bool { return last.err != nil })
		c.kill(last.i)
		c.until("a leader without it", 5*time.Second, func() bool { return c.leader() != nil })
		c.join(last.i, c.leader().i)
		if len(last.n.Aside) != 1 {
			t.Fatalf("set aside: %+v", last.n.Aside)
		}
		c.until("settled", 20*time.Second, c.settled)
		checkLogs(t, c)
		if !slices.Contains(last.sm.entries, "after the disaster") {
			t.Error("the node lacks what was written after the disaster")
		}
		checkBackupDirectory(t, last)
	}
}

// All nodes start together from disk copies of different times. The new leader must have every entry of the newest
// copy.
func TestRestartFromDiskCopiesKeepsNewestLog(t *testing.T) {
	tier.Medium(t)
	for seed := range repeatCount(3, 10) {
		c := newTestCluster(t, 520+seed, 3, nil)
		order := c.rand.Perm(3)
		c.rollBackDisks(order[0]+1, order[1]+1, order[2]+1)
		newest := c.node(order[2] + 1)
		// The node with the newest copy dialled before the other machines were up, so its connections are delayed by a
		// TCP retransmission.
		if seed%2 == 1 {
			c.net.dialsBlockedUntil = map[string]time.Duration{newest.addr.Bus(): c.net.now + 1100*time.Millisecond}
		}
		for _, d := range c.nodes {
			d.isExpectedError = nil
			c.restart(d.i)
		}
		had := newest.n.groups.all[1].logEnd()
		c.until("a leader", 10*time.Second, func() bool { return c.leader() != nil })
		if term, err := c.leader().n.groups.all[1].storage.Term(had.Index); err != nil || term != had.Term {
			t.Errorf("seed %d: node %d leads without entry %d, which node %d has", seed, c.leader().i, had.Index,
				newest.i)
		}
		c.until("settled", 10*time.Second, c.settled)
		checkLogs(t, c)
	}
}

// After all nodes were down, new entries must not reuse a term that a lost part of the log may have had. A node that
// still has that part would take the new entries for its own, and keep its divergent entries before them.
func TestTermsAreNotReusedAfterFullRestart(t *testing.T) {
	for _, size := range []int{1, 3} {
		c := newTestCluster(t, 540, size, nil)
		c.rollBackDisks(c.rand.Perm(size)[0] + 1)
		c.run(time.Second)
		for _, d := range c.nodes {
			c.restart(d.i)
		}
		began := uint64(c.net.now / time.Millisecond)
		var had wal.End
		for _, d := range c.nodes {
			if end := d.n.groups.byID(1).logEnd(); had.Less(end) {
				had = end
			}
		}
		c.until("settled", 10*time.Second, c.settled)
		if term, err := c.leader().n.groups.byID(1).storage.Term(had.Index + 1); err != nil || term < began {
			t.Errorf("%d nodes: the first new entry has term %d, want %d or more: %v", size, term, began, err)
		}
	}
}

// checkBackupDirectory checks that the files which the node moved to a backup directory are intact, and that their log
// ends at the entry that the node reports.
func checkBackupDirectory(t *testing.T, d *testNode) {
	t.Helper()
	a := d.n.Aside[0]
	r, err := Inspect(d.fs, a.Dir, d.addr, func(uint32) StateMachine { return &register{} })
	if err != nil || r.Log.Damaged() {
		t.Fatalf("%v %v", r, err)
	}
	if at := slices.IndexFunc(r.Log.Groups, func(g wal.RecoveredGroup) bool { return g.Group == a.Group }); at < 0 ||
		a.First > a.Last || r.Log.Groups[at].Last != a.Last {
		t.Errorf("%+v is said of %+v", a, r.Log.Groups)
	}
}

// A leader dies with entries that no other node has. Later, its disk is restored from a copy of that moment. None of
// those entries may be applied, and the node must follow the current leader.
func TestRestoredLeaderDiscardsUncommittedEntries(t *testing.T) {
	c := newTestCluster(t, 511, 3, nil)
	l := c.leader()
	for _, d := range c.nodes {
		if d != l {
			c.net.partition(l.addr.Bus(), d.addr.Bus())
		}
	}
	c.step()
	for i := range 5 {
		l.propose(fmt.Sprint("phantom ", i))
	}
	c.run(100 * time.Millisecond)
	c.kill(l.i)
	clear(c.net.partitions)
	old := l.fs.Clone()
	c.until("another leader", 5*time.Second, func() bool { return c.leader() != nil })
	c.restart(l.i)
	c.until("settled", 10*time.Second, c.settled)
	c.writeFor(500 * time.Millisecond)
	c.until("settled again", 10*time.Second, c.settled)
	c.kill(l.i)
	l.fs = old
	c.restart(l.i)
	c.until("the node with the copy follows", 10*time.Second, c.settled)
	checkLogs(t, c)
	for _, e := range l.sm.entries {
		if len(e) > 7 && e[:7] == "phantom" {
			t.Fatalf("%q was never committed", e)
		}
	}
}

// A write is on two of three nodes. One of them dies, and the other's disk is restored from an older copy. The third
// node remembers that the restored node's log was longer, so the two must not elect a leader without the write.
func TestRolledBackNodeDoesNotElectStaleCandidate(t *testing.T) {
	c := newTestCluster(t, 512, 3, nil)
	l := c.leader()
	f, behind := c.node(1+l.i%3), c.node(1+(l.i+1)%3)
	old := f.fs.Clone()
	c.net.partition(l.addr.Bus(), behind.addr.Bus())
	o := l.propose("precious")
	c.until("it is acknowledged", time.Second, func() bool { return o.appliedCount == 1 })
	c.run(time.Duration(2*pingTicks*f.n.cfg.TickMs) * time.Millisecond)
	c.kill(l.i)
	c.kill(f.i)
	f.fs = old
	c.restart(f.i)
	c.run(5 * time.Second)
	if now := c.leader(); now != nil {
		t.Fatalf("node %d leads without the entry", now.i)
	}
	clear(c.net.partitions)
	c.restart(l.i)
	c.until("all is there again", 10*time.Second, c.settled)
	checkLogs(t, c)
	if got := f.sm.entries; len(got) == 0 || got[len(got)-1] != "precious" {
		t.Errorf("the node ends with %q", got)
	}
}

// A node that has voted in a term restarts from an older copy of its disk, which lacks that vote. Its peers must move
// it past that term before it can vote again.
func TestRolledBackNodeDoesNotVoteTwiceInATerm(t *testing.T) {
	c := newTestCluster(t, 513, 3, nil)
	l := c.leader()
	f, other := c.node(1+l.i%3), c.node(1+(l.i+1)%3)
	old := f.fs.Clone()
	l.n.Transfer(1, other.n.NodeID, func(error) {})
	l.needsTurn = true
	c.until("another term begins", time.Second, func() bool { return c.leader() == other })
	term := other.n.groups.all[1].term
	c.run(time.Duration(2*pingTicks*f.n.cfg.TickMs) * time.Millisecond)
	c.kill(other.i)
	c.kill(f.i)
	f.fs = old
	c.restart(f.i)
	c.until("it knows that there was a later term, before anyone asks for its vote", 50*time.Millisecond,
		func() bool { return f.n.groups.all[1].term > term })
}

// A follower with a divergent log acknowledges an index that the leader does not have, or at which the leader has an
// entry of another term. The leader must not advance that follower's match index.
func TestLeaderIgnoresAcksFromDivergentLog(t *testing.T) {
	for name, ahead := range map[string]uint64{"beyond the leader's log": 50, "another entry": 0} {
		c := newTestCluster(t, 518, 3, nil)
		l := c.leader()
		f := c.node(1 + l.i%3)
		number := f.n.Number
		c.writeFor(100 * time.Millisecond)
		c.kill(f.i)
		c.writeFor(100 * time.Millisecond)
		g := l.n.groups.all[1]
		match, _ := g.matchAndNext(number)
		said := g.lastWrittenIndex() + ahead
		if match == 0 || match >= said {
			t.Fatalf("%s: the leader knows of entry %d, nothing is tested", name, match)
		}
		g.step(&pb.Message{Type: pb.MsgAppResp.Enum(), From: &number, To: &l.n.Number, Term: new(g.term), Index: &said,
			LogTerm: new(g.term - 1)})
		if now, _ := g.matchAndNext(number); now > match {
			t.Errorf("%s: the leader counts on entries up to %d at the follower, which has its entries up to %d", name,
				now, match)
		}
	}
}

// A leader remembers how much of its log a follower had before a restart, but the follower may now have other entries
// at those indexes. A heartbeat may therefore commit them only if they are from that leader's own term.
func TestHeartbeatCommitsOnlyMatchedEntries(t *testing.T) {
	for laterTerms, isMatched := range []bool{true, false} {
		c := newTestCluster(t, 514, 3, nil)
		l := c.leader()
		f := c.node(1 + l.i%3)
		c.writeFor(100 * time.Millisecond)
		c.kill(f.i)
		c.restart(f.i)
		g := f.n.groups.all[1]
		want, last := g.commit, g.lastWrittenIndex()
		if want == last {
			t.Fatal("the disk knows that all entries are committed: nothing is tested")
		}
		if isMatched {
			want = last
		}
		for range 2 { // The first heartbeat of a later leader also changes the follower's term.
			g.step(&pb.Message{Type: pb.MsgHeartbeat.Enum(), From: &l.n.Number, To: &f.n.Number,
				Term: new(l.n.groups.all[1].term + uint64(laterTerms)), Commit: &last})
		}
		if g.commit != want {
			t.Errorf("%d terms later, entries up to %d are committed, want %d", laterTerms, g.commit, want)
		}
		c.until("settled", 10*time.Second, c.settled)
		checkLogs(t, c)
	}
}

// Two of three disks are restored from copies that were made before the third member joined, so the quorum does not
// know that member. The member must rejoin with a new Raft ID.
func TestMemberUnknownToRolledBackQuorumRejoins(t *testing.T) {
	c := newTestCluster(t, 515, 3, func(cfg *Config) { cfg.Level = skipNumbersLevel })
	l := c.leader()
	f, late := c.node(1+l.i%3), c.node(1+(l.i+1)%3)
	olds := []*wal.MemFS{l.fs.Clone(), f.fs.Clone()}
	c.kill(late.i)
	late.fs = wipedDisk()
	c.run(time.Second)
	c.join(late.i, l.i)
	c.until("settled", 20*time.Second, c.settled)
	number := late.n.Number
	for _, d := range c.nodes {
		c.kill(d.i)
	}
	l.fs = olds[0]
	f.fs = olds[1]
	late.isExpectedError = isResyncError
	for _, d := range c.nodes {
		c.restart(d.i)
	}
	c.until("it hears that it is no member", 20*time.Second, func() bool { return late.err != nil })
	c.kill(late.i)
	c.join(late.i, c.leader().i)
	c.until("it is one again", 20*time.Second, c.settled)
	checkLogs(t, c)
	if late.n.Number <= number {
		t.Errorf("its number is %d, and was %d in the former history", late.n.Number, number)
	}
}

// A disk is restored from a copy of the time when its node was the only member. The node must not lead alone once it
// hears from a later member, even if the other members have no leader.
func TestNodeRestoredToPreJoinStateDoesNotRunAlone(t *testing.T) {
	c := newTestCluster(t, 516, 1, nil)
	first := c.node(1)
	old := first.fs.Clone()
	for i := 2; i <= 3; i++ {
		c.addNode()
		c.join(i, 1)
	}
	c.until("three voters", 20*time.Second, c.settled)
	c.writeFor(time.Duration(2*pingTicks*first.n.cfg.TickMs) * time.Millisecond)
	c.kill(1)
	c.kill(3)
	first.fs = old
	c.restart(1)
	c.until("it hears of the others", time.Second, func() bool { return first.n.groups.all[1].isStaleSoleVoter })
	c.run(time.Second)
	if c.leader() != nil {
		t.Fatal("the node leads alone, with what it had before")
	}
	c.restart(3)
	c.until("it follows the others", 10*time.Second,
		func() bool { return len(first.n.groups.all[1].conf.GetVoters()) == 3 && c.settled() })
	checkLogs(t, c)
}

func TestSoleVoterProbesPeersBeforeLeading(t *testing.T) {
	c := newTestCluster(t, 517, 1, nil)
	n := c.node(1).n
	g := n.groups.all[1]
	n.cfg.Join = []string{n.cfg.Announce.Client(), "n2:1"}
	n.cfg.Ask = func(string, Question, []byte, func([]byte, error)) {}
	member := probeResult{addr: "n2:1", info: NodeInfo{ClusterID: n.ClusterID, Number: 2, State: nodeHasData}}
	for _, test := range []struct {
		what  string
		ended bool
		seen  probeResult
		want  bool
	}{
		{"nobody has replied yet", false, probeResult{err: errNoReplyYet}, false},
		{"nobody is there", true, probeResult{err: errNoReplyYet}, true},
		{"a member is there that joined later", true, member, false},
		{"an empty node is there", true, probeResult{info: NodeInfo{State: nodeEmpty}}, true},
	} {
		n.discovery.backoff, n.discovery.probes = 0, []probeResult{test.seen}
		if test.ended {
			n.discovery.backoff = discoveryPauseMin
		}
		if got := g.mayLeadAlone(); got != test.want {
			t.Errorf("%s: may lead alone: %v", test.what, got)
		}
	}
}

// Each of two shards has one node. The node of shard 1 is restored from an older copy of its disk, which rolls back the
// cluster metadata. The node of shard 2 has the only copy of its data, and must keep that data.
func TestShardKeepsDataAfterMetadataRollback(t *testing.T) {
	c := newShardedCluster(t, 61, 1, 1)
	c.writeTo(2, "before", 2)
	older := c.node(1).fs.Clone()
	for db := 3; db < 5; db++ {
		if _, err := c.wantMove(1, db, 2); err != nil {
			t.Fatal(err)
		}
	}
	c.run(time.Second)
	c.kill(1)
	c.kill(2)
	c.node(1).fs = older
	c.restart(1)
	c.restart(2)
	c.until("they agree on group 0", 20*time.Second,
		func() bool { return c.agreesOnMeta() && c.node(2).n.HasLeader(2) })
	c.writeTo(2, "after", 2)
	if got := fmt.Sprint(c.node(2).sm.entries); got != "[before after]" {
		t.Errorf("the other shard has %s", got)
	}
	if _, err := c.wantMove(2, 5, 2); err != nil {
		t.Error(err)
	}
}
