package cluster

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// An empty node consents to only one bootstrap node at a time. The node restarts after each request, so it must have
// stored its consent.
func TestEmptyNodeConsentsToOneBootstrapAtATime(t *testing.T) {
	c := &testCluster{t: t, net: newTestNet(1), rand: newTestNet(1).rand}
	d := c.addNode()
	c.start(d, "somebody:1")
	at := func(id string) string { return id + ":1" }
	for i, x := range []struct {
		founder string
		round   uint64
		present map[string]string
		givenUp bool
		agrees  bool
	}{
		{founder: "a", round: 1, agrees: true},
		{founder: "a", round: 1, agrees: true},
		{founder: "b", round: 1},
		{founder: "a", round: 2, agrees: true},
		{founder: "a", round: 1},                              // a delayed request of an earlier round
		{founder: "a", round: 1, givenUp: true, agrees: true}, // a delayed withdrawal, which is ignored
		{founder: "b", round: 2},                              // the consent to a still holds
		{founder: "a", round: 2, givenUp: true, agrees: true},
		{founder: "b", round: 3, agrees: true},
		{founder: "c", round: 1, present: map[string]string{}}, // c has no reply from b's address
		{founder: "c", round: 1, present: map[string]string{at("b"): "b"}},
		{founder: "c", round: 1, present: map[string]string{at("b"): "new"}, agrees: true},
	} {
		err := d.n.bootstrapper.onBootstrapVote(bootstrapVote{Founder: x.founder, At: at(x.founder), Round: x.round,
			Present: x.present,
			GivenUp: x.givenUp})
		if x.agrees != (err == nil) || err != nil && !errors.Is(err, ErrRefused) {
			t.Errorf("ballot %d: %v, want agreement %v", i, err, x.agrees)
		}
		c.kill(1)
		c.start(d, "somebody:1")
	}
}

func TestBootstrapAttemptAfterAWithdrawalHasAHigherNumber(t *testing.T) {
	c := &testCluster{t: t, net: newTestNet(1), rand: newTestNet(1).rand}
	d := c.addNode()
	c.start(d, "somebody:1")
	f := &d.n.bootstrapper
	first := f.nextRound()
	for _, givenUp := range []bool{false, true} {
		if err := f.onBootstrapVote(bootstrapVote{Founder: d.n.NodeID, Round: first, GivenUp: givenUp}); err != nil {
			t.Fatal(err)
		}
	}
	if second := f.nextRound(); second != first+1 {
		t.Errorf("the attempt after number %d has number %d, want %d", first, second, first+1)
	}
}

// A cluster can bootstrap with initial data from Config.Begin. Later members get that data by replication, and a
// restart does not call Begin again.
func TestBootstrapLoadsAndReplicatesInitialDataOnce(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		// Without a wait, the node bootstraps in Open. With a wait, it bootstraps in a later turn.
		for _, wait := range []time.Duration{0, 30 * time.Millisecond} {
			begun := 0
			c := newTestCluster(t, 3, 2, func(cfg *Config) {
				cfg.InMemory, cfg.AloneWait = inMemory, wait
				cfg.Begin = func(uint32) (*InitialState, error) {
					begun++
					sm := cfg.NewStateMachine(1).(*register)
					return &InitialState{Index: 7, UnixMs: 5, State: registerSnapshot{"old"},
						Commit: func() { sm.entries = []string{"old"} }}, nil
				}
			})
			c.node(2).propose("new")
			c.run(500 * time.Millisecond)
			if !inMemory {
				c.losePower(1)
				c.restart(1)
				c.until("there again", 5*time.Second, func() bool { return c.node(1).n.Status().Ready })
			}
			for i, d := range c.nodes {
				if !slices.Equal(d.sm.entries, []string{"old", "new"}) {
					t.Errorf("in memory %v, wait %v: node %d has %q", inMemory, wait, i+1, d.sm.entries)
				}
			}
			if begun != 1 {
				t.Errorf("in memory %v, wait %v: asked %d times", inMemory, wait, begun)
			}
		}
	}
}

// Open fails if the initial data cannot be loaded or synced, and the failed attempts leave none of that data behind.
func TestBootstrapWithInitialDataIsAtomic(t *testing.T) {
	bad := errors.New("bad data")
	fs := wal.NewMemFS()
	cfg := Config{
		Level: 1, Dir: "data", FS: fs, Rand: rand.New(rand.NewPCG(1, 2)),
		NewStateMachine: func(uint32) StateMachine { return &register{} },
		Background:      func(work, done func()) { work(); done() },
		Begin:           func(uint32) (*InitialState, error) { return nil, bad },
	}
	if _, err := Open(cfg); !errors.Is(err, bad) {
		t.Fatalf("opened: %v", err)
	}
	fs.OnSync = func(string) error { return bad }
	cfg.Begin = func(uint32) (*InitialState, error) {
		return &InitialState{Index: 7, State: registerSnapshot{"old"}, Commit: func() { t.Error("used") }}, nil
	}
	if _, err := Open(cfg); !errors.Is(err, bad) {
		t.Fatalf("opened: %v", err)
	}
	fs.OnSync = nil
	fs.Kill()
	cfg.Begin = nil
	n, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	if s := n.Status().Groups[1]; s.First > bootstrapIndex+1 {
		t.Errorf("the log begins at %d", s.First)
	}
}

// The process is killed at each fsync of the bootstrap in turn. The next start must not mistake the leftover snapshot
// of the initial data for a directory that has lost its log.
func TestInterruptedBootstrapWithInitialDataIsNotCorruption(t *testing.T) {
	killed := errors.New("killed")
	for last := 1; ; last++ {
		fs := wal.NewMemFS()
		cfg := Config{
			Level: 1, Dir: "data", FS: fs, Rand: rand.New(rand.NewPCG(1, 2)),
			NewStateMachine: func(uint32) StateMachine { return &register{} },
			Background:      func(work, done func()) { work(); done() },
			Begin: func(uint32) (*InitialState, error) {
				return &InitialState{Index: 7, State: registerSnapshot{"old"}, Commit: func() {}}, nil
			},
		}
		syncs := 0
		fs.OnSync = func(string) error {
			syncs++
			if syncs >= last {
				return killed
			}
			return nil
		}
		if _, err := Open(cfg); err == nil {
			return
		}

		fs.OnSync = nil
		fs.Kill()
		if _, err := Open(cfg); err != nil {
			t.Fatalf("after a kill at sync %d: %v", last, err)
		}
	}
}
