package backup

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
)

// testNode implements Node with a single cluster.Node and no network. Its clock advances by a second with each write.
type testNode struct {
	shard uint32 // 0 means the first shard
	cpu   time.Duration
	t     testing.TB
	n     *cluster.Node
	data  *state
	now   cluster.Instant
	posts []func()

	calls, failAt int // the number of calls so far, and the call that will fail (0: none)
	mu            sync.Mutex
}

// firstMs is the time of a node's first write.
var firstMs = time.Date(2026, 3, 4, 10, 0, 0, 0, time.Local).UnixMilli()

func newTestNode(t testing.TB, seed uint64, edit func(*cluster.Config)) *testNode {
	t.Helper()
	return newTestNodeAt(t, seed, firstMs-1000, edit)
}

// gappedState supplies the gap entry with which a real node begins its log after a restore.
type gappedState struct{ *state }

func (gappedState) GapEntry() []byte { return engine.GapBatch() }

// newTestNodeAt returns a node whose clock starts at unixMs.
func newTestNodeAt(t testing.TB, seed uint64, unixMs int64, edit func(*cluster.Config)) *testNode {
	t.Helper()
	d := &testNode{t: t, data: newState(), now: cluster.Instant{Mono: time.Second, UnixMs: unixMs}}
	cfg := cluster.Config{
		Dir: "data", FS: wal.NewMemFS(), Level: engine.Level, Rand: rand.New(rand.NewPCG(seed, 1)), Announce: cluster.Addr{Host: "a", Port: 1, BusPort: 2},
		NewStateMachine: func(uint32) cluster.StateMachine { return gappedState{d.data} },
		Background:      func(work, done func()) { work(); d.posts = append(d.posts, done) },
	}
	if edit != nil {
		edit(&cfg)
	}
	var err error
	if d.n, err = cluster.Open(cfg); err != nil {
		t.Fatal(err)
	}
	d.until("a leader", func() bool { _, leads := d.n.Leads(1); return leads })
	return d
}

// until runs the node until ok returns true, and fails the test if that takes too long.
func (d *testNode) until(what string, ok func() bool) {
	d.t.Helper()
	for range 10_000 {
		if ok() {
			return
		}
		posts := d.posts
		d.posts = nil
		for _, f := range posts {
			f()
		}
		d.now.Mono += time.Millisecond
		if _, err := d.n.Turn(d.now); err != nil {
			d.t.Fatal(err)
		}
	}
	d.t.Fatalf("waited in vain for %s", what)
}

func (d *testNode) applied() uint64 {
	st := d.n.Status()
	return st.Groups[1].Applied
}

// Failed implements cluster.Proposer.
func (d *testNode) Failed(err error) { d.t.Errorf("a write failed: %v", err) }

// write applies a command one second after the previous write, and returns the index and the time of its log entry.
func (d *testNode) write(args ...string) (index uint64, unixMs int64) {
	d.t.Helper()
	var b engine.BatchWriter
	var words [][]byte
	for _, a := range args {
		words = append(words, []byte(a))
	}
	b.Command(0, words)
	return d.propose(&b)
}

func (d *testNode) propose(b *engine.BatchWriter) (index uint64, unixMs int64) {
	d.t.Helper()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.now.UnixMs += 1000
	before := d.applied()
	d.n.Propose(1, &cluster.Proposal{Data: b.Bytes(), Proposer: d})
	d.until("a write", func() bool { return d.applied() > before })
	return d.applied(), d.now.UnixMs
}

// wait calls f, and runs the node until f's operation has called done.
func (d *testNode) wait(what string, f func(done func())) {
	ended := false
	f(func() { ended = true })
	d.until(what, func() bool { return ended })
}

// compact takes a snapshot and compacts the log. It first lets an hour pass, so that the node keeps no entries for a
// backup.
func (d *testNode) compact() {
	d.t.Helper()
	d.now.Mono += time.Hour
	d.wait("a snapshot", func(done func()) {
		d.n.Snapshot(1, func(err error) {
			done()
			if err != nil {
				d.t.Error(err)
			}
		})
	})
}

// resetTime sets the node's clock to unixMs, and then does what RAFT TIME RESET does.
func (d *testNode) resetTime(unixMs int64) {
	d.t.Helper()
	d.now.UnixMs = unixMs
	d.wait("a reset of the time", func(done func()) {
		d.n.SetTime(1, func(err error) {
			done()
			if err != nil {
				d.t.Error(err)
			}
		})
	})
}

// newNodeOnDisk returns a node that runs on the given disk, and whose clock starts at unixMs.
func newNodeOnDisk(t testing.TB, disk *wal.MemFS, unixMs int64) *testNode {
	t.Helper()
	return newTestNodeAt(t, uint64(unixMs), unixMs, func(cfg *cluster.Config) { cfg.FS, cfg.TailEntries = disk, 1 })
}

// call counts a call of a Node method, and returns an error if this is call number failAt.
func (d *testNode) call() error {
	d.calls++
	if d.calls == d.failAt {
		return io.ErrUnexpectedEOF
	}
	return nil
}

// Applied implements Node.
func (d *testNode) Applied(context.Context) (uint64, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.applied(), d.call()
}

// CPU implements Node.
func (d *testNode) CPU(context.Context) (time.Duration, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.cpu, d.call()
}

// OpenSnapshot implements Node.
func (d *testNode) OpenSnapshot(context.Context) (s Snapshot, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wait("a snapshot", func(done func()) {
		d.n.OpenSnapshot(1, func(i wal.SnapInfo, unixMs int64, e error) {
			s, err = Snapshot{DataID(d.n.ClusterID, max(d.shard, 1)), wal.End{Term: i.Term, Index: i.Index}, unixMs, i.FileBytes}, e
			done()
		})
	})
	return s, errors.Join(err, d.call())
}

// OpenBase implements Node.
func (d *testNode) OpenBase(context.Context) (Snapshot, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i, unixMs, err := d.n.OpenBase(1)
	if errors.Is(err, cluster.ErrCompacted) {
		return Snapshot{}, errors.New(Compacted)
	}
	last := wal.End{Term: i.Term, Index: i.Index}
	return Snapshot{DataID(d.n.ClusterID, max(d.shard, 1)), last, unixMs, i.FileBytes}, errors.Join(err, d.call())
}

// ReadSnapshot implements Node.
func (d *testNode) ReadSnapshot(_ context.Context, last wal.End, offset int64) (piece string, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.wait("a piece", func(done func()) {
		d.n.ReadSnapshot(1, last, offset, 1000, func(b []byte, e error) {
			piece, err = string(b), e
			done()
		})
	})
	return piece, errors.Join(err, d.call())
}

// Log implements Node.
func (d *testNode) Log(_ context.Context, of string, after wal.End) (p Piece, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	ents, err := d.n.EntriesAfter(1, after, 300)
	if errors.Is(err, cluster.ErrCompacted) || of != DataID(d.n.ClusterID, max(d.shard, 1))[:clusterChars] {
		return p, errors.New(Compacted)
	}
	p.Entries = ents
	if d.calls%2 == 0 {
		var b []byte
		b, err = AppendEntries(nil, ents)
		p = Piece{Encoded: string(b)}
	}
	return p, errors.Join(err, d.call())
}
