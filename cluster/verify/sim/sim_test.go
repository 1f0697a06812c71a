package sim

import (
	"cmp"
	"flag"
	"fmt"
	"maps"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

var (
	seeds  = flag.Int("seeds", 0, "how many seeds to run, from -seed on; 0: the tier decides")
	seed   = flag.Uint64("seed", 1, "the first seed")
	faulty = flag.Duration("faulty", 0, "virtual time with faults, 12s if 0")
	nodes  = flag.Int("nodes", 0, "nodes; 0: the seed decides")
	mode   Mode
	first  = flag.Bool("first", false, "stop at the first failure")
	skip   = flag.String("skip", "", "numbers of faults to leave out, with commas")
	only   = flag.String("only", "", "the name of the only kind of fault")
	shrink = flag.Int("shrink", 0, "after a failure, make so many runs to find one with fewer faults")
	strike = flag.Bool("disaster", false, "a disaster comes in each run")
	audits = flag.Bool("audit", false, "every fault of each run is audited")
	deep   = flag.Bool("deep", false, "few kinds of faults at a high rate, with tiny limits")
	prefer = flag.Bool("priorities", false, "the nodes have leader priorities")
	repeat = flag.Int("repeat", 0, "how many more times TestSameSeedSameRun runs each seed; 0: the tier decides")
	follow = flag.Bool("follow", false, "print the whole trace")
)

func init() { flag.TextVar(&mode, "mode", Any, "of the nodes; any: the seed decides") }

// TestSeeds runs one simulation for each seed.
func TestSeeds(t *testing.T) {
	opt := optionsFromFlags(t)
	opt.suits = kindFromFlag(t).suits
	runSeeds(t, opt, cmp.Or(*seeds, tier.Sample(1, 4)))
}

func optionsFromFlags(t *testing.T) Options {
	opt := Options{Seed: *seed, Faulty: *faulty, Nodes: *nodes, Mode: mode, Disaster: *strike, Skip: skipped(t)}
	opt.Audit, opt.Priorities, opt.Only, opt.Deep = *audits, *prefer, *only, *deep
	if *follow {
		opt.Trace, opt.Debug = os.Stdout, true
	}
	return opt
}

func TestAuditedSeeds(t *testing.T) {
	tier.Slow(t)
	runSeeds(t, Options{Seed: 1, Mode: Any, Audit: true}, 30)
}

func TestAuditedSeedsWithDisasters(t *testing.T) {
	tier.Slow(t)
	runSeeds(t, Options{Seed: 1, Mode: Any, Audit: true, Disaster: true}, 10)
}

func TestShardedSeeds(t *testing.T) {
	tier.Slow(t)
	for _, kind := range []string{"growth", "flushes", "windows"} {
		runSeeds(t, Options{Seed: 1, Faulty: 3 * time.Second, suits: huntedKinds[kind].suits}, 2)
	}
}

func TestLeaderPrioritySeeds(t *testing.T) {
	tier.Slow(t)
	runSeeds(t, Options{Seed: 1, Mode: Any, Priorities: true}, 20)
}

// TestFreshSeeds takes its seeds from the clock, so that each run tries simulations that have never run before.
//
//ci:all
func TestFreshSeeds(t *testing.T) {
	tier.Slow(t)
	const seedsPerMode = 3
	next := uint64(time.Now().Unix()) * 100
	for _, mode := range []Mode{Always, EverySec, No, Memory} {
		t.Logf("-mode %v -seed %d -seeds %d", mode, next, seedsPerMode)
		runSeeds(t, Options{Seed: next, Mode: mode}, seedsPerMode)
		next += seedsPerMode
	}
}

func TestDeepSeeds(t *testing.T) {
	runSeeds(t, Options{Seed: 1, Deep: true}, tier.Size(tier.Sample(3, 12), 60, 600))
}

// TestFreshDeepSeeds runs deep seeds from the clock for a fixed time. A tenth of the runs has a disaster.
//
//ci:all
func TestFreshDeepSeeds(t *testing.T) {
	tier.Slow(t)
	const batchSize = 20
	next := uint64(time.Now().Unix()) * 1000
	end := time.Now().Add(tier.Size(0, 2*time.Minute, time.Hour))
	for batch := 0; time.Now().Before(end) && !t.Failed(); batch++ {
		runSeeds(t, Options{Seed: next, Deep: true, Disaster: batch%10 == 9}, batchSize)
		next += batchSize
	}
}

// runSeeds runs count simulations with consecutive seeds, starting at opt.Seed.
func runSeeds(t *testing.T, opt Options, count int) {
	writes, reads := 0, 0
	total := Seeds(opt, count, *shrink, func(opt Options, r Result) bool {
		writes += r.Stats.Acked
		reads += r.Stats.Reads
		report(t, opt, r)
		return !*first || !t.Failed()
	})
	t.Logf("%v: %v; audits: %+v", total, total.Faults, total.Audits)
	if opt.Deep && count >= 3 && min(writes, reads) < 20*count { // A single deep run may have no quorum throughout.
		t.Errorf("only %d writes and %d reads went through: nothing was tested", writes, reads)
	}
	t.Logf("exceptions: %s", total.Exceptions())
	if err := total.CheckExceptions(); err != nil && opt.Only == "" {
		t.Error(err)
	}
	a := total.Audits
	if opt.Audit && count >= 10 && (a.Failing < count/2 || a.Steps < count/2 || a.Unstable > count) {
		t.Errorf("the audits have tested too little: %+v", a)
	}
}

func skipped(t *testing.T) map[int]bool {
	ids := map[int]bool{}
	for _, s := range strings.FieldsFunc(*skip, func(r rune) bool { return r == ',' }) {
		id, err := strconv.Atoi(s)
		if err != nil {
			t.Fatalf("-skip: %v", err)
		}
		ids[id] = true
	}
	return ids
}

func report(t *testing.T, opt Options, r Result) {
	t.Helper()
	if r.Err == nil {
		if testing.Verbose() {
			t.Log(r)
		}
		return
	}
	again := fmt.Sprintf("go test ./cluster/verify/sim -run TestSeeds -seeds 1 -mode %v -seed %d -v", opt.Mode, r.Seed)
	if *faulty != 0 {
		again += fmt.Sprintf(" -faulty %v", *faulty)
	}
	if *nodes != 0 {
		again += fmt.Sprintf(" -nodes %d", *nodes)
	}
	if *only != "" {
		again += fmt.Sprintf(" -only %q", *only)
	}
	if opt.Disaster {
		again += " -disaster"
	}
	if opt.Audit {
		again += " -audit"
	}
	if opt.Deep {
		again += " -deep"
	}
	if opt.Priorities {
		again += " -priorities"
	}
	if len(opt.Skip) > 0 {
		var ids []string
		for _, id := range slices.Sorted(maps.Keys(opt.Skip)) {
			ids = append(ids, strconv.Itoa(id))
		}
		again += " -skip " + strings.Join(ids, ",")
	}
	t.Errorf("the end of the trace:\n%s\n%s\nseed %d: %v\nrepeat it with: %s", strings.Join(r.Tail, "\n"), r, r.Seed, r.Err, again)
}

// The slow tier repeats each seed several times, because a dependence on map order is easy to miss: Go iterates over a
// map of two elements in the same order most of the time.
func TestSameSeedSameRun(t *testing.T) {
	tier.Medium(t)
	was := debug.SetGCPercent(400)
	t.Cleanup(func() { debug.SetGCPercent(was) })
	for _, opt := range []Options{
		{Seed: 102, Faulty: 4 * time.Second},
		{Seed: 103, Faulty: 4 * time.Second},
		{Seed: 104, Faulty: timePerAudit, Nodes: 3, Audit: true},
		{Seed: 400004, Mode: Always}, // in this seed, databases move between shards
		{Seed: 105, Deep: true},
		{Seed: 90000812, Deep: true}, // in this seed, nodes are often closed instead of killed
	}[:tier.Size(2, 6, 6)] {
		t.Run(strconv.FormatUint(opt.Seed, 10), func(t *testing.T) {
			t.Parallel()
			first := Run(opt)
			for range cmp.Or(*repeat, tier.Size(1, 5, 5)) {
				if r := Run(opt); r.Hash != first.Hash {
					t.Fatalf("two runs differ: %016x and %016x", first.Hash, r.Hash)
				}
			}
		})
	}
}

// A coroutine that outlives its run would keep all memory of that run allocated.
func TestSimulationLeaksNoGoroutines(t *testing.T) {
	tier.Medium(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400))
	before := runtime.NumGoroutine()
	for s := range uint64(6) {
		Run(Options{Seed: s, Faulty: time.Second, fail: func(*world) bool { return s == 0 }})
	}
	// A goroutine that has finished its work may not have exited yet.
	harness.Within(t, harness.WaitMax, "the end of all goroutines", func() error {
		if after := runtime.NumGoroutine(); after > before {
			return fmt.Errorf("there are %d, and were %d", after, before)
		}
		return nil
	})
}

// The artificial failure does not depend on any fault, so Shrink must reduce the run to one without faults.
func TestShrinkRemovesIrrelevantFaults(t *testing.T) {
	tier.Slow(t)
	opt := Options{Seed: 7, Nodes: 3, Faulty: 2 * time.Second, fail: func(w *world) bool { return w.stats.Acked > 50 }}
	r := Run(opt)
	if r.Err == nil || r.Faults == 0 {
		t.Fatalf("got %v after %d faults, want a failure after some", r.Err, r.Faults)
	}
	if _, least := Shrink(opt, r, 100); least.Faults != 0 || least.Err == nil {
		t.Errorf("shrunk to %d faults and %v, want none and a failure", least.Faults, least.Err)
	}
}
