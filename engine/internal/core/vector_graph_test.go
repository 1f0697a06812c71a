package core

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// newUnlinkedVectorNode returns a node with a vector set v of 30 elements whose graph edges have not been built yet.
func newUnlinkedVectorNode(t *testing.T) *node {
	n := newNode(t)
	n.e = New(Options{HashSeed: [4]uint64{1, 2, 3, 4}, LinksFrom: 8, LinkSteps: 4})
	n.batch.Sync() // An empty batch raises the feature level.
	n.apply()
	n.addVectors("v", 0, 30)
	return n
}

func (n *node) addVectors(key string, from, to int) {
	n.t.Helper()
	for i := from; i < to; i++ {
		r := rand.New(rand.NewPCG(1, uint64(i)))
		n.run(fmt.Sprintf("VADD %s VALUES 3 %f %f %f e%d", key, r.NormFloat64(), r.NormFloat64(), r.Float64(), i))
	}
}

// applyEdits applies graph edits in a log entry, and reports whether they took effect.
func (n *node) applyEdits(job *LinkJob, edits []byte) bool {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	n.batch.Links(job, edits)
	n.apply()
	return string(n.reply.out) == "+OK\r\n"
}

// buildAllGraphs computes and applies graph edits until no work is left, as a leader does.
func (n *node) buildAllGraphs() {
	n.t.Helper()
	for job := n.e.Links.NextJob(); job != nil; job = n.e.Links.NextJob() {
		edits := job.Work()
		if edits == nil {
			n.t.Fatal("a job has no work")
		}
		for ; edits != nil; edits = job.Work() {
			if !n.applyEdits(job, edits) {
				n.t.Fatalf("edits are refused: %s", n.reply.out)
			}
		}
	}
	if err := n.e.Links.Check(); err != nil || n.e.Stats().LinksPending != 0 {
		n.t.Fatalf("%d vectors are pending: %v", n.e.Stats().LinksPending, err)
	}
}

func (n *node) run(lines string) {
	n.t.Helper()
	for line := range strings.SplitSeq(lines, "; ") {
		if got := n.do(args(line)); got[0] == '-' {
			n.t.Fatalf("%s: %s", line, got)
		}
	}
}

// The leader computes graph edits on a clone of a vector set. Each case runs commands between the cloning and the
// edits, which may apply only if the key still holds the same set (invariants H1 and H3).
func TestGraphEditsApplyOnlyToTheirOwnVectorSet(t *testing.T) {
	for between, want := range map[string]struct{ applies, workIsLeft bool }{
		"VREM v e0; VREM v e1; VADD v VALUES 3 1 1 1 e2; VADD v VALUES 3 1 2 1 new": {true, true},

		"PEXPIRE v 5000":         {true, true},
		"RENAME v w; RENAME w v": {true, true},
		"RENAME v w":             {false, true},
		"COPY v w; RENAME w v":   {false, true},
		"COPY v w DB 3; DEL v":   {false, true},
		"MOVE v 2":               {false, true},
		"SWAPDB 0 5":             {false, true},
		"DEL v":                  {false, false},
		"SET v text":             {false, false},
		"FLUSHALL":               {false, false},

		"DEL v; VADD v VALUES 3 1 1 1 e0": {false, false},
	} {
		t.Run(between, func(t *testing.T) {
			n := newUnlinkedVectorNode(t)
			job := n.e.Links.NextJob()
			n.run(between)
			if got := n.e.Links.IsWanted(job); got != want.applies || n.applyEdits(job, job.Work()) != want.applies {
				t.Errorf("the job is wanted: %v, and its edits reply %q", got, n.reply.out)
			}
			for range 2 {
				if got := n.e.Links.NeedWork(); got != want.workIsLeft {
					t.Errorf("work is left: %v", got)
				}
				n.restore()
			}
			n.buildAllGraphs()
		})
	}
}

// Two leaders compute different graph edits for the same set. Once one leader's first edits are applied, the other
// leader's later edits must be rejected.
func TestGraphEditsOfDifferentLeadersDoNotMix(t *testing.T) {
	n := newUnlinkedVectorNode(t)
	former := n.e.Links.NextJob()
	n.run("VREM v e1; VREM v e2")
	job := n.e.Links.NextJob()
	theirs, first, second := former.Work(), job.Work(), job.Work()
	if bytes.Equal(theirs, first) {
		t.Fatal("both have chosen the same")
	}
	if !n.applyEdits(former, theirs) || n.applyEdits(former, theirs) {
		t.Error("edits must apply once")
	}
	if n.applyEdits(job, first) || n.applyEdits(job, second) {
		t.Error("edits apply to another graph than they were chosen for")
	}
	n.buildAllGraphs()
}

type countedEvents struct{ n int }

func (c *countedEvents) Event(Event) { c.n++ }

// Graph edits must neither emit keyspace events nor abort WATCH (invariant H2), and must not change an open snapshot
// that shares the set. Replaying the log must give the same state.
func TestGraphEditsDoNotCountAsKeyWrites(t *testing.T) {
	n := newUnlinkedVectorNode(t)
	var events countedEvents
	n.e.Listen(&events, NotifyNew, NotifyRead)
	watched, before, snapshot := n.e.Applied(), n.snapshotBytes(), n.e.Snapshot()
	defer snapshot.Release()
	n.buildAllGraphs()
	if events.n != 0 || n.e.Stats().LinkEdits == 0 {
		t.Errorf("%d events by %d edits", events.n, n.e.Stats().LinkEdits)
	}
	var kept bytes.Buffer
	if _, err := snapshot.WriteTo(&kept); err != nil || !bytes.Equal(kept.Bytes(), before) {
		t.Errorf("edits have changed a snapshot: %v", err)
	}
	if got := n.do(args("VLINKS v e0")); !strings.Contains(got, "$") {
		t.Errorf("there are no links: %q", got)
	}
	n.reply.out = n.reply.out[:0]
	n.batch.Exec(0, []Watch{{Key: []byte("v"), Index: watched}}, []Queued{{Args: args("VCARD v")}})
	n.apply()
	if string(n.reply.out) != "*1\r\n:30\r\n" {
		t.Errorf("EXEC replies %q", n.reply.out)
	}

	again := New(n.e.opt)
	for _, entry := range n.log {
		if err := again.Apply(entry, oneReply{Discard}); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(snapshotBytes(t, again), n.snapshotBytes()) {
		t.Error("the log gives another state")
	}
	used := n.e.MemoryUsed()
	n.restore()
	if n.e.MemoryUsed() != used {
		t.Errorf("%d bytes are used, and %d after a restart", used, n.e.MemoryUsed())
	}
}

func TestLinkJobsRotateAmongVectorSets(t *testing.T) {
	n := newUnlinkedVectorNode(t)
	if n.e.Links.HasRivals(n.e.Links.NextJob()) {
		t.Error("the only set has rivals")
	}
	n.addVectors("small", 0, 3)
	n.run("COPY v w; COPY v x DB 4")
	var keys []string
	for range 4 {
		job := n.e.Links.NextJob()
		keys = append(keys, string(job.key))
		if !n.e.Links.HasRivals(job) {
			t.Errorf("%s has no rivals", job.key)
		}
	}
	slices.Sort(keys)
	if !slices.Equal(keys, []string{"v", "w", "x", "x"}) {
		t.Errorf("the jobs are for %v", keys)
	}
}

func TestLinkingStopsAfterDatabaseMoves(t *testing.T) {
	n := newUnlinkedVectorNode(t)
	job := n.e.Links.NextJob()
	n.batch.Leave(1, 0)
	n.apply()
	if n.e.Links.NeedWork() || n.e.Links.IsWanted(job) || n.applyEdits(job, job.Work()) {
		t.Error("the work goes on")
	}
}

// An operation with graph edits that is truncated or corrupted at any byte must either be rejected, or leave a valid
// graph.
func TestCorruptGraphEditsLeaveGraphValid(t *testing.T) {
	n := newUnlinkedVectorNode(t)
	job := n.e.Links.NextJob()
	var b BatchWriter
	b.Links(job, job.Work())
	state, whole := n.snapshotBytes(), b.Bytes()
	if list, err := Changes(whole); err != nil || len(list) != 1 || !list[0].Links || string(list[0].Args[0]) != "v" {
		t.Errorf("the changes are %v, %v", list, err)
	}
	for i := 1; i < len(whole); i++ {
		flipped := bytes.Clone(whole)
		flipped[i] ^= 1 << (i % 8)
		for _, data := range [][]byte{whole[:i], flipped} {
			e := mustRestore(t, state)
			if e.Apply(Entry{Index: e.Applied() + 1, Data: data}, oneReply{Discard}) != nil {
				continue
			}
			if err := e.Links.Check(); err != nil {
				t.Errorf("byte %d: %v", i, err)
			}
		}
	}
	b.SetLevel(3)
	if New(Options{}).Apply(Entry{Index: 1, Data: b.Bytes()}, oneReply{Discard}) == nil {
		t.Error("level 3 has links")
	}
}
