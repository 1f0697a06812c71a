package sim

import (
	"flag"
	"regexp"
	"runtime/debug"
	"slices"
	"testing"
)

var (
	huntedFailure = flag.String("hunt", "", "the pattern of the failure that TestHunt looks for")
	huntedRuns    = flag.String("runs", "any", "the kind of runs of TestSeeds and TestHunt: a key of huntedKinds")
)

// huntRunsMax is far more runs than any hunt needs, because each change of the code changes the events of a seed.
// The limit is a count instead of a time, so that a busy machine gives the same verdict.
const huntRunsMax = 200

// runKind selects the runs in which a check applies.
type runKind struct {
	run   func(Options) Result
	suits func(*world) bool // nil if every seed is suitable
}

var huntedKinds = map[string]runKind{
	"any":      {run: Run},
	"sessions": {Run, func(w *world) bool { return w.sessions && !w.shards && !w.updates && !w.audited }},
	"direct":   {Run, func(w *world) bool { return !w.sessions }},
	"shards":   {Run, func(w *world) bool { return w.shards }},
	"parts":    {Run, func(w *world) bool { return w.partitions }},
	"growth":   {Run, func(w *world) bool { return w.awaitsShard && !w.flushes }},
	"flushes":  {Run, func(w *world) bool { return w.flushes }},
	"windows":  {Run, func(w *world) bool { return hasActor[*pipelines](w) && w.cfg.pipeWindowBytes > 0 }},
	"source":   {Run, func(w *world) bool { return w.source != nil }},
	"consumer": {Run, func(w *world) bool { return w.hasConsumer() && !w.shards && !w.audited }},
	"vectors":  {Run, func(w *world) bool { return w.vectors != nil }},
	"receipts": {Run, func(w *world) bool { return hasReceipts(w) && !w.shards }},
	"handover": {Run, func(w *world) bool { return hasReceipts(w) && w.shards }},
	"locks":    {Run, func(w *world) bool { return len(w.lockers.all) > 0 }},
	"users":    {Run, hasActor[*users]},
	"expiring": {Run, hasActor[*expiringData]},
	"rules":    {Run, hasActor[*applications]},
	"pubsub":   {Run, hasActor[*audience]},
	"caches":   {Run, func(w *world) bool { return hasActor[*caches](w) && !w.shards }},
	"late":     {Run, func(w *world) bool { return hasActor[*caches](w) && w.shards }},
	"split":    {Run, func(w *world) bool { return hasActor[*caches](w) && w.partitions && !w.flushes && !w.audited }},
	"undone":   {Run, func(w *world) bool { return hasActor[*caches](w) && w.evicts }},
	"waiters":  {Run, func(w *world) bool { return hasActor[*waiters](w) && !w.shards }},
	"removals": {Run, func(w *world) bool { return w.deep.removesBesideFaults && !w.beginsWithLearner && !w.shards }},
	"loans": {Run, func(w *world) bool {
		return w.deep.checksLiveness && !w.deep.removesBesideFaults && w.beginsWithLearner
	}},
	"copies": {Run, func(w *world) bool { return w.deep.restoresSoleVoter }},
	"pods":   {run: func(opt Options) Result { return runPods(opt.Seed, (*podRun).operate) }},
	"stops":  {run: func(opt Options) Result { return runStops(opt.Seed) }},
	"sites":  {run: func(opt Options) Result { return runSites(opt.Seed) }},
	"recoveries": {run: func(opt Options) Result {
		_, result := runRecovery(opt.Seed, (*recoveryRun).run)
		return result
	}},
}

func kindFromFlag(t *testing.T) runKind {
	kind, ok := huntedKinds[*huntedRuns]
	if !ok {
		t.Fatalf("-runs: there is no kind %q", *huntedRuns)
	}
	return kind
}

func hasActor[A actor](w *world) bool {
	return slices.ContainsFunc(w.actors, func(a actor) bool {
		_, ok := a.(A)
		return ok
	})
}

// hasReceipts reports whether workers take jobs under pop-delivery at-least-once.
func hasReceipts(w *world) bool { return hasActor[*queues](w) && w.popDelivery != "at-most-once" }

// TestHunt runs seeds with the flags of TestSeeds, and fails at the first seed whose error matches the flag -hunt.
// Package planted uses this test to prove that a particular check detects a deliberate bug. Other errors are only
// logged, because another check may see a consequence of the bug first.
func TestHunt(t *testing.T) {
	if *huntedFailure == "" {
		t.Skip("package planted runs this for each mistake that it hunts")
	}
	hunted := regexp.MustCompile(*huntedFailure)
	kind := kindFromFlag(t)
	defer debug.SetGCPercent(debug.SetGCPercent(400))

	opt := optionsFromFlags(t)
	for runs := 0; runs < huntRunsMax; opt.Seed++ {
		if kind.suits != nil && !kind.suits(newWorld(opt)) {
			continue
		}
		runs++

		err := kind.run(opt).Err
		if err == nil {
			continue
		}
		if hunted.MatchString(err.Error()) {
			t.Fatalf("run %d, seed %d: %v", runs, opt.Seed, err)
		}
		t.Logf("seed %d fails by another check: %.150q", opt.Seed, err)
	}
}
