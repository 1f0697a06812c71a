package cluster

import "slices"

// Group 0 is on all nodes, and needs a majority of its voters as any group. Where there are several shards, a whole one
// may be lost, or have restarted in memory. So the votes of group 0 are spread over the shards:
//
//   - With three shards or more, none has half of them.
//   - With two, one has the majority. That is the first shard, however few nodes it has: without it, what all shards
//     have in common can't be changed in any case. So the loss of the other one takes nothing more along.

// votesLevel is the first feature level at which the voters of the metadata group are spread over the shards.
const votesLevel = 3

// spreadVotes chooses the voters of the metadata group g from different shards, so that the loss of one shard affects
// its quorum as little as possible. Existing voters are kept if possible. It changes nothing and returns false if
// there is only one shard, or the feature level is below votesLevel.
func (m *meta) spreadVotes(g *GroupRecord) bool {
	nodes := map[uint32][]*NodeRecord{}
	eligible := 0
	for i := range m.Nodes {
		if r := &m.Nodes[i]; !r.NonVoter {
			nodes[r.Shard] = append(nodes[r.Shard], r)
			eligible++
		}
	}
	if len(nodes) < 2 || m.Level < votesLevel {
		return false
	}
	size := min(eligible, m.MaxVoters)
	if first := len(nodes[0]); len(nodes) == 2 && first > 0 {
		size = min(size, 2*first-1)
	}
	size -= 1 - size%2
	most := func(r *NodeRecord) int { // votes that the shard of a node may have
		if len(nodes) == 2 && r.Shard == 0 {
			return size/2 + 1
		}
		return size / 2
	}
	for ; len(nodes) > 2 && size > 3; size -= 2 {
		votes := 0
		for _, of := range nodes {
			votes += min(len(of), most(of[0]))
		}
		if votes >= size {
			break
		}
	}
	former := g.Voters
	g.Voters = nil
	votes := map[uint32]int{}
	give := func(among []*NodeRecord, mayHave func(*NodeRecord) bool) {
		for len(g.Voters) < size {
			var next *NodeRecord
			for _, r := range among {
				if !slices.Contains(g.Voters, r.Number) && mayHave(r) &&
					(next == nil || m.near(g, r) < m.near(g, next)) {
					next = r
				}
			}
			if next == nil {
				return
			}
			g.Voters = append(g.Voters, next.Number)
			votes[next.Shard]++
		}
	}
	var voters, all []*NodeRecord
	for i := range m.Nodes {
		if r := &m.Nodes[i]; !r.NonVoter {
			all = append(all, r)
			if slices.Contains(former, r.Number) {
				voters = append(voters, r)
			}
		}
	}
	hasRoom := func(r *NodeRecord) bool { return votes[r.Shard] < most(r) }
	give(voters, hasRoom)
	give(all, hasRoom)
	// Ignore the limits if votes remain: the first shard has no eligible node, and another shard is too small.
	give(all, func(*NodeRecord) bool { return true })
	slices.Sort(g.Voters)
	return true
}
