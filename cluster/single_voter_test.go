package cluster

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"
	"time"
)

// register is a state machine for tests: it remembers every entry's data.
type register struct {
	entries  []string
	own      int
	lastMs   int64
	deadline int64
	disowned map[int]uint64 // databases that it had to let go of, with the last move of each
}

func (r *register) Apply(run []Entry) error {
	for _, e := range run {
		if e.UnixMs < r.lastMs && !e.SetsTime {
			return fmt.Errorf("time went back: %d after %d", e.UnixMs, r.lastMs)
		}
		r.lastMs = e.UnixMs
		if len(e.Data) == 0 {
			r.deadline = 0
			continue
		}
		r.entries = append(r.entries, string(e.Data))
		if e.Own != nil {
			r.own++
			if o, ok := e.Own.Proposer.(*call); ok {
				o.applied++
				o.pos = len(r.entries)
			}
		}
	}
	return nil
}

// Disown implements disowner, for two databases that have never moved, as far as this state knows.
func (r *register) Disown(_ bool, of func(db int, last uint64) (uint64, bool)) {
	r.disowned = map[int]uint64{}
	for _, db := range []int{3, 4} {
		if number, mayBeElsewhere := of(db, 0); mayBeElsewhere {
			r.disowned[db] = number
		}
	}
}

func (r *register) Deadline() (int64, bool) { return r.deadline, r.deadline != 0 }

type registerSnapshot []string

func (s registerSnapshot) Release() {}
func (s registerSnapshot) WriteTo(w io.Writer) (int64, error) {
	size := 0
	for _, e := range s {
		size += binary.MaxVarintLen32 + len(e)
	}
	b := make([]byte, 0, size)
	for _, e := range s {
		b = binary.AppendUvarint(b, uint64(len(e)))
		b = append(b, e...)
	}
	n, err := w.Write(b)
	return int64(n), err
}

func (r *register) Snapshot() (Snapshot, error) {
	return registerSnapshot(r.entries[:len(r.entries):len(r.entries)]), nil
}

func (r *register) Unload() { r.entries = nil }

func (r *register) Restore(rd io.Reader) (func(), error) {
	b, err := io.ReadAll(rd)
	if err != nil {
		return nil, err
	}
	var entries []string
	for br := bytes.NewReader(b); br.Len() > 0; {
		n, err := binary.ReadUvarint(br)
		if err != nil {
			return nil, err
		}
		e := make([]byte, n)
		if _, err := io.ReadFull(br, e); err != nil {
			return nil, err
		}
		entries = append(entries, string(e))
	}
	return func() { r.entries = entries }, nil
}

// call is a proposal's owner in tests.
type call struct {
	applied int
	pos     int // length of the state with it
	err     error
}

func (c *call) Failed(err error) { c.err = err }

func TestSingleNodeAppliesInTheTurnOfTheProposal(t *testing.T) {
	sm := &register{}
	ready := uint64(0)
	n, err := Open(Config{
		Level: 1, InMemory: true, Rand: rand.New(rand.NewPCG(1, 2)),
		NewStateMachine: func(uint32) StateMachine { return sm },
		Background:      func(work, done func()) { work(); done() },
		ReadsReady:      func(g uint32, ticket uint64) { ready = ticket },
	})
	if err != nil {
		t.Fatal(err)
	}
	now := Instant{Mono: time.Second, UnixMs: 1000}
	if _, err := n.Turn(now); err != nil {
		t.Fatal(err)
	}
	c := &call{}
	n.Propose(1, &Proposal{Data: []byte("a"), Proposer: c})
	if got := n.InFlight(1); got != 1 {
		t.Fatalf("in flight: got %d, want 1", got)
	}
	if _, err := n.Turn(now); err != nil {
		t.Fatal(err)
	}
	if c.applied != 1 || c.err != nil || n.InFlight(1) != 0 {
		t.Fatalf("after one turn: applied %d, err %v, in flight %d", c.applied, c.err, n.InFlight(1))
	}
	if _, now := n.Read(1); !now {
		t.Fatal("a single voter with everything applied must read at once")
	}
	sm.deadline = 31_379_251_651_997 // in a thousand years
	if wake, err := n.Turn(now); err != nil || wake < now.Mono+100*time.Millisecond {
		t.Fatalf("a deadline far away: wake %v, err %v", wake, err)
	}
	sm.deadline = 1500
	wake, err := n.Turn(now)
	if err != nil || wake != now.Mono+500*time.Millisecond {
		t.Fatalf("wake %v, err %v, want the deadline", wake, err)
	}
	if _, err := n.Turn(Instant{Mono: wake, UnixMs: 1500}); err != nil || sm.deadline != 0 {
		t.Fatalf("deadline entry not applied: %v", err)
	}
	s := n.Status()
	if !s.Ready || s.Groups[1].Role != "leader" || len(s.Members) != 1 {
		t.Fatalf("status %+v", s)
	}
	if ready != 0 {
		t.Fatal("no round was needed")
	}
}
