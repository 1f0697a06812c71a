package sim

import (
	"math/rand/v2"
	"slices"
	"time"
)

var openEntryKind = fault{"cut the leader off during a script while a follower lags", 4, cutLeaderInScript}

func init() { kinds = append(kinds, openEntryKind) }

// cutLeaderInScript disconnects a follower from the leader until the follower needs a snapshot, and then isolates the
// leader while another follower runs a long script. With three voters, the decision to keep or kill the script can
// then commit only if a snapshot is sent while the script's entry is still being applied.
func cutLeaderInScript(f *faults, r *rand.Rand) bool {
	const patience = 4 * time.Second
	l := f.w.leader(sessionsGroup)
	lagging := f.follower(r, l)
	end := f.w.now + patience
	if lagging == nil || !f.w.sessions || f.under > 0 {
		return false
	}

	f.stallBoth(lagging, l, patience)
	// isReady reports whether p runs a script, and has compacted entries that the lagging follower still needs.
	isReady := func(p *proc) bool {
		if p.core == nil || p.node == nil || lagging.node == nil {
			return false
		}
		if _, runs := p.core.State().RunningScript(); !runs {
			return false
		}
		p.look()
		lagging.look()
		return p.of(sessionsGroup).First > lagging.of(sessionsGroup).Last+1
	}

	var watch func()
	watch = func() {
		switch {
		case f.stopped || f.w.now > end || f.w.now < f.keepLinksUntil:
		case slices.ContainsFunc(f.others(l, lagging), isReady):
			for _, p := range f.others(l) {
				f.stallBoth(p, l, patience/2)
			}
		default:
			f.w.after(time.Millisecond, watch)
		}
	}
	watch()
	return true
}
