package planted

import (
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
)

// inFlow has a mistake in each state machine of requests. The tests of package resp catch these, not the simulator, so
// Caught is the name of a test there.
var inFlow = []Mistake{
	{"queue-keeps-arguments", false, "TestHeapStaysFlatWhileTheQueueIsNeverEmpty", []change{
		{"resp/internal/flow", "Queue.compact", `if q.taken > len(q.args)/2 {`, `if false {`},
	}},
	{"queue-miscounts", false, "TestEveryWaitEndsAtEveryEventAsDefined", []change{
		{"resp/internal/flow", "Queue.Move", `q.counts[to]++`, ``},
	}},
	{"gate-wakes-nobody", false, "TestEveryWaitEndsAtEveryEventAsDefined", []change{
		{"resp/internal/flow", "Gate.change", `g.Wake((ended & -ended).Wait())`, ``},
	}},
	{"life-forgets-events", false, "TestEveryWaitEndsAtEveryEventAsDefined", []change{
		{"resp/internal/flow", "Life.Note", `l.events |= 1 << e`, ``},
	}},
	{"paused-write-outlives-client", false, "TestEveryWaitEndsAtEveryEventAsDefined", []change{
		{"resp/internal/flow", "Queue.Concerns", `w.On(e) != Keep`, `w.On(e) != Keep && (w != Pause || e != Silence)`},
	}},
	{"blocked-client-is-not-read", false, "TestInputBehindAnUnboundedWaitIsReadAhead", []change{
		{"resp/internal/flow", "Queue.Watch", `return Always`, `return Briefly`},
	}},
	{"refused-setup-is-ignored", false, "TestRefusedSetupEndsTheConnection", []change{
		{"resp", "Conn.closesAtRefusal", `case cmd.setsUp &&`, `case false &&`},
	}},
	{"write-behind-refused-login", false, "TestRequestsBehindARefusedSetupAreRefusedUntilItIsRepeated", []change{
		{"resp", "Conn.admit", `|| c.refusedSetup != nil`, ``},
	}},
	{"close-repeats-a-write", false, "TestCloseTakesThePlaceOfAnErrorOnlyIfARetryIsSafe", []change{
		{"resp", "Conn.closesInPlaceOf", `&& c.effects.areNone()`, ``},
	}},
	{"backlog-outlives-pause", false, "TestResumedNodeRunsNothingForClientsThatHaveLeft", []change{
		{"resp", "Conn.Readable", `c.srv.resumption.isChecking &&`, `false &&`},
	}},
	{"entry-overtakes-cancellation", false, "TestNoEntryOvertakesAFailedCancellation", []change{
		{"resp", "writes.proposeEnds", `w.srv.blocked.repeatEnds()`, ``},
	}},
}

//ci:all
func TestMistakesInFlowAreCaught(t *testing.T) {
	tier.Slow(t)
	bin := build(t, inFlow, "./resp", "test", "-c")
	for _, m := range inFlow {
		cmd := child.Command(bin, "-test.run=^"+m.Caught+"$", "-test.failfast", "-test.timeout=2m")
		cmd.Env = append(os.Environ(), "PLANT_MISTAKE="+m.Name)
		if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), "--- FAIL: "+m.Caught) {
			t.Errorf("%s does not catch the mistake %s: %v\n%s", m.Caught, m.Name, err, out)
		}
	}
}
