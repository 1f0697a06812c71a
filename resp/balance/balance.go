// Package balance decides which databases should move to other shards. The plan is a pure function of the current
// state, so every node computes the same plan, and a second run after the moves plans no further move.
package balance

import (
	"cmp"
	"slices"
)

// Shard is one that databases can be on.
type Shard struct {
	Number uint32
	Voters int  // a database never goes where fewer have it
	Leaves bool // it is to be emptied
}

// Database is one that can move.
type Database struct {
	DB    int
	Shard uint32 // that has it, or to which it is moving
	Load  int64  // in any unit
	Fixed bool   // it is moving already
}

// Move is a database that should go to another shard.
type Move struct {
	DB       int
	From, To uint32
}

// Loads are even if each is within a tenth of the mean. A move must bring them closer to that by a hundredth of the
// mean.
const (
	evenPart = 10
	gainPart = 100
)

// state is an allocation that is being improved.
type state struct {
	shards []Shard
	dbs    []Database
	at     []int // database -> shard, by their positions
	loads  []int64
	mean   int64 // of the shards that stay
	start  []int // at, before the present improvement
}

func newState(shards []Shard, dbs []Database) *state {
	s := &state{shards: slices.Clone(shards), dbs: slices.Clone(dbs)}
	slices.SortFunc(s.shards, func(a, b Shard) int { return cmp.Compare(a.Number, b.Number) })
	s.dbs = slices.DeleteFunc(s.dbs, func(d Database) bool { return s.position(d.Shard) < 0 })
	// Of equal ones, the last goes first: database 0 is where most clients are.
	slices.SortFunc(s.dbs, func(a, b Database) int { return cmp.Or(cmp.Compare(b.Load, a.Load), cmp.Compare(b.DB, a.DB)) })
	s.loads = make([]int64, len(s.shards))
	total, stay := int64(0), int64(0)
	for _, d := range s.dbs {
		s.at = append(s.at, s.position(d.Shard))
		s.loads[s.at[len(s.at)-1]] += d.Load
		total += d.Load
	}
	for _, shard := range s.shards {
		if !shard.Leaves {
			stay++
		}
	}
	s.mean = total / max(stay, 1)
	return s
}

func (s *state) position(number uint32) int {
	return slices.IndexFunc(s.shards, func(x Shard) bool { return x.Number == number })
}

// Drain returns the moves that empty the shards that leave. What can go nowhere stays.
func Drain(shards []Shard, dbs []Database) []Move {
	s := newState(shards, dbs)
	s.drain()
	return s.moves()
}

// Plan returns the fewest moves after which the shards that stay have even loads, or as even as the databases' sizes
// permit. They come in the order of the databases.
func Plan(shards []Shard, dbs []Database) []Move {
	s := newState(shards, dbs)
	s.drain()
	for { // until another run would find nothing
		before := slices.Clone(s.at)
		s.improve()
		if slices.Equal(before, s.at) {
			return s.moves()
		}
	}
}

// IsEven reports whether the loads are even after the moves.
func IsEven(shards []Shard, dbs []Database, moves []Move) bool {
	dbs = slices.Clone(dbs)
	for _, m := range moves {
		if i := slices.IndexFunc(dbs, func(d Database) bool { return d.DB == m.DB }); i >= 0 {
			dbs[i].Shard = m.To
		}
	}
	return newState(shards, dbs).uneven() == 0
}

// searchMax bounds the search for fewer moves: some milliseconds.
const searchMax = 10_000

// improve brings the loads closer to even: step by step, and with fewer moves if a search finds them.
func (s *state) improve() {
	if s.uneven() == 0 {
		return
	}
	s.start = slices.Clone(s.at)
	for s.step() {
	}
	found, most := slices.Clone(s.at), len(s.dbs)
	if s.uneven() == 0 {
		most = changes(s.start, found) - 1
	}
	s.set(s.start)
	budget := searchMax
	for n := 1; n <= most && budget > 0; n++ {
		if s.search(n, &budget) {
			return
		}
	}
	s.set(found)
}

// search makes the loads even with n moves, or changes nothing and returns false. The shard that is furthest from even
// must lose or get something, so that only its moves are tried.
func (s *state) search(n int, budget *int) bool {
	uneven, worst := 0, 0
	for i, load := range s.loads {
		if e := s.excess(load); e > 0 && !s.shards[i].Leaves {
			if uneven++; uneven == 1 || e > s.excess(s.loads[worst]) {
				worst = i
			}
		}
	}
	if uneven == 0 {
		return true
	}
	if *budget--; uneven > 2*n || *budget <= 0 {
		return false
	}
	for db, from := range s.at {
		if from != s.start[db] || (from == worst) != (s.loads[worst] > s.mean) {
			continue
		}
		for to := range s.shards {
			if (from == worst || to == worst) && s.mayMove(db, to) {
				s.put(db, to)
				if s.search(n-1, budget) {
					return true
				}
				s.put(db, from)
			}
		}
	}
	return false
}

func changes(a, b []int) (n int) {
	for i := range a {
		if a[i] != b[i] {
			n++
		}
	}
	return n
}

func (s *state) set(at []int) {
	for db, to := range at {
		s.put(db, to)
	}
}

func (s *state) put(db, to int) {
	s.loads[s.at[db]] -= s.dbs[db].Load
	s.loads[to] += s.dbs[db].Load
	s.at[db] = to
}

// excess returns by how much a load is out of what counts as even.
func (s *state) excess(load int64) int64 {
	return max(max(load-s.mean, s.mean-load)-s.mean/evenPart, 0)
}

func (s *state) uneven() (sum int64) {
	for i, load := range s.loads {
		if !s.shards[i].Leaves {
			sum += s.excess(load)
		}
	}
	return sum
}

func (s *state) mayMove(db, to int) bool {
	from := s.at[db]
	return !s.dbs[db].Fixed && from != to && !s.shards[to].Leaves && s.shards[to].Voters >= s.shards[from].Voters && s.dbs[db].Load > 0
}

// drain moves each database off the shards that leave, the largest first, to where the load is least.
func (s *state) drain() {
	for db, from := range s.at {
		if !s.shards[from].Leaves || s.dbs[db].Fixed {
			continue
		}
		best := -1
		for to, shard := range s.shards {
			if !shard.Leaves && shard.Voters >= s.shards[from].Voters && (best < 0 || s.loads[to] < s.loads[best]) {
				best = to
			}
		}
		if best >= 0 {
			s.put(db, best)
		}
	}
}

// step moves one database from a shard with more to one with less, or swaps two. It returns false if that does not
// help.
func (s *state) step() bool {
	order := make([]int, 0, len(s.shards))
	for i, shard := range s.shards {
		if !shard.Leaves {
			order = append(order, i)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(s.loads[b], s.loads[a]) })
	for _, from := range order {
		for _, to := range slices.Backward(order) {
			if s.loads[from] <= s.loads[to] || s.excess(s.loads[from])+s.excess(s.loads[to]) == 0 {
				continue
			}
			if db, back := s.bestSwap(from, to); db >= 0 {
				s.put(db, to)
				if back >= 0 {
					s.put(back, from)
				}
				return true
			}
		}
	}
	return false
}

// bestSwap returns the database that should go from one shard to another, and the one that should come back; -1: none.
func (s *state) bestSwap(from, to int) (db, back int) {
	db, back = -1, -1
	now := s.excess(s.loads[from]) + s.excess(s.loads[to])
	least := max(s.mean/gainPart, 1)
	try := func(a, b int, load int64) {
		if gain := now - s.excess(s.loads[from]-load) - s.excess(s.loads[to]+load); gain >= least {
			db, back, least = a, b, gain+1
		}
	}
	for a := range s.dbs {
		if s.at[a] == from && s.mayMove(a, to) {
			try(a, -1, s.dbs[a].Load)
		}
	}
	if db >= 0 {
		return db, back
	}
	least *= 2 // for two moves
	for a := range s.dbs {
		if s.at[a] != from || !s.mayMove(a, to) {
			continue
		}
		for b := range s.dbs {
			if s.at[b] == to && s.mayMove(b, from) {
				try(a, b, s.dbs[a].Load-s.dbs[b].Load)
			}
		}
	}
	return db, back
}

// arrange has databases of one load that leave a shard go to the others in the order of their numbers. So parts of
// database 0 whose slots are next to each other mostly stay together.
func (s *state) arrange() {
	type alike struct {
		load int64
		from uint32
	}
	leave := map[alike][]int{}
	for i, d := range s.dbs {
		if s.shards[s.at[i]].Number != d.Shard {
			leave[alike{d.Load, d.Shard}] = append(leave[alike{d.Load, d.Shard}], i) // by number, the last first
		}
	}
	for _, list := range leave {
		var to []int
		for _, i := range list {
			to = append(to, s.at[i])
		}
		slices.Sort(to)
		for n, i := range list {
			s.at[i] = to[len(to)-1-n]
		}
	}
}

// moves returns what has changed, in the order of the databases.
func (s *state) moves() (list []Move) {
	s.arrange()
	for i, d := range s.dbs {
		if to := s.shards[s.at[i]].Number; to != d.Shard {
			list = append(list, Move{DB: d.DB, From: d.Shard, To: to})
		}
	}
	slices.SortFunc(list, func(a, b Move) int { return cmp.Compare(a.DB, b.DB) })
	return list
}
