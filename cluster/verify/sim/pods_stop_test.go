package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// terminate runs the chart's preStop hook, and deletes the pod when the hook ends.
func (x *podRun) terminate(p *pod) {
	mayStop := false
	var ask func()
	ask = func() {
		if mayStop {
			x.delete(p, false)
			return
		}
		p.post(func() { mayStop = mayStop || p.node.Serving().AskToStop(true) == nil })
		x.w.after(50*time.Millisecond, ask)
	}
	ask()
}

// awaitDeleted waits until the preStop hooks of the pods have ended and the pods are deleted. Meanwhile it calls
// MayServe on all running nodes, as package node does, so that they can begin to serve.
func (x *podRun) awaitDeleted(pods ...*pod) {
	x.w.until("the hooks end", settleLimit, func() bool {
		for _, p := range x.pods {
			if p.node != nil {
				p.node.MayServe()
			}
		}
		return !slices.ContainsFunc(pods, func(p *pod) bool { return p.node != nil })
	})
}

func (x *podRun) recreate(pods ...*pod) {
	for _, p := range pods {
		x.create(p)
		x.publish(p)
	}
}

// shrink scales the StatefulSet down as Kubernetes does: the preStop hooks of the surplus pods begin before any pod has
// seen the new size.
func (x *podRun) shrink(size int) {
	surplus := x.pods[size:x.size]
	x.size = size
	for _, p := range surplus {
		delete(x.kept, p.stats.NodeID)
		x.terminate(p)
	}
	for _, p := range x.pods[:size] {
		x.w.after(between(x.r, 0, podDelay), func() { p.size = size })
	}
	x.awaitDeleted(surplus...)
}

// The preStop hooks of a scale-down begin just as one of the remaining pods fails without closing its connections.
func TestHooksLetPodsShrink(t *testing.T) {
	testPods(t, tier.Sample(1, 4), func(x *podRun) {
		x.scale(5)
		down := x.pods[x.r.IntN(3)]
		x.delete(down, false)
		x.shrink(3)
		x.recreate(down)
		x.settle()
		x.shrink(1 + x.r.IntN(2))
		x.w.until("the surplus members are removed", settleLimit, func() bool {
			return !slices.ContainsFunc(x.pods[:x.size], func(p *pod) bool { return len(p.stats.Members) != x.size })
		})
		x.scale(3)
		x.checkWrites()
		x.shrink(0)
	})
}

// loseQuorum replaces two of three pods by empty ones, and returns the third pod, which has all writes.
func (x *podRun) loseQuorum() *pod {
	x.w.runFor(time.Second)
	x.checkWrites()
	x.paused = true
	for _, b := range x.w.checkers {
		b.isOff = true // a recovery may discard entries, which the log checkers would report
	}
	x.delete(x.pods[0], true)
	x.delete(x.pods[1], true)
	x.recreate(x.pods[:2]...)
	x.w.runFor(2 * podDelay)
	return x.pods[2]
}

// The preStop hook must keep a rollout from deleting the only copy of the data, both before a recovery and just after
// it. Pods that were removed before the recovery must be able to join again with their old volumes.
func TestHookKeepsTheSurvivingPod(t *testing.T) {
	tier.Medium(t)
	testPods(t, 4, func(x *podRun) {
		x.scale(5)
		x.shrink(3)
		survivor := x.loseQuorum()
		x.terminate(survivor)
		x.w.runFor(20 * time.Second)
		if isRunning := survivor.node != nil; isRunning != (x.w.mode == Memory) {
			x.w.failf("in the mode %v, the survivor runs: %v", x.w.mode, isRunning)
		}
		if x.w.mode == Memory {
			survivor.post(func() {
				survivor.node.RecoverInMemory(cluster.RecoveryOptions{}, func(_ cluster.SurvivorState, err error) {
					if err != nil {
						x.w.failf("the recovery: %v", err)
					}
				})
			})
			x.awaitDeleted(survivor)
		} else {
			survivor.recoverWith(cluster.OpenSurvivor)
		}
		x.recreate(survivor)
		x.isRecovered = true
		x.settle()
		x.scale(5)
		x.checkWrites()
	})
}

func TestHooksLetPodsWithoutAQuorumBeUninstalled(t *testing.T) {
	testPods(t, tier.Sample(1, 4), func(x *podRun) {
		x.loseQuorum()
		x.shrink(0)
	})
}
