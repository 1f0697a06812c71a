package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"go.etcd.io/raft/v3"
)

// A recovery replaces a quorum that is lost. If that quorum still runs, the recovery would create a second cluster. So
// the survivor first asks the other members, and refuses while enough of them reply.

// GroupInfo says what a node knows of a group that it has.
type GroupInfo struct {
	Group  uint32   `json:"group"`
	Epoch  epoch    `json:"epoch,omitzero"`
	Conf   uint64   `json:"conf"` // the entry that made these the voters
	Voters []uint64 `json:"voters"`
	Term   uint64   `json:"term"` // of the last entry
	Last   uint64   `json:"last"`

	HasLeader bool `json:"has_leader,omitempty"` // version 0.5 does not report it
}

func (rs *replicas) infos() (list []GroupInfo) {
	for _, g := range rs.all {
		end := g.end()
		list = append(list, GroupInfo{
			Group: g.id, Epoch: rs.id.Epochs[g.id], Conf: g.confIndex, Voters: g.conf.GetVoters(), Term: end.Term,
			Last: end.Index, HasLeader: g.lead != raft.None,
		})
	}
	return list
}

// ErrSilent is Config.Ask's error for a node that accepts connections but does not identify itself, because it hangs or
// requires a client certificate. A recovery takes such a node for a running member.
var ErrSilent = errors.New("the node does not identify itself")

// askMembers returns what the other members say that reply now. A silent member has no NodeID in the result.
// REQUIRES: Config.Ask, if there is one, calls done before it returns.
func (s *forcedRecovery) askMembers() (there []NodeInfo) {
	for i := range s.meta.Nodes {
		r := &s.meta.Nodes[i]
		if r.Number == s.id.Number {
			continue
		}
		info, ok := s.askMember(r)
		if !ok {
			continue
		}
		there = append(there, info)
		s.epochs.note(info.Epochs)
		if w := info.Where; w != nil && !info.Epochs[0].before(s.epochs.known()[0]) &&
			(s.locations == nil || s.locations.Applied < w.Applied) {
			s.locations = w
		}
	}
	return there
}

// askMember asks the node at a member's address who it is, and reports whether a member of this cluster may run there.
func (s *forcedRecovery) askMember(r *NodeRecord) (info NodeInfo, ok bool) {
	if s.cfg.Ask == nil {
		return info, false
	}
	s.cfg.Ask(r.Addr.Client(), Who, nil, func(reply []byte, err error) {
		if errors.Is(err, ErrSilent) {
			info, ok = NodeInfo{Number: r.Number, Addr: r.Addr}, true
			return
		}
		ok = err == nil && json.Unmarshal(reply, &info) == nil && info.ClusterID == s.id.ClusterID &&
			info.State == hasData
	})
	return info, ok
}

// linkedMembers returns the other members that this node has a link to.
func (s *forcedRecovery) linkedMembers() (there []NodeInfo) {
	for i := range s.meta.Nodes {
		if r := &s.meta.Nodes[i]; r.Number != s.id.Number && s.peers.active(r.Number) {
			there = append(there, NodeInfo{NodeID: r.ID, Number: r.Number, Addr: r.Addr, Level: r.Level})
		}
	}
	return there
}

// hasMajority reports whether this node and those that are there can elect a leader of a group.
func (s *forcedRecovery) hasMajority(group uint32, there []NodeInfo) bool {
	g := s.groups.byID(group)
	now := GroupInfo{Epoch: s.id.Epochs[group], Conf: g.confIndex, Voters: g.conf.GetVoters()}
	up := []uint64{s.id.Number}
	for _, info := range there {
		if info.Groups == nil {
			// The node does not report its voters. If it has replaced a member, it may have that member's vote.
			up = append(up, s.meta.at(info.Addr))
		}
		up = append(up, info.Number)
		for _, o := range info.Groups {
			if o.Group == group && (now.Epoch.before(o.Epoch) || now.Epoch == o.Epoch && now.Conf < o.Conf) {
				now = o
			}
		}
	}
	voters := 0
	for _, v := range now.Voters {
		// Voters that joined after this node had stopped were not asked. A leader shows that enough of them run.
		runs := slices.Contains(up, v) || now.HasLeader && s.meta.byNumber(v) == nil
		if runs && (v != s.id.Number || now.Epoch == s.id.Epochs[group]) {
			voters++
		}
	}
	return voters > len(now.Voters)/2
}

// checkQuorumIsLost returns an error if a cluster with one shard does not need a recovery from this node.
func (s *forcedRecovery) checkQuorumIsLost() error {
	if own := s.meta.byNumber(s.id.Number); own != nil && len(s.meta.Nodes) > 1 {
		if info, _ := s.askMember(own); info.NodeID == s.id.NodeID {
			return fmt.Errorf("%w: this directory is a copy, and its original runs at %s. %s", ErrRefused,
				own.Addr.Client(), copyAdvice)
		}
	}
	there := s.askMembers()
	switch {
	case slices.ContainsFunc(s.groups.all, func(g *group) bool { return !s.hasMajority(g.id, there) }):
		return nil
	case len(there) == 0:
		return ErrNothingToRecover
	}
	return fmt.Errorf("%w. %s", quorumRemains(there), copyAdvice)
}

const copyAdvice = "To make a separate cluster from a copy of a directory, run foxtail recover with --new-cluster"

// quorumRemains returns the refusal of a recovery while these other members run.
func quorumRemains(there []NodeInfo) error {
	var names []string
	for _, info := range there {
		if name := info.Addr.Client(); isSilent(info) {
			names = append(names, name+" (accepts connections, but hangs or requires a client certificate)")
		} else {
			names = append(names, name)
		}
	}
	return fmt.Errorf("%w: the quorum is not lost, and a recovery would create a second cluster. These members "+
		"run: %s. Start this node as it is. If those members cannot serve any more, stop them, and try again",
		ErrRefused, strings.Join(names, ", "))
}

func isSilent(info NodeInfo) bool { return info.NodeID == "" }
