package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

// askEvery is the interval at which foxtail control may-stop repeats its request.
const askEvery = 50 * time.Millisecond

// restartWithPermission lets a node ask for permission to stop. Its supervisor then restarts the node, at times seconds
// after the permission, while faults and changes of members continue. An impatient supervisor sends the signal without
// the permission. The node restarts in either case, because an unused permission would outlast the run.
func restartWithPermission(f *faults, r *rand.Rand) bool {
	p := f.likelyLeader(r)
	d := f.w.deep
	// In-memory nodes that all get the signal stop together, and lose their data.
	excludesRestart := func(o *proc) bool {
		return d.stopRequests[o] == o.generation && (o == p || f.w.mode == Memory)
	}
	if !p.member() || p.leaving || !f.mayDie(p) || slices.ContainsFunc(f.others(), excludesRestart) {
		return false
	}
	d.stopRequests[p] = p.generation

	signalAt := f.w.now + faultDuration(r)
	isPermitted := false
	var poll func()
	poll = func() {
		if !isPermitted && p.node.Serving().AskToStop(false) == nil {
			f.w.trace.add(p.i, "stop", "is permitted")
			isPermitted = true
			signalAt = f.w.now + between(r, 0, pick(r, 0, 3*time.Second))
		}
		if f.w.now < signalAt && !f.stopped {
			p.after(askEvery, func() { p.post(poll) })
			return
		}
		p.leaving = true
		p.node.PrepareStop()
		f.replace(p, between(r, 20*time.Millisecond, 500*time.Millisecond))
	}
	p.post(poll)
	return true
}
