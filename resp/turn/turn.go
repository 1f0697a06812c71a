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

// Wake says when a component of the event loop wants to be called next, unless its Bell rings earlier. The zero value
// means immediately.
type Wake struct {
	from time.Duration // from this time on, the component is called whenever the loop runs
	by   time.Duration // the loop must wake up by this time
}

// Idle requests no further call of the component until its Bell rings.
func Idle() Wake { return Wake{Never, Never} }

// At requests a call of the component at time t.
func At(t time.Duration) Wake { return Wake{t, t} }

// After requests a call in the first iteration of the loop at or after time t, but does not wake the loop for it.
func After(t time.Duration) Wake { return Wake{t, Never} }

// Each requests a call in the next iteration of the loop, and wakes the loop no later than the given time, which may
// be Never. It suits a component that must poll, because the event that it waits for does not ring its Bell.
func Each(latest time.Duration) Wake { return Wake{0, latest} }

// Or combines two wake-up requests, so that the earlier one takes effect.
func (w Wake) Or(other Wake) Wake { return Wake{min(w.from, other.from), min(w.by, other.by)} }

// List holds the components of an event loop, in the order in which they are called. The zero value is empty. A List
// must not be copied after a component has been added.
type List struct {
	parts []*Bell
	first Wake // the earliest wake-up request of all components
}

// Bell is the wake-up signal of one component of the event loop.
type Bell struct {
	list *List
	turn func(now time.Duration) Wake
	next Wake
}

// Add appends a component to the list and returns its wake-up signal. The next Run calls the component.
func (l *List) Add(turn func(now time.Duration) Wake) *Bell {
	b := &Bell{list: l, turn: turn}
	l.parts = append(l.parts, b)
	b.Ring()
	return b
}

// AddIdle appends a component to the list and returns its wake-up signal. The component is not called until that Bell
// rings.
func (l *List) AddIdle(turn func(now time.Duration) Wake) *Bell {
	if len(l.parts) == 0 {
		l.first = Idle()
	}
	b := &Bell{list: l, turn: turn, next: Idle()}
	l.parts = append(l.parts, b)
	return b
}

// Ring schedules a call of the component as soon as possible. The call happens in the current Run if that has not
// reached the component yet, and otherwise in the next Run, which becomes due immediately.
func (b *Bell) Ring() {
	b.next = Wake{}
	b.list.first = Wake{}
}

// Run calls each component that is due at the given time.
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
