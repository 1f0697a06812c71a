package cluster

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

// Where there are several shards, the cluster outlives the majority of a group. An operator lets the group go on from one survivor, or
// anew without any data (recovershard.go, anew.go). From there on its log has another history than the nodes that were lost, and those that did
// not notice. So each such step begins an epoch of the group:
//
//	E1  A node takes a group's messages only from peers whose copy of it is of the same epoch.
//	E2  A node that hears of a higher epoch gives its copy up, and is filled again by those that have the new one.
//
// Hence a lost node that comes back can't bring the old group back, and of two survivors that were both recovered, one gives way. Only an
// operator begins an epoch. Who says so has proved to be a member (handshake.go).

// epoch names a history of a group's log. The zero value is the one with which the group began.
type epoch struct {
	Number uint64 `json:"number"` // higher than all known before, and at least the present second: what an operator did last is what he wants
	Name   string `json:"name"`   // random: two survivors may get the same number
}

func (e epoch) before(o epoch) bool {
	return cmp.Or(cmp.Compare(e.Number, o.Number), cmp.Compare(e.Name, o.Name)) < 0
}

// epochLevel is the level from which on all members know epochs.
const epochLevel = 3

// knownEpochs returns the highest epochs that this node knows, by group.
func (n *Node) knownEpochs() map[uint32]epoch {
	known := maps.Clone(n.Epochs)
	if known == nil {
		known = map[uint32]epoch{}
	}
	for i := range n.meta.Groups {
		if g := &n.meta.Groups[i]; known[g.ID].before(g.Epoch) {
			known[g.ID] = g.Epoch
		}
	}
	return known
}

func (n *Node) nextEpoch(group uint32) epoch {
	number := max(n.knownEpochs()[group].Number, n.seek.epochs[group].Number) + 1
	return epoch{max(number, uint64(max(n.now.UnixMs, 0))/1000), randomHex(n.cfg.Rand, 8)}
}

// setEpoch notes that this node's copy of a group is of another epoch.
func (n *Node) setEpoch(group uint32, e epoch) {
	n.Epochs = maps.Clone(n.Epochs) // a recovery may have the old one
	if n.Epochs == nil {
		n.Epochs = map[uint32]epoch{}
	}
	n.Epochs[group] = e
}

// hearEpochs notes which epochs a peer knows.
func (n *Node) hearEpochs(p *peer, epochs map[uint32]epoch) {
	p.epochs = epochs
	n.noteEpochs(epochs)
}

func (n *Node) noteEpochs(epochs map[uint32]epoch) {
	for group, e := range epochs {
		if n.seek.epochs[group].before(e) {
			if n.seek.epochs == nil {
				n.seek.epochs = map[uint32]epoch{}
			}
			n.seek.epochs[group] = e
		}
	}
}

// isOfGroup reports whether frames of this type concern one group. In the others, the number of the group is 0.
func (t frameType) isOfGroup() bool {
	return t != fDisk && t != fBroadcast && t != fNews && t != fPipes
}

// isSameEpoch reports whether this node takes a peer's messages for a group.
func (n *Node) isSameEpoch(p *peer, group uint32) bool {
	if len(n.seek.epochs) == 0 && len(n.Epochs) == 0 {
		return true
	}
	return p.epochs[group] == n.Epochs[group] && !n.Epochs[group].before(n.seek.epochs[group])
}

// adoptEpochs gives up this node's copy of each group that has a higher epoch. It runs once per tick.
func (n *Node) adoptEpochs() {
	if n.Former != nil && n.groups[0].applied > 0 {
		n.Former = nil
		n.afterWrite(n.keepIdentity)
	}
	for _, g := range slices.Clone(n.groups) {
		e := n.seek.epochs[g.id]
		if of := n.meta.group(g.id); of != nil && e.before(of.Epoch) {
			e = of.Epoch
		}
		switch isNew := n.Epochs[g.id].before(e); {
		case !isNew && !g.departed || n.fatal != nil:
		case n.writing || n.noSpace || g.snapTaking || g.check.busy || g.prepared != nil || g.incoming != nil && g.incoming.last: // the next tick sees to it
		case g.id == 0 && isNew:
			n.cfg.Log.Warn("an operator has let the list of members go on from another node: this one takes it over",
				"last", g.applied)
			n.giveUpMeta(g, e)
		case g.id == 0:
			n.cfg.Log.Warn("the others have gone on with another list of members: this node takes it over",
				"last", g.applied)
			n.noteLost(0, wal.End{Term: g.term, Index: math.MaxUint64})
			n.giveUpMeta(g, n.Epochs[0])
		case g.applied == 0:
			n.setEpoch(g.id, e)
			n.keepIdentity()
			n.dialAgain()
		default:
			n.cfg.Log.Warn("an operator has let this shard go on without this node: it is filled again", "shard", g.id, "last", g.applied)
			n.quarantine(&DivergedError{Group: g.id, Index: g.commit, Replaced: true, Last: g.lastWritten()})
		}
	}
}

// giveUpMeta makes this node's copy of group 0 an empty one of an epoch, while the node goes on. What group 0 has said stays in use
// until its leader has sent the new state, also after a restart.
func (n *Node) giveUpMeta(g *group, e epoch) {
	var former bytes.Buffer
	state, err := n.meta.Snapshot()
	if err == nil {
		_, err = state.WriteTo(&former)
	}
	if err == nil {
		err = n.log.Append([]wal.Update{{Group: 0, Remove: true, HardState: &pb.HardState{Term: &g.term, Vote: &g.vote, Commit: new(uint64)}}})
	}
	if err == nil {
		n.setEpoch(0, e)
		n.Former = former.Bytes()
		err = n.saveIdentity()
	}
	if err == nil {
		err = n.snaps.RemoveGroup(0)
	}
	var next *group
	if err == nil {
		next, err = newGroup(n, 0, n.log.Storage(0), n.meta, &pb.SnapshotMetadata{ConfState: &pb.ConfState{}})
	}
	if err != nil {
		n.fail(fmt.Errorf("group 0: a new epoch: %w", err))
		return
	}
	for _, number := range n.order {
		g.abortOutgoing(number)
		g.abortIncoming(number)
	}
	next.seq = g.seq
	g.failWhere(func(*Proposal) bool { return true }, ErrUncertain)
	n.groups[0] = next
	n.dialAgain()
}

// restoreFormer gives this node the state of group 0 that it had before a new epoch, as it has no other yet.
func (n *Node) restoreFormer() error {
	commit, err := n.meta.Restore(bytes.NewReader(n.Former))
	if err != nil {
		return fmt.Errorf("group 0: the state before a new epoch: %w", err)
	}
	commit()
	return nil
}

// dialAgain replaces the links to the peers: the new ones say which epochs this node has now.
func (n *Node) dialAgain() {
	for _, number := range n.order {
		if p := n.peers[number]; p.link != nil {
			p.link.close(nil)
		}
	}
}
