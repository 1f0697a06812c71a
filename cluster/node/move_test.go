package node

import (
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

// singleNode is a single test node that leads the first shard. The cluster has a second shard, whose only node never
// runs.
type singleNode struct {
	*Core
	t   *testing.T
	now cluster.Instant

	containerBytes int64 // the container's memory limit, or 0 for none
}

func newSingleNode(t *testing.T) *singleNode { return newSingleNodeInContainer(t, 0) }

// newSingleNodeInContainer starts a single node with the given flags. container is the container's memory limit in
// bytes, or 0 for none.
func newSingleNodeInContainer(t *testing.T, container int64, flags ...string) *singleNode {
	conf, err := config.Load(flags, nil)
	if err != nil {
		t.Fatal(err)
	}
	l := &singleNode{t: t, now: cluster.Instant{Mono: time.Second, UnixMs: 1000}}
	l.Core, err = NewCore(CoreOptions{Config: conf, Log: slog.New(slog.DiscardHandler), Rand: rand.New(rand.NewPCG(1, 1)), Now: l.now})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(l.Close)
	l.Follow(nil, "", slog.New(slog.DiscardHandler))
	cfg := cluster.Config{
		InMemory: true, Groups: 1, Announce: cluster.Addr{Host: "n1", Port: 1, BusPort: 2}, Rand: rand.New(rand.NewPCG(1, 2)),
		Background: func(work, done func()) { work(); done() }, Dial: func(string, func(cluster.Socket, error) *cluster.Link) {},
	}
	l.containerBytes = container
	cfg.Memory = func() int64 { return l.containerBytes }
	l.Connect(&cfg)
	n, err := cluster.Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	l.Opened(n)
	l.until("it leads", time.Second, func() bool { _, leads := n.Leads(1); return leads && n.MaySettle() })
	other := cluster.JoinRequest{NodeID: "00000000000000000000000000000000000000ff", Addr: cluster.Addr{Host: "n2", Port: 1, BusPort: 2}, Level: engine.Level, Shard: 2}
	n.Admit(other, func(cluster.JoinTicket, error) {})
	l.until("there is another shard", time.Second, func() bool { return len(n.Shards()) == 2 })
	return l
}

func (l *singleNode) until(what string, limit time.Duration, ok func() bool) {
	l.t.Helper()
	for end := l.now.Mono + limit; !ok(); l.now.Mono, l.now.UnixMs = l.now.Mono+10*time.Millisecond, l.now.UnixMs+10 {
		l.Begin(l.now)
		if _, err := l.Turn(l.now); err != nil || l.now.Mono > end {
			l.t.Fatalf("waited in vain: %s: %v", what, err)
		}
	}
}

// startMoveOfDatabase3 starts a move of database 3 to shard 2, and waits until the first shard has given up the
// database.
func (l *singleNode) startMoveOfDatabase3() {
	l.t.Helper()
	l.node.Places().WantMove(3, 2, func(v cluster.Move, err error) {
		if err != nil {
			l.t.Error(err)
		}
		l.mover.steps.propose(l.now.Mono, "leave", func(b *engine.BatchWriter) { b.Leave(v.Number, 3) })
	})
	l.until("the database has left", time.Second, func() bool { return !l.State().IsHere(3) })
}

// A database has left its shard, and never arrives at the target. The source shard must cancel the move after
// arrivalTimeout, even if the shard is in the middle of applying an entry whenever its leader checks.
func TestBusyShardReclaimsDatabaseAfterStalledMove(t *testing.T) {
	l := newSingleNode(t)
	l.startMoveOfDatabase3()
	l.until("it is wanted back", arrivalTimeout+time.Second, func() bool {
		l.machine.isApplyingEntry = true // as if a long command were suspended
		l.reconciler.turn(l.now.Mono)
		l.machine.isApplyingEntry = false
		return l.node.Places().Moves()[0].Cancelled
	})
}

// A failed move returns a database, and the next move of that database is requested at once. The source shard must
// first take the database back, because the target shard copies it from there.
func TestDatabaseReturnsBeforeItLeavesAgain(t *testing.T) {
	l := newSingleNode(t)
	l.startMoveOfDatabase3()
	l.node.Places().EndMove(1, false, func(error) {})
	l.node.Places().WantMove(3, 2, func(cluster.Move, error) {})
	l.until("the next move is wanted", time.Second, func() bool { return l.node.Places().Moves()[0].Number == 2 })
	l.until("it is here", 2*time.Second, func() bool { return l.State().IsHere(3) })
	if l.node.Places().Moves()[0].Cancelled {
		t.Error("the next move is cancelled")
	}
}

// The only node of shard 2 is down, so the first move keeps its copy, and the move back cannot begin.
func TestMoveNamesTheEarlierMoveThatItWaitsFor(t *testing.T) {
	l := newSingleNode(t)
	l.startMoveOfDatabase3()
	l.node.Places().EndMove(1, true, func(error) {})
	l.node.Places().WantMove(3, 1, func(cluster.Move, error) {})
	l.until("the move back is wanted", time.Second, func() bool {
		return l.node.Places().IsKept(3) && l.node.Places().IsMoving(3)
	})

	const want = "waits for the end of the earlier move from shard 1, which waits for n2:1, which can't be reached"
	if waiting := (shards{l.Core}).blockedMovesFrom(2); len(waiting) != 1 || !strings.HasPrefix(waiting[0].Why, want) {
		t.Errorf("the waiting moves are %+v, want one that %s", waiting, want)
	}
}

func TestLogNamesTheDataAndTheShardsOfAMove(t *testing.T) {
	l := newSingleNode(t)
	var log strings.Builder
	l.mover.steps.log = slog.New(slog.NewTextHandler(&log, nil))
	l.startMoveOfDatabase3()
	l.mover.steps.endMove(l.now.Mono, l.node.Places().Moves()[0], true)
	l.until("the move has ended", time.Second, func() bool { return log.Len() > 0 })
	logOfMove(l.mover.steps.log, cluster.Move{DB: engine.PartsFrom + 1, From: 2, To: 1}).Info("slots")

	for _, want := range []string{
		`the move has ended, and this shard serves the data" database=3 from_shard=1 to_shard=2`,
		"slots=256-511 from_shard=2 to_shard=1",
	} {
		if !strings.Contains(log.String(), want) {
			t.Errorf("the log lacks %s:\n%s", want, &log)
		}
	}
}
