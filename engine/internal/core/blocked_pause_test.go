package core

import "testing"

func TestBlockedCallWithManyKeysIsAddedAndRemovedInSteps(t *testing.T) {
	const keys = 5000
	n := newNode(t)
	last, longest := 0, 0
	observe := func(bool) {
		now, _ := n.e.BlockedKeys()
		last, longest = now, max(longest, now-last, last-now)
	}
	n.e.OnPause(1<<20, observe)
	for _, step := range []struct {
		line string
		want int
	}{{"BLPOP other 0", 1}, {"BLPOP list" + manyKeys(keys, "") + " 0", keys + 2}, {"RPUSH list x", 1}} {
		n.batch.Command(0, args(step.line))
		n.apply()
		observe(true)
		if last != step.want || longest > keys/4 {
			t.Errorf("%.12s: %d keys, want %d; %d keys changed without a pause", step.line, last, step.want, longest)
		}
	}
}
