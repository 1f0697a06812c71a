package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Where there are several shards, a group may have lost its majority for ever while the others go on: a shard, or group 0, or both with the
// same machines. One survivor can then be made the only voter of these groups. It keeps its whole log of them, as in recover.go, and
// stays the same member of the same cluster. So do all others: they take its log over, as its copy begins an epoch
// (epoch.go). Of group 0, each node has a copy, so that any can be the survivor.

// GroupInfo says what a node knows of a group that it has.
type GroupInfo struct {
	Group  uint32   `json:"group"`
	Epoch  epoch    `json:"epoch,omitzero"`
	Conf   uint64   `json:"conf"` // the entry that made these the voters
	Voters []uint64 `json:"voters"`
	Term   uint64   `json:"term"` // of the last entry
	Last   uint64   `json:"last"`
}

func (n *Node) groupInfos() (list []GroupInfo) {
	for _, g := range n.groups {
		end := g.end()
		list = append(list, GroupInfo{Group: g.id, Epoch: n.Epochs[g.id], Conf: g.confIndex, Voters: g.conf.GetVoters(), Term: end.Term, Last: end.Index})
	}
	return list
}

// ErrSilent is Config.Ask's error for a node that is there and says nothing, as it wants a certificate.
var ErrSilent = errors.New("the node does not say who it is")

// askMembers returns what the other members say that reply now. REQUIRES: Config.Ask, if there is one, calls done before it returns.
func (n *Node) askMembers() (there []NodeInfo) {
	if n.cfg.Ask == nil {
		return nil
	}
	for i := range n.meta.Nodes {
		r := &n.meta.Nodes[i]
		if r.Number == n.Number {
			continue
		}
		n.cfg.Ask(r.Addr.Client(), Who, nil, func(reply []byte, err error) {
			info := NodeInfo{Number: r.Number, ClusterID: n.ClusterID, State: hasData, Addr: r.Addr}
			if errors.Is(err, ErrSilent) {
				err = nil
			} else if err == nil {
				info = NodeInfo{}
				err = json.Unmarshal(reply, &info)
			}
			if err == nil && info.ClusterID == n.ClusterID && info.State == hasData {
				there = append(there, info)
				n.noteEpochs(info.Epochs)
				if w := info.Where; w != nil && !info.Epochs[0].before(n.knownEpochs()[0]) && (n.seek.where == nil || n.seek.where.Applied < w.Applied) {
					n.seek.where = w
				}
			}
		})
	}
	return there
}

// linkedMembers returns the other members that this node has a link to.
func (n *Node) linkedMembers() (there []NodeInfo) {
	for i := range n.meta.Nodes {
		if r := &n.meta.Nodes[i]; r.Number != n.Number && n.active(r.Number) {
			there = append(there, NodeInfo{Number: r.Number, Addr: r.Addr, Level: r.Level})
		}
	}
	return there
}

// hasMajority reports whether this node and those that are there can elect a leader of a group.
func (n *Node) hasMajority(group uint32, there []NodeInfo) bool {
	g := n.group(group)
	now := GroupInfo{Epoch: n.Epochs[group], Conf: g.confIndex, Voters: g.conf.GetVoters()}
	up := []uint64{n.Number}
	for _, info := range there {
		up = append(up, info.Number)
		for _, o := range info.Groups {
			if o.Group == group && (now.Epoch.before(o.Epoch) || now.Epoch == o.Epoch && now.Conf < o.Conf) {
				now = o
			}
		}
	}
	voters := 0
	for _, v := range now.Voters {
		if slices.Contains(up, v) && (v != n.Number || now.Epoch == n.Epochs[group]) {
			voters++
		}
	}
	return voters > len(now.Voters)/2
}

// remainsOfShards says which of this node's groups have lost their majority, as only these other members are there, and applies all entries
// of these groups.
func (n *Node) remainsOfShards(r Remains, there []NodeInfo) (Remains, error) {
	g := n.group(n.DataGroup())
	r.Meta = !n.hasMajority(0, there)
	if g.applied > 0 && !n.hasMajority(g.id, there) {
		r.Shard = g.id
	}
	for i := range n.meta.Nodes {
		m := &n.meta.Nodes[i]
		at := slices.IndexFunc(there, func(info NodeInfo) bool { return info.Number == m.Number })
		switch {
		case m.Number == n.Number:
		case at < 0:
			r.Others, r.IDs = append(r.Others, m.Addr), append(r.IDs, m.ID)
		default:
			r.There = append(r.There, m.Addr)
			for _, o := range there[at].Groups {
				if o.Group == r.Shard && r.Shard != 0 && o.Epoch == n.Epochs[g.id] && g.end().Less(endOf(o)) {
					r.Newer = append(r.Newer, m.Addr)
				}
			}
		}
	}
	switch {
	case !r.Meta && r.Shard == 0:
		return r, ErrNothingToRecover
	case n.meta.Level < epochLevel:
		if err := n.mayRaise(r, there); err != nil {
			return r, err
		}
	}
	r.Uncertain = g.lastWritten() - min(g.commit, g.lastWritten())
	if r.Shard != 0 {
		if err := g.applyAll(); err != nil {
			return r, err
		}
	}
	if r.Meta {
		if err := n.groups[0].applyAll(); err != nil {
			return r, err
		}
	}
	r.Voter, r.Last, r.LastMs = g.isVoter(), g.applied, g.lastMs
	n.seek.lacking = r.groups()
	return r, nil
}

// mayRaise refuses what nodes with an older program would not understand.
func (n *Node) mayRaise(r Remains, there []NodeInfo) error {
	var left []string
	if r.Meta {
		for _, info := range there {
			if info.Level < epochLevel {
				left = append(left, info.Addr.Client())
			}
		}
		if len(left) > 0 {
			return fmt.Errorf("%w: %s needs this version of the program first", ErrRefused, strings.Join(left, " and "))
		}
		return nil
	}
	for _, v := range n.group(r.Shard).members() {
		if m := n.meta.byNumber(v); v != n.Number && m != nil {
			left = append(left, m.Addr.Client())
		}
	}
	if len(left) > 0 {
		return fmt.Errorf("%w: the cluster still has members with an older program. Start this node, remove %s with RAFT SERVER REMOVE if they are lost for ever, and stop it again",
			ErrRefused, strings.Join(left, " and "))
	}
	return nil
}

// groups returns those that go on from this node.
func (r *Remains) groups() (list []uint32) {
	if r.Meta {
		list = append(list, 0)
	}
	if r.Shard != 0 {
		list = append(list, r.Shard)
	}
	return list
}

// recoverGroups makes this node the only voter of the groups that have lost their majority.
func (n *Node) recoverGroups() error {
	plan := recovery{Groups: n.seek.lacking}
	for _, id := range plan.Groups {
		g := n.group(id)
		if id == 0 {
			n.meta.goOnFrom(n.Number, n.cfg.Rand)
		} else {
			n.disown(g)
		}
		plan.Snapshots = append(plan.Snapshots, g.endFor(&pb.ConfState{Voters: []uint64{n.Number}}))
		if n.meta.Level >= epochLevel {
			n.setEpoch(id, n.nextEpoch(id))
		}
	}
	plan.Identity = n.identity
	return n.goOnWith(plan)
}

// numbersSkipped is a multiple of what the last digits of a client's ID can tell of a node's number.
const numbersSkipped = 1000

// goOnFrom makes a node the only voter of group 0. All members stay. Their numbers go on where no other survivor's do, and no node that this
// copy of group 0 has not heard of has one.
func (m *meta) goOnFrom(number uint64, r *rand.Rand) {
	m.NextNumber += numbersSkipped * (1 + r.Uint64N(1<<20))
	m.Known, m.Raised = max(m.Known, epochLevel), max(m.Raised, epochLevel)
	m.raiseLevel()
	m.group(0).Voters = []uint64{number}
	m.fill()
}

func endOf(g GroupInfo) wal.End { return wal.End{Term: g.Term, Index: g.Last} }
