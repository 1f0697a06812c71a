package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// graphHarness is a server that builds the graph of a vector set. The test runs the background steps, each of which
// adds one vector to the graph.
type graphHarness struct {
	*harness
	c     *testConn
	steps backgroundJobs
}

// newGraphHarness returns a node that has just become the leader. Each of the keys is a vector set with the given
// number of vectors.
func newGraphHarness(t *testing.T, vectors int, keys ...string) *graphHarness {
	l := &graphHarness{harness: newHarness(t)}
	l.rep.eng = engine.New(engine.Options{HashSeed: [4]uint64{1}, LinksFrom: 8, LinkSteps: 1})
	l.srv.background = func(work, done func()) { l.steps = append(l.steps, func() { work(); done() }) }
	l.c = l.dial()
	l.rep.isFollower = true
	for _, key := range keys {
		script := "for i = 1, %d do redis.call('VADD', KEYS[1], 'VALUES', 3, i %% 7, i %% 11, 1, i) end"
		l.c.expect("$-1\r\n", "EVAL", fmt.Sprintf(script, vectors), "1", key)
	}
	l.wantSteps(0, "at a follower")
	l.rep.isFollower = false
	l.turn()
	return l
}

func (l *graphHarness) wantSteps(n int, when string) {
	l.t.Helper()
	if len(l.steps) != n {
		l.t.Fatalf("%s: %d steps are under way, want %d", when, len(l.steps), n)
	}
}

// step runs the oldest background job.
func (l *graphHarness) step() {
	run := l.steps[0]
	l.steps = l.steps[1:]
	run()
}

// finish runs turns and background jobs until the graph is built and the server is idle.
func (l *graphHarness) finish() {
	l.t.Helper()
	for range 1000 {
		l.runUntilIdle(l.c)
		if len(l.steps) > 0 {
			l.step()
		} else if l.now.Mono < l.srv.graphBuilder.pausedUntil {
			l.now.Mono = l.srv.beforeFlush.Due()
		} else {
			break
		}
	}
	info := l.c.do("INFO", "stats")
	if !strings.Contains(info, "vector_links_pending:0\r\n") || l.srv.graphBuilder.job != nil {
		l.t.Fatalf("work is left: %s", info)
	}
}

func TestGraphBuilderContinuesWhileEditsAreInFlight(t *testing.T) {
	l := newGraphHarness(t, 20, "v")
	l.rep.completesAtOnce = false
	for range graphEditsInFlightMax {
		l.wantSteps(1, "no edits are applied")
		l.step()
		l.turn()
	}
	l.wantSteps(0, "enough edits are under way")
	l.rep.completesAtOnce = true
	l.finish()

	index := l.rep.index
	l.c.expect(":1\r\n", "VADD", "v", "VALUES", "3", "1", "2", "3", "late")
	l.finish()
	if l.rep.index != index+2 {
		t.Errorf("%d entries for one vector", l.rep.index-index)
	}
}

func TestGraphBuilderPausesAfterARefusal(t *testing.T) {
	l := newGraphHarness(t, 20, "v")
	l.rep.completesAtOnce = false
	l.step()
	l.turn()
	l.rep.failOldest(Refusal("NOSPACE the disk is full"))
	l.step()
	for range 3 {
		l.now.Mono += 2 * graphJobPause
		l.turn()
		l.wantSteps(0, "after a refusal")
	}
	if wake := l.srv.Flush(l.now); wake <= l.now.Mono || wake > l.now.Mono+retryPause || len(l.rep.proposed) > 0 {
		t.Errorf("the next turn is in %v, and %d batches are proposed", wake-l.now.Mono, len(l.rep.proposed))
	}
	l.now.Mono += retryPause
	l.rep.completesAtOnce = true
	l.finish()
}

func TestGraphBuilderStopsWhenItCannotContinue(t *testing.T) {
	for name, stop := range map[string]func(l *graphHarness){
		"another node leads": func(l *graphHarness) { l.rep.isFollower = true },
		"shutdown":           func(l *graphHarness) { l.srv.BeginShutdown() },
		"the set is gone":    func(l *graphHarness) { l.c.expect(":1\r\n", "DEL", "v") },
		"a suspended entry":  func(l *graphHarness) { l.srv.Suspend(nil, true) },
	} {
		l := newGraphHarness(t, 20, "v")
		l.wantSteps(1, "at the leader")
		stop(l)
		l.step()
		l.wantSteps(0, name)
	}
}

// Graph edits of a former leader are applied first, and make the new leader's edits obsolete. The new leader must start
// a new job.
func TestGraphBuilderRestartsAfterFormerLeaderEdits(t *testing.T) {
	l := newGraphHarness(t, 20, "v")
	var b engine.BatchWriter
	former := l.rep.eng.Links.NextJob()
	for range 10 {
		b.Links(former, former.Work())
	}
	l.rep.index++
	if err := l.rep.eng.Apply(l.rep.entry(b.Bytes()), l.srv.Foreign()); err != nil {
		t.Fatal(err)
	}
	job := l.srv.graphBuilder.job
	for range 2 {
		l.step()
		l.turn()
	}
	if l.srv.graphBuilder.job == job {
		t.Error("the job goes on though its edits do nothing")
	}
	l.finish()
}

func TestGraphBuilderIsFairToVectorSets(t *testing.T) {
	l := newGraphHarness(t, 2*graphStepsBeforeYield, "v", "w")
	for range graphStepsBeforeYield + 4 {
		l.step()
		l.runUntilIdle()
	}
	for _, key := range []string{"v", "w"} {
		if info := l.c.do("VINFO", key); strings.HasSuffix(info, fmt.Sprintf(":%d\r\n", 2*graphStepsBeforeYield)) {
			t.Errorf("%s has had no turn: %q", key, info)
		}
	}
	l.finish()
}

// Long background reads and the steps of the graph builder must not starve each other.
func TestGraphBuilderRunsConcurrentlyWithLongReads(t *testing.T) {
	l := newGraphHarness(t, 20, "v")
	l.c.do(append([]string{"SADD", "set"}, numbers(5000)...)...)
	readers := []*testConn{l.dial(), l.dial()}
	for _, c := range readers {
		c.send("SMEMBERS", "set")
	}
	l.runUntilIdle(readers...)
	l.wantSteps(3, "one of the linker and two reads")
	l.step()
	l.runUntilIdle(readers...)
	l.wantSteps(3, "after a step of the linker")
	l.step()
	l.runUntilIdle(readers...)
	if l.rep.eng.Stats().LinkEdits != 1 || readers[0].takeOutput() == "" {
		t.Error("the first read has not run between two steps")
	}
}
