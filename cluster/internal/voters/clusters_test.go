package voters

import (
	"iter"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
)

// A role is a node's place in the Raft configuration.
type role string

const (
	voter   role = "voter"
	learner role = "learner"
)

// A wish is what the metadata says about a node.
type wish string

const (
	wanted   wish = "wanted"
	spare    wish = "spare"
	demoted  wish = "demoted"
	removed  wish = "removed"
	replaced wish = "replaced"
	standby  wish = "standby" // the node is at another site than the wanted nodes
)

// A condition is a state in which the leader can observe a node.
type condition string

const (
	healthy     condition = "healthy"
	dead        condition = "dead"
	justDown    condition = "just-down" // the node's vote is not due for a loan yet
	behind      condition = "behind"
	full        condition = "full"
	stalled     condition = "stalled"
	permitted   condition = "permitted"
	stopping    condition = "stopping"
	handingOver condition = "handing-over"
)

// A mode says where a node keeps its log.
type mode string

const (
	onDisk   mode = "on-disk"
	inMemory mode = "in-memory"
)

// A node is the state of one member. The rules judge a step by these fields, and never by the methods of View.
type node struct {
	role      role
	wish      wish
	condition condition
	mode      mode
	zone      string
}

func (n node) is(conditions ...condition) bool { return slices.Contains(conditions, n.condition) }

// observe returns what the leader knows of the node.
func (n node) observe(number uint64) Member {
	isUp := !n.is(dead, justDown)
	m := Member{
		Number: number, Durability: DurabilityAlways, IsUp: isUp, IsConnected: isUp, SharesEpoch: true,
		IsCaughtUp:      !n.is(dead, behind),
		HasFullDisk:     n.is(full),
		HasFaultyDisk:   n.is(stalled),
		IsStopping:      n.is(stopping, handingOver),
		HandsOverVote:   n.is(handingOver),
		MayStop:         n.is(permitted),
		NeverVotesAgain: n.wish == replaced && !isUp,
	}
	if n.mode == inMemory {
		m.Durability = DurabilityMemory
	}
	if n.is(dead) {
		m.Silence = time.Hour
	}
	return m
}

// A cluster lists the nodes of one group by their numbers, which begin at 1. The first node leads.
type cluster []node

func (c cluster) node(number uint64) node { return c[number-1] }

// view returns the leader's view of the cluster.
func (c cluster) view() *View {
	meta := &metadata.State{}
	meta.NextNumber = uint64(len(c) + 1)
	meta.Groups = []metadata.GroupRecord{{ID: metadata.FirstShard}}
	meta.Nodes = make([]metadata.NodeRecord, 0, len(c))
	v := &View{Self: 1, Group: metadata.FirstShard, Meta: meta, LendAfter: time.Minute}
	v.Members = make([]Member, 0, len(c))

	for i, n := range c {
		number := uint64(i + 1)
		v.Members = append(v.Members, n.observe(number))
		v.All = append(v.All, number)
		if n.role == voter {
			v.Voters = append(v.Voters, number)
		} else {
			v.Learners = append(v.Learners, number)
		}

		record := metadata.NodeRecord{Number: number, NonVoter: n.wish == demoted, Zone: n.zone}
		if n.wish == standby {
			record.Site = "west"
		}
		if n.wish == removed || n.wish == replaced {
			leaving := metadata.LeavingRecord{NodeRecord: record, IsReplaced: n.wish == replaced}
			meta.Leaving = append(meta.Leaving, leaving)
		} else {
			meta.Nodes = append(meta.Nodes, record)
		}
		if n.wish == wanted {
			meta.Groups[0].Voters = append(meta.Groups[0].Voters, number)
		}
	}
	return v
}

// after returns the cluster that results from a change.
func (c cluster) after(change Change) cluster {
	next := slices.Clone(c)
	for _, number := range change.Promote {
		next[number-1].role = voter
	}
	for _, number := range change.Demote {
		next[number-1].role = learner
	}
	return next
}

func (c cluster) count(matches func(node) bool) (count int) {
	for _, n := range c {
		if matches(n) {
			count++
		}
	}
	return count
}

func (c cluster) voterCount() int { return c.count(func(n node) bool { return n.role == voter }) }

// lacksActiveSite reports whether a standby has no wanted node beside it, which the metadata never allows.
func (c cluster) lacksActiveSite() bool {
	has := func(w wish) bool { return slices.ContainsFunc(c, func(n node) bool { return n.wish == w }) }
	return has(standby) && !has(wanted)
}

// hasMajority reports whether more than half of the voters match.
func (c cluster) hasMajority(matches func(node) bool) bool {
	return 2*c.count(func(n node) bool { return n.role == voter && matches(n) }) > c.voterCount()
}

// choices lists the values that the fields of a node can have, apart from its role.
type choices struct {
	wishes     []wish
	conditions []condition
	modes      []mode
	zones      []string
}

// nodes returns every combination of the choices with the given roles.
func (c choices) nodes(roles ...role) (nodes []node) {
	for _, role := range roles {
		for _, wish := range c.wishes {
			for _, condition := range c.conditions {
				for _, mode := range c.modes {
					for _, zone := range c.zones {
						nodes = append(nodes, node{role, wish, condition, mode, zone})
					}
				}
			}
		}
	}
	return nodes
}

// A family is a set of clusters. All choices together would give too many clusters, so each family varies only a few.
type family struct {
	leader, peers choices
	sizeMax       int
}

// clusters yields every cluster of the family with at most sizeMax nodes, in one order of its peers. A yielded cluster
// is valid until the next one is yielded.
func (f family) clusters(sizeMax int) iter.Seq[cluster] {
	return func(yield func(cluster) bool) {
		peers := f.peers.nodes(voter, learner)
		for _, leader := range f.leader.nodes(voter) {
			if !extend(append(make(cluster, 0, sizeMax), leader), peers, sizeMax, yield) {
				return
			}
		}
	}
}

// extend yields c, and each cluster that results from adding some of the peers, any number of times each.
func extend(c cluster, peers []node, sizeMax int, yield func(cluster) bool) (mustGoOn bool) {
	if !yield(c) {
		return false
	}
	for i := 0; i < len(peers) && len(c) < sizeMax; i++ {
		if !extend(append(c, peers[i]), peers[i:], sizeMax, yield) {
			return false
		}
	}
	return true
}
