package sim

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// playPods runs a script on three pods with disks. TestPods reaches the same situations only by chance.
func playPods(t *testing.T, script func(*podRun)) {
	t.Helper()
	tier.Slow(t)

	const seedWithDisks = 1
	if r := runPods(seedWithDisks, script); r.Err != nil {
		t.Fatalf("scenario failed: %v", r.Err)
	}
}

// keepFirst lowers the size to one, and returns the removed pods, which still run with the former size.
func (x *podRun) keepFirst() (removed []*pod) {
	removed = x.pods[1:x.size]
	for _, p := range removed {
		delete(x.kept, p.stats.NodeID)
		p.used = false
	}

	x.size = 1
	x.pods[0].size = 1
	x.w.until("only the first pod is a member", settleLimit, func() bool { return len(x.pods[0].stats.Members) == 1 })
	x.w.runFor(2 * podDelay) // The removed pods learn of their removal, and ask for the size.
	return removed
}

func TestPodWithTheSameNameDoesNotReplaceARunningPod(t *testing.T) {
	playPods(t, (*podRun).startNamesake)
}

func TestRemovedPodKeepsItsData(t *testing.T) {
	playPods(t, func(x *podRun) {
		removed := x.pods[1]
		number := removed.node.Number

		x.keepFirst()

		if removed.node.Number != number {
			x.w.failf("the removed %s has given up its data", removed.name)
		}
	})
}

func TestEmptyPodWithAStaleSizeIsNotAdmitted(t *testing.T) {
	playPods(t, func(x *podRun) {
		removed := x.keepFirst()[0]

		removed.crash(false)
		removed.newDisk()
		removed.start("")
		x.w.runFor(time.Second)

		if removed.node.Number != 0 {
			x.w.failf("the removed %s has joined again", removed.name)
		}
	})
}

func TestPodWithARetainedVolumeRejoins(t *testing.T) {
	playPods(t, func(x *podRun) {
		for _, p := range x.keepFirst() {
			x.delete(p, false)
		}

		x.scale(3)
	})
}

func TestEmptyPodsDoNotBootstrapBesideHiddenData(t *testing.T) {
	for variant, name := range []string{"missing-name", "stale-name", "beyond-the-size"} {
		t.Run(name, func(t *testing.T) {
			playPods(t, func(x *podRun) { x.hideData(uint64(variant)) })
		})
	}
}
