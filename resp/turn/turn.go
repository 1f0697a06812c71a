// Package turn schedules the components of an event loop. A turn is one call of a component, which the code calls a
// part. Each part returns when it wants its next turn, and has a Bell as its wake-up signal, so an idle part costs
// nothing:
//
//	p.bell = list.Add(p.turn) // once
//	p.bell.Ring()             // wherever p gets work
//
//	list.Run(now)             // in each iteration of the loop,
//	sleepUntil(list.Due())    // and at its end
//
// The package reads no clock, and belongs to the loop's goroutine. Times come from a monotonic clock.
package turn

import (
	"math"
	"time"
)

// Never is later than any time.
const Never time.Duration = math.MaxInt64

// Wake says when a part wants its next turn, unless its Bell rings before. The zero value is at once.
type Wake struct {
	from time.Duration // the part takes part in each turn from then on
	by   time.Duration // the loop must not sleep beyond it
}

// Idle asks for no further turn.
func Idle() Wake { return Wake{Never, Never} }

// At asks for a turn at a time.
func At(t time.Duration) Wake { return Wake{t, t} }

// After asks for the first turn that the loop makes anyway from a time on.
func After(t time.Duration) Wake { return Wake{t, Never} }

// Each asks for each turn that the loop makes, and for one at a time at the latest, which may be Never. It is for a
// part that waits for something that rings no bell.
func Each(latest time.Duration) Wake { return Wake{0, latest} }

// Or asks for whichever turn comes first.
func (w Wake) Or(other Wake) Wake { return Wake{min(w.from, other.from), min(w.by, other.by)} }

// List is some parts, in the order of their turns. The zero value is empty. It must not be copied once it has a part.
type List struct {
	parts []*Bell
	first Wake // of all parts
}

// Bell wakes one part.
type Bell struct {
	list *List
	turn func(now time.Duration) Wake
	next Wake
}

// Add puts a part at the end of the list. It has its first turn in the next Run.
func (l *List) Add(turn func(now time.Duration) Wake) *Bell {
	b := &Bell{list: l, turn: turn}
	l.parts = append(l.parts, b)
	b.Ring()
	return b
}

// AddIdle is Add for a part that has no turn until its bell rings.
func (l *List) AddIdle(turn func(now time.Duration) Wake) *Bell {
	if len(l.parts) == 0 {
		l.first = Idle()
	}
	b := &Bell{list: l, turn: turn, next: Idle()}
	l.parts = append(l.parts, b)
	return b
}

// Ring gives the part a turn as soon as possible: in the Run under way if that has not come to it yet, else in the
// next one, which is due at once.
func (b *Bell) Ring() { b.next, b.list.first = Wake{}, Wake{} }

// Run gives a turn to each part that wants one now.
func (l *List) Run(now time.Duration) {
	if now >= l.first.from {
		l.run(now)
	}
}

func (l *List) run(now time.Duration) {
	for _, p := range l.parts {
		if now >= p.next.from {
			p.next = Idle()
			wanted := p.turn(now)
			p.next = p.next.Or(wanted) // its bell may have rung meanwhile
		}
	}
	l.first = Idle()
	for _, p := range l.parts {
		l.first = l.first.Or(p.next)
	}
}

// Due returns the time at which Run has to be called at the latest. It may have passed.
func (l *List) Due() time.Duration { return l.first.by }
