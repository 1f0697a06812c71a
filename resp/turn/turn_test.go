package turn

import (
	"slices"
	"testing"
	"time"
)

func TestPartGetsTheTurnsThatItAsksFor(t *testing.T) {
	for name, c := range map[string]struct {
		wake  Wake
		due   time.Duration
		turns []time.Duration // the times, out of 1, 2 and 3, at which the part must run
	}{
		"idle":    {Idle(), Never, []time.Duration{1}},
		"at":      {At(3), 3, []time.Duration{1, 3}},
		"after":   {After(3), Never, []time.Duration{1, 3}},
		"each":    {Each(9), 9, []time.Duration{1, 2, 3}},
		"or":      {After(3).Or(At(9)), 9, []time.Duration{1, 3}},
		"at once": {Wake{}, 0, []time.Duration{1, 2, 3}},
	} {
		var l List
		var turns []time.Duration
		l.Add(func(time.Duration) Wake { return Each(Never) }) // Another part's turns must not run the part under test.
		l.Add(func(now time.Duration) Wake {
			turns = append(turns, now)
			return c.wake
		})
		for now := range time.Duration(3) {
			l.Run(now + 1)
		}
		if !slices.Equal(turns, c.turns) || l.Due() != c.due {
			t.Errorf("%s: turns at %v, due at %v; want %v and %v", name, turns, l.Due(), c.turns, c.due)
		}
	}
}

// During its own turn, part 1 rings the bell of the part before it, its own bell, or that of the part after it. In each
// case, the woken part must run once.
func TestWakeupDuringTurnIsNotLost(t *testing.T) {
	for rung, due := range []time.Duration{0, 0, Never} {
		var l List
		var bells []*Bell
		var turns []int
		for i := range 3 {
			bells = append(bells, l.Add(func(now time.Duration) Wake {
				turns = append(turns, i)
				if i == 1 && now == 2 {
					bells[rung].Ring()
				}
				return Idle()
			}))
		}
		l.Run(1)
		turns = nil
		bells[1].Ring()
		l.Run(2)
		if l.Due() != due {
			t.Errorf("part %d: the next turn is due at %v, want %v", rung, l.Due(), due)
		}
		l.Run(3)
		if !slices.Equal(turns, []int{1, rung}) || l.Due() != Never {
			t.Errorf("part %d: the turns are of %v, and the next is due at %v", rung, turns, l.Due())
		}
	}
}

func TestIdlePartRunsOnlyAfterWakeup(t *testing.T) {
	var l List
	turns := 0
	bell := l.AddIdle(func(time.Duration) Wake {
		turns++
		return Idle()
	})
	if l.Due() != Never {
		t.Errorf("a turn is due at %v", l.Due())
	}
	l.Run(1)
	bell.Ring()
	l.Run(2)
	if turns != 1 {
		t.Errorf("%d turns, want 1", turns)
	}
}
