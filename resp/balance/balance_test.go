package balance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// seed is fixed, because the bounds in these tests hold for most random loads but not for all. With 64 equal slot
// ranges on ten shards, one range is already a seventh of a shard's load.
const seed = 1

// after returns the placement of the databases after the moves.
func after(dbs []Database, moves []Move) []Database {
	dbs = slices.Clone(dbs)
	for _, m := range moves {
		i := slices.IndexFunc(dbs, func(d Database) bool { return d.DB == m.DB })
		if dbs[i].Shard != m.From {
			panic("the move begins elsewhere")
		}
		dbs[i].Shard = m.To
	}
	return dbs
}

// loads returns the loads of all shards, and their mean.
func loads(shards []Shard, dbs []Database) (list []int64, mean int64) {
	list = make([]int64, len(shards))
	for _, d := range dbs {
		list[slices.IndexFunc(shards, func(s Shard) bool { return s.Number == d.Shard })] += d.Load
		mean += d.Load
	}
	return list, mean / int64(len(shards))
}

func isEven(shards []Shard, dbs []Database) bool {
	list, mean := loads(shards, dbs)
	return !slices.ContainsFunc(list, func(load int64) bool { return max(load-mean, mean-load) > mean/10 })
}

func newShards(n int) (list []Shard) {
	for i := range n {
		list = append(list, Shard{Number: uint32(i + 1), Voters: 3})
	}
	return list
}

// check computes a plan, checks the invariants that every plan must satisfy, and returns its moves.
func check(t *testing.T, shards []Shard, dbs []Database) (moves []Move) {
	t.Helper()
	moves = Plan(shards, dbs)
	shuffledShards := slices.Clone(shards)
	shuffled := slices.Clone(dbs)
	rand.Shuffle(len(shuffled), func(i, j int) { shuffled[i], shuffled[j] = shuffled[j], shuffled[i] })
	slices.Reverse(shuffledShards)
	if again := Plan(shuffledShards, shuffled); !slices.Equal(moves, again) {
		t.Fatalf("the order of the input matters:\n%v\n%v", moves, again)
	}
	if more := Plan(shards, after(dbs, moves)); len(more) > 0 {
		t.Fatalf("%v %v\na second run after %v moves %v", shards, dbs, moves, more)
	}
	return moves
}

// Clusters of 3 to 300 machines gain shards, lose shards and change their loads. No database exceeds a tenth of a
// shard's load, so an even distribution always exists.
func TestPlanBalancesClustersOfManySizes(t *testing.T) {
	r := rand.New(rand.NewPCG(seed, 1))
	for machines := 3; machines <= tier.Sample(90, 300); machines += 3 * (1 + machines/20) {
		shards := newShards(machines / 3)
		var dbs []Database
		for i := range 30 * len(shards) {
			dbs = append(dbs, Database{DB: i, Shard: 1, Load: 50 + r.Int64N(100)})
		}
		for round := range 5 {
			moves := check(t, shards, dbs)
			if dbs = after(dbs, moves); !isEven(shards, dbs) {
				list, mean := loads(shards, dbs)
				t.Fatalf("seed %d: %d machines, round %d: loads %v, mean %d", seed, machines, round, list, mean)
			}
			switch next := uint32(len(shards) + 1); round {
			// A shard joins. Filling it must take no more moves than it would with the smallest databases.
			case 0:
				shards = append(shards, Shard{Number: next, Voters: 3})
				joined := Plan(shards, dbs)
				if _, mean := loads(shards, dbs); int64(len(joined)) > mean/50+int64(len(shards)) {
					t.Errorf("seed %d: %d moves to a new shard", seed, len(joined))
				}
			case 1: // A shard is drained and removed.
				if len(shards) > 1 {
					shards[0].Leaves = true
					dbs = after(dbs, Drain(shards, dbs))
					shards = shards[1:]
					loads(shards, dbs) // This panics if a database is still on the removed shard.
				}
			default:
				for i := range dbs {
					dbs[i].Load = max(dbs[i].Load+r.Int64N(41)-20, 50)
				}
			}
		}
	}
}

// fewest returns the smallest number of moves that makes the loads even, or -1 if that is impossible.
func fewest(shards []Shard, dbs []Database) int {
	best := -1
	at := slices.Clone(dbs)
	var try func(i, moves int)
	try = func(i, moves int) {
		if best >= 0 && moves >= best {
			return
		}
		if i == len(dbs) {
			if isEven(shards, at) {
				best = moves
			}
			return
		}
		for _, s := range shards {
			at[i].Shard = s.Number
			if s.Number == dbs[i].Shard {
				try(i+1, moves)
			} else {
				try(i+1, moves+1)
			}
		}
	}
	try(0, 0)
	return best
}

// For a few databases of random sizes, the plan must have as few moves as the best plan that an exhaustive search
// finds.
func TestPlanIsTheShortest(t *testing.T) {
	r := rand.New(rand.NewPCG(seed, 2))
	even := 0
	for range 400 {
		shards := newShards(2 + r.IntN(2))
		var dbs []Database
		for i := range 3 + r.IntN(6) {
			dbs = append(dbs, Database{DB: i, Shard: uint32(1 + r.IntN(len(shards))), Load: 1 + r.Int64N(20)*r.Int64N(20)})
		}
		moves := check(t, shards, dbs)
		if want := fewest(shards, dbs); want >= 0 {
			even++
			if len(moves) != want || !isEven(shards, after(dbs, moves)) {
				t.Fatalf("seed %d: %v\n%d moves instead of %d: %v", seed, dbs, len(moves), want, moves)
			}
		}
	}
	if even < 20 {
		t.Errorf("seed %d: only %d times, loads could be even", seed, even)
	}
}

func TestPlanBalancesDatabasesAcrossShards(t *testing.T) {
	three := newShards(3)
	weak := []Shard{{Number: 1, Voters: 3}, {Number: 2, Voters: 1}, {Number: 3, Voters: 3}}
	leaves := []Shard{{Number: 1, Voters: 3}, {Number: 2, Voters: 3, Leaves: true}, {Number: 3, Voters: 3}}
	for _, test := range []struct {
		name   string
		shards []Shard
		dbs    []Database
		want   []Move
	}{
		{"nothing there", three, nil, nil},
		{"one database can't be cut", three, []Database{{0, 1, 1000, false}}, nil},
		{"an empty one stays", three, []Database{{0, 1, 1000, false}, {1, 1, 0, false}}, nil},
		{"a small one stays", newShards(2), []Database{{0, 1, 100000, false}, {1, 1, 10, false}}, nil},
		{"each gets one", three, []Database{{0, 1, 10, false}, {1, 1, 10, false}, {2, 1, 10, false}}, []Move{{1, 1, 2}, {2, 1, 3}}},
		{"not where fewer have it", weak, []Database{{0, 1, 10, false}, {1, 1, 10, false}}, []Move{{1, 1, 3}}},
		{"what moves counts where it goes", newShards(2), []Database{{0, 1, 10, false}, {1, 2, 10, true}}, nil},
		{"one leaves", leaves, []Database{{0, 1, 10, false}, {1, 2, 10, false}, {2, 2, 0, false}}, []Move{{1, 2, 3}, {2, 2, 1}}},
	} {
		if got := check(t, test.shards, test.dbs); fmt.Sprint(got) != fmt.Sprint(test.want) {
			t.Errorf("%s: %v, want %v", test.name, got, test.want)
		}
	}
}

// Database 0 is partitioned into 64 slot ranges, and 16 small databases are whole. Shards are added one at a time, and
// each plan must make the loads even, quickly and with few moves.
//
//ci:quiet
func TestPlanBalancesSplitDatabaseWithFewMoves(t *testing.T) {
	r := rand.New(rand.NewPCG(seed, 3))
	for _, spread := range []int64{1, 20, 60} { // how much the loads of the slot ranges differ, in percent
		var dbs []Database
		for i := range 80 {
			load := 100 + r.Int64N(spread)
			if i < 16 {
				load = r.Int64N(3) * r.Int64N(100)
			}
			dbs = append(dbs, Database{DB: i, Shard: 1, Load: load})
		}
		for n := 2; n <= 10; n++ {
			shards := newShards(n)
			began := time.Now()
			moves := check(t, shards, dbs)
			if took := time.Since(began); testmain.IsLong() && took > time.Second {
				t.Errorf("seed %d: %d shards: the plan took %v", seed, n, took)
			}
			dbs = after(dbs, moves)
			list, mean := loads(shards, dbs)
			if !isEven(shards, dbs) {
				t.Errorf("seed %d: %d shards: loads %v, mean %d", seed, n, list, mean)
			}
			// Allow the moves that fill the new shard, and a few between the other shards.
			if int64(len(moves)) > mean/100+4 {
				t.Errorf("seed %d: %d shards: %d moves, mean %d", seed, n, len(moves), mean)
			}
		}
	}
}

// Slot ranges that have not been measured yet have equal loads. Each shard must then get one contiguous run of them.
func TestPlanKeepsNeighbours(t *testing.T) {
	for n := 2; n <= 10; n++ {
		var dbs []Database
		for i := range 64 {
			dbs = append(dbs, Database{DB: 16 + i, Shard: 1, Load: 1000})
		}
		dbs = after(dbs, check(t, newShards(n), dbs))
		list, mean := loads(newShards(n), dbs)
		ranges := 1
		for i := 1; i < len(dbs); i++ {
			if dbs[i].Shard != dbs[i-1].Shard {
				ranges++
			}
		}
		if even := isEven(newShards(n), dbs) || slices.Min(list) > mean-1000 && slices.Max(list) < mean+1000; !even || ranges != n {
			t.Errorf("%d shards: loads %v in %d ranges", n, list, ranges)
		}
	}
}
