// Package balance decides which databases should move to other shards. The plan is a pure function of the current
// state, so every node computes the same plan, and a second run after the moves plans no further move.
package balance

import (
	"cmp"
	"slices"
)

// Shard describes a shard on which the planner can place databases.
type Shard struct {
	Number uint32
	Voters int  // number of voters; a database never moves to a shard with fewer
	Leaves bool // all databases must move off this shard
}

// Database describes the placement and load of a database for the planner.
type Database struct {
	DB    int
	Shard uint32 // the shard that holds the database, or the target of its current move
	Load  int64  // the size of the database, in any unit that all databases share
	Fixed bool   // the database is already moving, so the plan leaves it alone
}

// Move is a database that should go to another shard.
type Move struct {
	DB       int
	From, To uint32
}

// The shards are balanced if the load of each is within 1/evenPart of the mean. A move must reduce the imbalance by at
// least 1/gainPart of the mean.
const (
	evenPart = 10
	gainPart = 100
)

// state is the assignment of databases to shards that the planner is improving.
type state struct {
	shards []Shard
	dbs    []Database
	at     []int // for each element of dbs, the index of its shard in shards
	loads  []int64
	mean   int64 // the total load divided by the number of shards that are not being emptied
	start  []int // a copy of the field at from the start of the current call of improve
}

// newState returns the current assignment, with the heaviest database first. It omits databases on unknown shards.
func newState(shards []Shard, dbs []Database) *state {
	s := &state{shards: slices.Clone(shards), dbs: slices.Clone(dbs)}
	slices.SortFunc(s.shards, func(a, b Shard) int { return cmp.Compare(a.Number, b.Number) })
	s.dbs = slices.DeleteFunc(s.dbs, func(d Database) bool { return s.position(d.Shard) < 0 })
	// Among databases of equal load, the highest number moves first, because most clients use database 0.
	slices.SortFunc(s.dbs, func(a, b Database) int { return cmp.Or(cmp.Compare(b.Load, a.Load), cmp.Compare(b.DB, a.DB)) })

	s.loads = make([]int64, len(s.shards))
	total, stay := int64(0), int64(0)
	for _, d := range s.dbs {
		s.at = append(s.at, s.position(d.Shard))
		s.loads[s.at[len(s.at)-1]] += d.Load
		total += d.Load
	}

	// The mean is the target load, so the shards that are being emptied do not count.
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

// Drain returns the moves that empty the shards whose field Leaves is set. A database stays if no shard can take it.
func Drain(shards []Shard, dbs []Database) []Move {
	s := newState(shards, dbs)
	s.drain()
	return s.moves()
}

// Plan returns the fewest moves that balance the load of the remaining shards, as far as the sizes of the databases
// permit. The moves are sorted by database number.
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

// searchMax limits the steps of the search for a plan with fewer moves, so that it takes a few milliseconds.
const searchMax = 10_000

// improve reduces the imbalance between shards. It first makes greedy moves, and then runs a bounded search for a
// balanced assignment that needs fewer moves.
func (s *state) improve() {
	if s.uneven() == 0 {
		return
	}

	s.start = slices.Clone(s.at)
	for s.step() {
	}
	found := slices.Clone(s.at)
	most := len(s.dbs)
	if s.uneven() == 0 {
		most = changes(s.start, found) - 1
	}

	// Iterative deepening finds the solution with the fewest moves. If the search fails, the greedy result stays.
	s.set(s.start)
	budget := searchMax
	for n := 1; n <= most && budget > 0; n++ {
		if s.search(n, &budget) {
			return
		}
	}
	s.set(found)
}

// search balances the loads with at most n moves, or changes nothing and returns false. It tries only moves from or to
// the most unbalanced shard, because every solution must change that shard.
func (s *state) search(n int, budget *int) bool {
	uneven, worst := 0, 0
	for i, load := range s.loads {
		if e := s.excess(load); e > 0 && !s.shards[i].Leaves {
			uneven++
			if uneven == 1 || e > s.excess(s.loads[worst]) {
				worst = i
			}
		}
	}
	if uneven == 0 {
		return true
	}

	*budget--
	// A move changes two shards, so n moves cannot balance more than 2n shards.
	if uneven > 2*n || *budget <= 0 {
		return false
	}

	for db, from := range s.at {
		// A database moves at most once: away from the worst shard if that shard is overloaded, and otherwise to it.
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

// excess returns how far a shard's load lies outside the tolerated range around the mean.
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
	if s.dbs[db].Fixed || from == to {
		return false
	}
	return s.accepts(to, from) && s.dbs[db].Load > 0
}

// accepts reports whether the shard to may take databases of the shard from. The receiving shard must stay in the
// cluster, and must have at least as many voters.
func (s *state) accepts(to, from int) bool {
	return !s.shards[to].Leaves && s.shards[to].Voters >= s.shards[from].Voters
}

// drain moves the databases off the shards that are being emptied, largest first. Each database goes to the least
// loaded shard with enough voters.
func (s *state) drain() {
	for db, from := range s.at {
		if !s.shards[from].Leaves || s.dbs[db].Fixed {
			continue
		}

		best := -1
		for to := range s.shards {
			if s.accepts(to, from) && (best < 0 || s.loads[to] < s.loads[best]) {
				best = to
			}
		}
		if best >= 0 {
			s.put(db, best)
		}
	}
}

// step moves one database to a less loaded shard, or swaps two databases. It returns false if no such change reduces
// the imbalance enough.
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

// bestSwap finds the move or swap between two shards that reduces their imbalance most. The result db is the index of
// the database to move, and back is the index of the database to move in the opposite direction. Each is -1 if there
// is no such database.
func (s *state) bestSwap(from, to int) (db, back int) {
	db, back = -1, -1
	now := s.excess(s.loads[from]) + s.excess(s.loads[to])
	// least is the gain that a candidate must reach. Each accepted candidate raises least, so the best one remains.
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

	least *= 2 // a swap costs two moves, so it must gain twice as much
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

// arrange reorders the targets of equivalent moves, so that parts of database 0 with adjacent slots mostly stay
// together. Among databases with the same load and source shard, lower database numbers go to lower shard numbers.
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
		// The list is in descending order of database numbers, so the targets are assigned from the highest down.
		for n, i := range list {
			s.at[i] = to[len(to)-1-n]
		}
	}
}

// moves returns the moves from the original assignment to the current one, sorted by database number.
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
