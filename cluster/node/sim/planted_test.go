package sim

import (
	"flag"
	"os"
	"regexp"
	"runtime/debug"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/node/sim/planted"
	"github.com/laurocaetano/foxtail/resp/stats"
)

var plantedMax = flag.Duration("planted", 3*time.Minute, "the CPU time in which each planted mistake must be caught")

// otherFailure matches the lines in which a hunt reports a seed that has failed by another check.
var otherFailure = regexp.MustCompile(`seed \d+ failed, but not by .*`)

// TestPlanted makes each mistake in a process of its own and looks for a seed
// that fails. A soak run adds the mistakes that take many seeds, and starts from three different seeds.
//
//ci:all
func TestPlanted(t *testing.T) {
	tier.Slow(t)
	bin := planted.Build(t, "./cluster/node/sim", "test", "-c")
	firsts := []string{"1"}
	if tier.IsSoak() {
		firsts = []string{"1", "1001", "2001"}
	}
	for _, m := range planted.Mistakes {
		if scenarioOf[m.Name] != "" {
			t.Run(m.Name, func(t *testing.T) { catchInScenario(t, bin, m) })
			continue
		}
		if !tier.IsSoak() && !m.Seed1 {
			continue
		}
		for _, first := range firsts {
			t.Run(m.Name+"/"+first, func(t *testing.T) {
				t.Parallel() // a hunt keeps one core busy
				cmd := child.Command(bin, "-test.run=^TestHunt$", "-test.v", "-seed", first,
					"-planted", plantedMax.String())
				cmd.Env = append(os.Environ(), "PLANT_MISTAKE="+m.Name)
				out, err := cmd.CombinedOutput()
				_, caught, ok := strings.Cut(string(out), "caught: ")
				if err != nil || !ok {
					t.Fatalf("not caught: %v\n%s", err, out)
				}
				for _, other := range otherFailure.FindAll(out, -1) {
					t.Logf("%s", other)
				}
				caught, _, _ = strings.Cut(caught, "\n")
				t.Log(caught)
			})
		}
	}
}

// TestHunt is the process of TestPlanted: it runs seeds until one fails by the check for the mistake. A mistake has
// further consequences, so another check may fail first in some seeds.
func TestHunt(t *testing.T) {
	var want *regexp.Regexp
	for _, m := range planted.Mistakes {
		if m.Name == os.Getenv("PLANT_MISTAKE") {
			want = regexp.MustCompile(m.Caught)
		}
	}
	if want == nil {
		t.Skip("TestPlanted runs this for each mistake")
	}
	for _, m := range []Mode{EverySec, No, Memory} {
		if strings.HasPrefix(os.Getenv("PLANT_MISTAKE"), m.String()+"-") {
			mode = m
		}
	}
	disaster := strings.HasPrefix(os.Getenv("PLANT_MISTAKE"), "disaster-")
	isAudited := strings.Contains(os.Getenv("PLANT_MISTAKE"), "audit-")
	focus := planted.Focuses[os.Getenv("PLANT_MISTAKE")]
	debug.SetGCPercent(400)
	longest := *plantedMax
	began := time.Now()
	for s := *seed; !isOver(time.Since(began), longest); s++ {
		opt := Options{Seed: s, Mode: mode, Disaster: disaster, Audit: isAudited, Only: focus.Fault, Nodes: focus.Nodes}
		opt.Priorities = strings.HasPrefix(os.Getenv("PLANT_MISTAKE"), "priority-")
		run := Run
		if strings.HasPrefix(os.Getenv("PLANT_MISTAKE"), "recovery-") {
			run = func(opt Options) Result { _, r := runRecovery(opt.Seed); return r }
		}
		if strings.HasPrefix(os.Getenv("PLANT_MISTAKE"), "pods-") {
			run = func(opt Options) Result { return runPods(opt.Seed, (*podRun).operate) }
		}
		if strings.HasPrefix(os.Getenv("PLANT_MISTAKE"), "permission-") {
			run = func(opt Options) Result { return runStops(opt.Seed) }
		}
		if r := run(opt); r.Err != nil {
			if !want.MatchString(r.Err.Error()) {
				t.Logf("seed %d failed, but not by the check for the mistake (%s): %v", s, want, r.Err)
				continue
			}
			t.Logf("caught: seed %d after %v: %v", s, time.Since(began).Round(time.Millisecond), r.Err)
			return
		}
	}
	t.Fatalf("%v and no seed failed by the check for the mistake", longest)
}

// isOver reports whether a hunt has used its time. On a busy machine the limit applies to CPU time, so that the hunt
// reaches as many seeds as on a quiet machine. The last condition is for systems that report no CPU time.
func isOver(elapsed, limit time.Duration) bool {
	user, system := stats.CPUSeconds()
	return elapsed >= limit && user+system >= limit.Seconds() || elapsed >= 5*limit
}
