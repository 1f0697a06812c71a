package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/health"
)

// finder chooses, for each shard of a running cluster, the node from which a backup copies.
type finder struct {
	seed *remote // the node that the user has named, or the one on this machine
	// isNamed is true if the user gave the node's address. All shards are then read through that node, because the
	// other nodes may be reachable only inside the cluster.
	isNamed bool

	leaderWait time.Duration // leaderWaitMax, except in tests

	only int64 // the only shard that is wanted; 0: all
	// pick, if set, chooses the node to copy a shard from. A point-in-time restore sets it, because it needs a node
	// whose log covers that time, and needs no leader.
	pick func(ctx context.Context, shard int64, candidates []*remote) (*remote, error)

	chosen map[int64]*remote // the node chosen for each shard number
	// each shard's "moves" field of RAFT STATUS, which rises when a database moves in or out
	moves map[int64]int64
}

func newFinder(reach *access.Flags, addr string) (*finder, error) {
	seed, err := reach.Node(cmp.Or(addr, "127.0.0.1:6379"))
	return finderAt(seed, addr != ""), err
}

// chooseFinder is like newFinder, for a comma-separated list of addresses. Without a list, it uses that of the profile.
func chooseFinder(ctx context.Context, reach *access.Flags, list string) (*finder, error) {
	nodes, err := reach.Nodes(cmp.Or(list, reach.ProfileAddresses(), "127.0.0.1:6379"))
	if err != nil {
		return nil, err
	}
	seed, err := access.Choose(ctx, nodes, func(ctx context.Context, node *access.Node) (bool, error) {
		v, err := node.Ask(ctx, "RAFT", "INFO", "serving_reads")
		return v.Field("serving_reads").Str == "ok", err
	})
	return finderAt(seed, list != ""), err
}

func finderAt(seed *access.Node, isNamed bool) *finder {
	return &finder{seed: &remote{Node: seed}, isNamed: isNamed, leaderWait: leaderWaitMax, chosen: map[int64]*remote{}}
}

// find returns one node of each shard to copy from. Each node's Applied method returns an index that covers all writes
// acknowledged before this call. The result moved is true if a database may have changed shards since the previous
// call.
//
// A backup copies as much as it can, so err collects every reason why the copy is incomplete, and list still has the
// nodes that were found. A point-in-time restore needs all shards, and fails at the first shard without a node.
func (f *finder) find(ctx context.Context) (list []*remote, moved bool, err error) {
	isPointInTimeRestore := f.pick != nil
	hadSeveralShards := len(f.chosen) > 1 // Without a status, a move between these shards cannot be ruled out.
	seedID, err := f.seed.info(ctx, "raft_node_id")
	if err != nil {
		return nil, hadSeveralShards, err
	}

	nodes, err := f.status(ctx)
	// A user who may not run RAFT STATUS can still copy the node that the command line names, but no other shard.
	if err != nil && f.isNamed && strings.HasPrefix(err.Error(), "NOPERM") {
		f.seed.address = f.seed.Addr
		return []*remote{f.seed}, false, f.seed.checkSingleShard(ctx)
	}
	if err != nil {
		return nil, hadSeveralShards, err
	}
	if !isPointInTimeRestore { // Data that the cluster lacks now does not matter for an earlier point in time.
		err = missingData(nodes)
	}

	shards := byShard(nodes)
	moveCounts := map[int64]int64{} // A shard's count rises whenever a database moves in or out.
	for _, number := range slices.Sorted(maps.Keys(shards)) {
		if isUnwantedShard := f.only != 0 && number != f.only; isUnwantedShard {
			continue
		}

		members := slices.DeleteFunc(shards[number], func(n health.Node) bool { return n.State != health.Up })
		node, failed := f.nodeOf(ctx, number, members, seedID)
		if failed != nil {
			err = errors.Join(err, failed)
			if isPointInTimeRestore {
				return nil, true, err
			}
			continue
		}

		hasLeader := slices.ContainsFunc(members, isLeaderUp)
		f.chosen[number] = node
		restoresWithoutLeader := isPointInTimeRestore && !hasLeader
		// node.goal is the log index up to which the shard is copied. Applied normally finds that index with a
		// linearizable read, but such a read needs a leader, and another shard might answer it. In these cases, the
		// goal is the highest index that a member has applied.
		if len(shards) > 1 || restoresWithoutLeader {
			node.mayLag = !hasLeader
			if node.mayLag && !isPointInTimeRestore {
				err = errors.Join(err, fmt.Errorf("shard %d has no leader: its last writes may not be copied", number))
			}
			for _, n := range members {
				node.goal = max(node.goal, uint64(n.RaftAppliedIndex))
				moveCounts[number] = max(moveCounts[number], n.Moves.Value)
			}

			// Without a leader, the node cannot catch up with the other members, so a restore stops at its index.
			i := slices.IndexFunc(members, func(n health.Node) bool { return n.Address == node.address })
			if restoresWithoutLeader && i >= 0 {
				node.goal = uint64(members[i].RaftAppliedIndex)
			}
		}
		list = append(list, node)
	}

	moved = !maps.Equal(moveCounts, f.moves)
	f.moves = moveCounts
	return list, moved, err
}

// nodeOf returns the node from which to copy a shard. A node that was chosen in an earlier pass of the same backup is
// used again. Otherwise a point-in-time restore, which sets f.pick, prefers a node whose log covers that time, and a
// backup takes any reachable node.
func (f *finder) nodeOf(ctx context.Context, shard int64, members []health.Node, seedID string) (*remote, error) {
	node := f.chosen[shard]
	if node == nil && f.pick != nil {
		var err error
		if node, err = f.picked(ctx, shard, members, seedID); err != nil {
			return nil, fmt.Errorf("shard %d: %w", shard, err)
		}
	} else if node == nil {
		node = f.choose(ctx, shard, members, seedID)
	}
	if node == nil {
		return nil, fmt.Errorf("shard %d is not copied: none of its nodes can be reached", shard)
	}
	return node, nil
}

// leaderWaitMax bounds the wait for the leaders of all shards.
const leaderWaitMax = 5 * time.Second

// status returns the nodes listed by RAFT STATUS. It retries for up to f.leaderWait while a running shard shows no
// leader, because a single reply may come during an election, or lack the details of a briefly busy node.
func (f *finder) status(ctx context.Context) ([]health.Node, error) {
	for began := time.Now(); ; {
		v, err := f.seed.Ask(ctx, "RAFT", "STATUS")
		if err != nil {
			return nil, err
		}
		nodes, err := health.Read(v)
		if err != nil || !expectsLeader(byShard(nodes)) || time.Since(began) >= f.leaderWait {
			return nodes, err
		}
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(retryWait):
		}
	}
}

// expectsLeader reports whether one of several shards has running nodes, but no leader that has replied. A cluster
// with one shard needs no leader here, because a linearizable read waits for the leader later (see remote.Applied).
func expectsLeader(shards map[int64][]health.Node) bool {
	for _, members := range shards {
		isRunning := slices.ContainsFunc(members, func(n health.Node) bool { return n.State != health.Down })
		if isRunning && !slices.ContainsFunc(members, isLeaderUp) {
			return len(shards) > 1
		}
	}
	return false
}

func isLeaderUp(n health.Node) bool { return n.State == health.Up && n.Role == "leader" }

// byShard groups nodes by the number of their shard.
func byShard(nodes []health.Node) map[int64][]health.Node {
	shards := map[int64][]health.Node{}
	for _, n := range nodes {
		number := max(n.Shard, 1) // a cluster with one shard does not report the number
		shards[number] = append(shards[number], n)
	}
	return shards
}

// choose returns the node from which to copy a shard, or nil if none is reachable. Unless the user has named a node,
// it prefers a follower, to spare the leader. The next choices are the seed (the node that was contacted first) if it
// is a member, a relay through the seed, and a direct connection to a member.
func (f *finder) choose(ctx context.Context, shard int64, members []health.Node, seedID string) *remote {
	if len(members) == 0 {
		return nil
	}
	if !f.isNamed {
		if node := f.firstReached(ctx, members, "follower"); node != nil {
			return node
		}
	}
	if i := slices.IndexFunc(members, func(n health.Node) bool { return n.ID == seedID }); i >= 0 {
		f.seed.address = cmp.Or(members[i].Address, f.seed.Addr)
		return f.seed
	}

	// The seed can relay requests to another shard. The request for the CPU time serves only to test that route.
	through := &remote{Node: f.seed.Node, shard: shard, address: members[0].Address}
	if _, err := through.CPU(ctx); err == nil {
		return through
	}
	through.close()
	if node := f.firstReached(ctx, members, "follower"); node != nil {
		return node
	}
	return f.firstReached(ctx, members, "leader")
}

// reachMost is the timeout for checking that a node is reachable.
const reachMost = 5 * time.Second

// firstReached returns the first reachable member with the given role, or nil. It verifies the node's ID, because from
// this machine a member's address may lead to a node of another cluster.
func (f *finder) firstReached(ctx context.Context, members []health.Node, role string) *remote {
	for _, n := range members {
		at, err := f.seed.At(n.Address)
		if n.Role != role || err != nil {
			continue
		}
		if at.Resolve(ctx) != nil {
			continue
		}

		node := &remote{Node: at, address: n.Address}
		soon, cancel := context.WithTimeout(ctx, reachMost)
		id, err := node.info(soon, "raft_node_id")
		cancel()
		if err == nil && id == n.ID {
			return node
		}
		node.close()
	}
	return nil
}

func (f *finder) close() {
	f.seed.close()
	for _, node := range f.chosen {
		node.close()
	}
}
