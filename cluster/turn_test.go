package cluster

import (
	"math/rand/v2"
	"testing"
	"time"
)

type noopRegister struct{ register }

func (*noopRegister) Apply([]Entry) error { return nil }

// newSingleNodeWriter returns a function that proposes one write and runs one turn on a single in-memory node. The
// function measures what this package itself costs per batch.
func newSingleNodeWriter(t testing.TB, sm StateMachine, data []byte) func() {
	n, err := Open(Config{
		Level: 1, InMemory: true, Rand: rand.New(rand.NewPCG(1, 2)), NewStateMachine: func(uint32) StateMachine { return sm },
		Background: func(work, done func()) { work(); done() }, SnapshotBytes: 1 << 20,
	})
	if err != nil {
		t.Fatal(err)
	}
	now := Instant{Mono: time.Second, UnixMs: 1}
	return func() {
		n.Propose(1, &Proposal{Data: data})
		now.Mono += 100 * time.Microsecond
		if _, err := n.Turn(now); err != nil {
			t.Fatal(err)
		}
		if n.InFlight(1) != 0 {
			t.Fatal("not applied in its turn")
		}
	}
}

func BenchmarkTurnOfOneWrite(b *testing.B) {
	write := newSingleNodeWriter(b, &noopRegister{}, make([]byte, 4096))
	b.ReportAllocs()
	for b.Loop() {
		write()
	}
}

// The three allocations of a write on a single node are the Proposal, the log entry, and the entry's data.
func TestSingleNodeWriteAllocatesOnlyEntryAndData(t *testing.T) {
	write := newSingleNodeWriter(t, &noopRegister{}, make([]byte, 64))
	for range 100 {
		write()
	}
	if got := testing.AllocsPerRun(10000, write); got > 3 {
		t.Errorf("%v allocations for one write, want 3", got)
	}
}
