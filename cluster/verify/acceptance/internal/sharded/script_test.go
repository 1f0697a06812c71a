package sharded

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
)

const (
	actorCount = 6
	nodesMax   = 4
)

// script draws the requests of one seed.
type script struct {
	rng       *rand.Rand
	seed      uint64
	places    []place
	motion    motion
	actors    []*actor
	adminNode int
	count     int // the last number that was used in a value
	// onceCalls has the commands that were sent with ONCE, for retries.
	onceCalls []onceCall
	// lastEvalsha returns the EVALSHA of the last script that only EVAL has loaded, or is nil.
	lastEvalsha func(place) command
	// flushBlockers is the number of blocked calls that a flush would end.
	flushBlockers int
}

// actor is a client, with the state that its connection has after the requests that were drawn so far.
type actor struct {
	index, node  int
	db, proto    int
	user         string
	tracking     string // the mode of CLIENT TRACKING, such as "OPTIN"
	pinned       *place // the place of the watched keys or of the open transaction
	isInMulti    bool
	isSubscribed bool
}

func newScript(seed uint64, places []place, m motion) *script {
	s := &script{rng: rand.New(rand.NewPCG(seed, 0)), seed: seed, places: places, motion: m}
	s.adminNode = s.rng.IntN(nodesMax)
	for i := range actorCount {
		a := &actor{index: i, node: s.rng.IntN(nodesMax)}
		a.reset()
		s.actors = append(s.actors, a)
	}
	return s
}

// reset gives the actor the state of a new connection.
func (a *actor) reset() { *a = actor{index: a.index, node: a.node, proto: 2, user: "default"} }

// id returns the variable that stands for the ID of the actor's connection.
func (a *actor) id() string { return fmt.Sprintf("<client %d>", a.index) }

// in returns the commands, after a SELECT if the actor needs one to reach the place.
func (a *actor) in(p place, commands ...command) []command {
	if a.db == p.db {
		return commands
	}
	a.db = p.db
	return append([]command{cmd("SELECT", p.db)}, commands...)
}

// kind is a kind of step or of request. The flag -without takes the names.
type kind[F any] struct {
	name   string
	weight int
	action F
}

// draw returns the action of a random kind.
func draw[F any](s *script, kinds []kind[F]) F {
	var tickets []F
	for _, k := range kinds {
		if !isLeftOut(k.name) {
			tickets = append(tickets, slices.Repeat([]F{k.action}, k.weight)...)
		}
	}
	return pick(s, tickets...)
}

func isLeftOut(name string) bool { return slices.Contains(strings.Split(*without, ","), name) }

func pick[T any](s *script, items ...T) T { return items[s.rng.IntN(len(items))] }

func (s *script) oneIn(n int) bool { return s.rng.IntN(n) == 0 }
func (s *script) place() place     { return pick(s, s.places...) }

// number returns a number that the script has not used yet.
func (s *script) number() int {
	s.count++
	return s.count
}

// channel returns the channel of the script. Subscribers of an earlier script may not have left yet.
func (s *script) channel() string { return fmt.Sprint("news", s.seed) }
