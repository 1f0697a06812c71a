package flow

import (
	"container/list"
	"math/bits"
)

// Conditions is a set of the node's conditions that keep requests from starting. The class of a request is the set of
// conditions to which the request is subject. If several apply, the one that is listed first decides.
type Conditions uint8

const (
	// These conditions refuse a request.
	Loading    Conditions = 1 << iota // The data or the users are not loaded yet.
	Overdue                           // A log entry has run for longer than busy-reply-threshold.
	MemoryFull                        // The data is above maxmemory, and no key can be evicted.

	// These conditions hold a request.
	AllPaused    // CLIENT PAUSE ALL. WritesPaused is set as well.
	WritesPaused // CLIENT PAUSE in either mode.
	Applying     // A long entry was suspended, and the engine has not applied all committed entries since.
	WritesHeld   // The replica holds back all writes to stay within its memory.

	refusing = Loading | Overdue | MemoryFull
)

// Refuses reports whether a condition that Gate.Check has returned refuses the request. Otherwise it holds the request.
func (c Conditions) Refuses() bool { return c&refusing != 0 }

// Wait returns the reason for which a condition holds a request.
func (c Conditions) Wait() Wait {
	switch c {
	case AllPaused, WritesPaused:
		return Pause
	case Applying:
		return LongEntry
	case WritesHeld:
		return Memory
	}
	panic("flow: the condition holds no request")
}

// Gate decides whether a request runs, is held or is refused. It has the node's conditions, and one list of
// connections for each reason to hold a request. When a condition ends, the gate wakes the connections that it held.
type Gate[Conn any] struct {
	// OnWake is called for a connection whose held request is to be admitted again. The connection has left its list.
	OnWake func(c Conn)

	conditions Conditions
	deciding   Conditions
	held       [Turn]list.List // by Wait, the oldest first
}

// IsOpen reports whether all requests may start, so that the hot path need not find the class of a request.
func (g *Gate[Conn]) IsOpen() bool { return g.deciding == 0 }

// Check returns the condition that keeps a request of a class from starting, or 0 if the request may start.
func (g *Gate[Conn]) Check(class Conditions) Conditions {
	return Conditions(1) << bits.TrailingZeros8(uint8(g.deciding&class))
}

// Has reports whether the node is in one of these conditions. It is for reports and for the node's own work. Requests
// are admitted by Check.
func (g *Gate[Conn]) Has(c Conditions) bool { return g.conditions&c != 0 }

// Set begins or ends conditions.
func (g *Gate[Conn]) Set(c Conditions, on bool) {
	next := g.conditions &^ c
	if on {
		next |= c
	}
	if next != g.conditions {
		g.change(next)
	}
}

func (g *Gate[Conn]) change(conditions Conditions) {
	before := g.deciding
	g.conditions, g.deciding = conditions, conditions
	if g.Has(Overdue) { // Nothing waits for such an entry any more: requests are refused, or run at another shard.
		g.deciding &^= Applying
	}
	for ended := before &^ g.deciding &^ refusing; ended != 0; ended &= ended - 1 {
		g.Wake((ended & -ended).Wait())
	}
}

// Place is a connection's place in a list of the gate. The zero Place is in no list.
type Place struct {
	list    *list.List
	element *list.Element
}

// Leave takes the connection out of its list, if it is in one.
func (p *Place) Leave() {
	if p.list != nil {
		p.list.Remove(p.element)
		*p = Place{}
	}
}

type waiter[Conn any] struct {
	conn  Conn
	place *Place
}

// Hold puts a connection on the list of a reason. A request that waits for Order needs no list, because the queue of
// its own connection ends that wait.
func (g *Gate[Conn]) Hold(c Conn, p *Place, w Wait) {
	if p.Leave(); w != Order {
		*p = Place{&g.held[w], g.held[w].PushBack(waiter[Conn]{c, p})}
	}
}

// Holds returns the number of connections that are held for a reason.
func (g *Gate[Conn]) Holds(w Wait) int { return g.held[w].Len() }

// First returns the connection that has been held for a reason for the longest time. REQUIRES: there is one.
func (g *Gate[Conn]) First(w Wait) Conn { return g.held[w].Front().Value.(waiter[Conn]).conn }

// Wake has the requests that are held for a reason admitted again.
func (g *Gate[Conn]) Wake(w Wait) {
	for range g.Holds(w) {
		first := g.held[w].Front().Value.(waiter[Conn])
		first.place.Leave()
		g.OnWake(first.conn)
	}
}
