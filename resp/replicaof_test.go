package resp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/balance"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// newReplica returns a client of a server that has completed a full synchronization from a Redis primary. step proposes
// an entry as the replication link would.
func newReplica(t *testing.T) (c *testConn, step func(func(b *engine.BatchWriter, began uint64))) {
	h := newHarness(t)
	h.rep.status.Level = engine.Level
	step = func(add func(b *engine.BatchWriter, began uint64)) {
		add(&h.srv.writes.batch.enc, h.rep.eng.Following().Began)
		h.srv.writes.registerInternalOp(nil)
		h.srv.ProposeBatch()
	}
	c = h.dial()
	c.expect("+OK\r\n", "REPLICAOF", "127.0.0.1", "1")
	step((*engine.BatchWriter).BeginCopy)
	h.runUntilIdle()
	step(func(b *engine.BatchWriter, began uint64) { b.EndCopy(began, 0, 0, "id") })
	h.runUntilIdle()
	return c, step
}

func TestReplicaofNoOneFailsAfterAReplicationError(t *testing.T) {
	for _, when := range []string{"applied", "in flight", "while ending"} {
		c, step := newReplica(t)
		c.send("REPLICAOF", "NO", "ONE")
		if when == "while ending" {
			c.h.runUntilIdle(c)
		}
		step(func(b *engine.BatchWriter, began uint64) { b.StopFollowing(began, "unknown command") })
		if when == "applied" {
			c.h.runUntilIdle()
		}
		c.h.runUntilIdle(c)
		if got := c.takeOutput(); !strings.HasPrefix(got, "-ERR ") || !strings.Contains(got, "unknown command") ||
			!strings.Contains(got, "NO WAIT") {
			t.Errorf("the fault is %s: got %q", when, got)
		}
		c.expectError("READONLY", "SET", "k", "v")
		c.expect("+OK\r\n", "REPLICAOF", "NO", "WAIT")
		c.expect("+OK\r\n", "SET", "k", "v")
	}
}

// A primary that refuses the login is alive, and may have accepted writes that this node lacks. REPLICAOF NO ONE must
// therefore fail, unless the primary is down.
func TestReplicaofNoOneFailsWhileThePrimaryRefusesTheLogin(t *testing.T) {
	c, _ := newReplica(t)
	h := c.h
	began := c.h.rep.eng.Following().Began
	h.srv.SetSource(SourceLink{Status: "connect", Error: "WRONGPASS", Began: began})
	h.srv.SetSource(SourceLink{Status: "connecting"})
	c.expect("", "REPLICAOF", "NO", "ONE")
	h.now.Mono += copyWaitTimeout
	h.runUntilIdle(c)
	if !strings.Contains(c.takeOutput(), "(WRONGPASS)") || h.rep.eng.Following().Ending {
		t.Error("the cutover is not refused")
	}
	h.srv.SetSource(SourceLink{Status: "connect", Error: "connection refused", Began: began, Absent: true})
	c.do("REPLICAOF", "NO", "ONE")
	if !h.rep.eng.Following().Ending {
		t.Error("the cutover from a source that is down does not begin")
	}
}

func TestErrorOfTheLinkStaysVisibleDuringTheNextAttempt(t *testing.T) {
	c, _ := newReplica(t)
	c.h.srv.SetSource(SourceLink{Status: "connect", Error: "timeout", Began: c.h.rep.eng.Following().Began})
	for _, status := range []string{"connecting", "sync"} {
		c.h.srv.SetSource(SourceLink{Status: status})
		if info := c.do("INFO", "replication"); strings.Contains(info, "link_error:timeout") != (status != "sync") {
			t.Errorf("in the state %s, INFO has:\n%s", status, info)
		}
	}
}

func TestSlowEntriesOfAFullSynchronizationAreNoLongCommand(t *testing.T) {
	c, step := newReplica(t)
	step((*engine.BatchWriter).BeginCopy)
	c.h.runUntilIdle()
	c.h.srv.gate.Set(flow.Applying|flow.Overdue, true)
	if got := c.h.srv.serving.readAndWriteCause(); got != causeCopying {
		t.Errorf("the cause is %q", got)
	}
}

func TestReplicaofNoWaitAbandonsAnUnresponsivePrimary(t *testing.T) {
	c, _ := newReplica(t)
	c.expect("", "REPLICAOF", "NO", "WAIT")
	c.h.now.Mono += noWaitStallTimeout
	c.h.runUntilIdle(c)
	c.h.runUntilIdle(c)
	if got := c.takeOutput(); got != "+OK\r\n" {
		t.Fatalf("got %q, want OK", got)
	}
	c.expect("+OK\r\n", "SET", "k", "v")
}

func TestSaveAndSyncAreRefusedDuringAFullSynchronization(t *testing.T) {
	for _, isLoading := range []bool{false, true} {
		c, step := newReplica(t)
		h := c.h
		h.srv.background = func(_, _ func()) { t.Error("a copy has begun") }
		if isLoading {
			step((*engine.BatchWriter).BeginCopy)
		} else {
			h.srv.SetSource(SourceLink{Status: "sync"})
		}
		h.runUntilIdle()

		for _, command := range []string{"SAVE", "BGSAVE", "SYNC"} {
			c.expectError("LOADING", command)
		}
	}
}

func TestNoDataIsExportedWhileRedisDelaysTheFirstSynchronization(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Level = engine.Level
	h.srv.background = func(_, _ func()) { t.Error("a copy has begun") }
	c := h.dial()
	c.expect("+OK\r\n", "REPLICAOF", "127.0.0.1", "1")
	h.srv.SetSource(SourceLink{Status: "connecting"})

	for _, command := range []string{"SAVE", "BGSAVE", "SYNC"} {
		c.expectError("LOADING", command)
	}
}

// fixedMoves is a stub of Shards that returns a fixed list of moves.
type fixedMoves struct {
	Shards
	moves []balance.Move
}

func (w fixedMoves) Moves() []balance.Move { return w.moves }

func TestFailingMoveIsReportedAsWaitingWithItsError(t *testing.T) {
	var m failingMoves
	moves := fixedMoves{moves: []balance.Move{{DB: 2, From: 1, To: 2}, {DB: 3, From: 1, To: 2}}}
	waiting := func(now time.Duration) []WaitingMove {
		list := []Shard{{Number: 1}, {Number: 2}}
		m.addTo(list, moves, now)
		return list[0].Waiting
	}
	m.note(SourceLink{Shard: 2, Moves: true, DB: 3, LastError: "key \"k\"\nis too large"}, 0)
	want := []WaitingMove{{moves.moves[1], `retries the copy after an error: key "k" is too large`}}
	if got := waiting(time.Second); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := waiting(2 * linkReportLifetime); got != nil {
		t.Errorf("after the node has become silent: %v", got)
	}
	m.note(SourceLink{Shard: 2, Moves: true, DB: 3}, 0)
	if waiting(0) != nil {
		t.Errorf("after the copy has succeeded: %v", waiting(0))
	}
}

func TestCutoverIsRefusedOnlyAfterAFailoverOfTheCurrentSource(t *testing.T) {
	const source = `{"Source":"127.0.0.1:1","IsKnown":true,`
	for record, isRefused := range map[string]bool{
		source + `"Upstream":"q:1"}`:               true,
		source + `"First":"p:1","Upstream":"q:1"}`: true,
		source + `"First":"q:1","Upstream":"q:1"}`: false,
		source + `"First":"p:1"}`:                  false,
		`{"Source":"other:1","Upstream":"q:1"}`:    false,
	} {
		c, step := newReplica(t)
		step(func(b *engine.BatchWriter, _ uint64) { b.SetSettings(map[string]string{SourceRoleSetting: record}) })
		c.h.runUntilIdle()
		if refusal, _ := c.h.srv.primaryLink.checkCutover(); (refusal != "") != isRefused {
			t.Errorf("%s: got %q", record, refusal)
		}

		// A new migration from the same address begins without a role.
		step(func(b *engine.BatchWriter, began uint64) { b.EndFollowing(began) })
		c.h.runUntilIdle()
		c.expect("+OK\r\n", "REPLICAOF", "127.0.0.1", "1")
		if role := SourceRoleOf(c.h.srv.engine()); role.IsKnown || role.Failover() != nil {
			t.Errorf("%s: the next migration has the role %+v", record, role)
		}
	}
}
