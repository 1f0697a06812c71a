package cluster

import (
	"errors"
	"fmt"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
)

// An operator may recover a node although the old quorum is not lost: a partition hid that quorum, or its machines
// were started first. When the two sides meet, at most one of them continues, and no side discards writes that the
// operator has not given up:
//
//	E3  A member declines a newer epoch of its data if it has a write that the recovered log lacks, and if that write
//	    is later than the recovery, or the member has a leader. The member keeps its files and keeps serving. The
//	    decision is stored, so that a restart or an election does not change it, and the other members of the old
//	    epoch follow it.
//	E4  A node whose epoch was declined is in conflict, and so is each node of that epoch that hears of the conflict.
//	    Such a node takes no part in its data groups, and admits no member. Only another recovery ends the conflict.
//	E5  After a restart, a node takes part in no election until each member has answered or its dial has failed, for
//	    at most memberWaitMs. So sides that can reach each other decide before the later one serves.
//	E6  Members before version 0.6 do not know E3, and give up their data for any newer epoch. So the recovered side
//	    conceals its epoch from such a member until it has decided in the member's place (judgeOlderVersion). With
//	    several shards this is not possible, because group 0 tells the epochs to all nodes.
//
// No rule can help while a partition hides the two sides from each other: both then serve.

// conflictLevel is the first feature level at which every member rejects a recovery that would discard its later
// writes (invariant E3).
const conflictLevel = 6

// memberWaitMs is the longest time for which a restarted node abstains from elections while it waits to learn from the
// other members whether the cluster was recovered (invariant E5).
const memberWaitMs = 1000

// recoveryPoint says when a recovery happened, and where the recovered log ended. It is encoded in the name of the
// epoch, because members of older versions store and compare epochs, and would drop any further field.
type recoveryPoint struct {
	unixMs   int64
	last     writePosition
	backupID string // replaces the cluster's ID in the names of backup files, unless it is noBackupID
}

const (
	recoveryPointFormat = "%d %d %d %s %s" // unixMs, last.unixMs, last.index, backupID, random digits
	noBackupID          = "-"
)

// recoveryPoint decodes the time and the log position of a recovery from the epoch's name. ok is false for epochs that
// older versions created, and for epochs of shards that restarted empty. Members never reject such an epoch.
func (e epoch) recoveryPoint() (p recoveryPoint, ok bool) {
	_, err := fmt.Sscanf(e.Name, recoveryPointFormat, &p.unixMs, &p.last.unixMs, &p.last.index, &p.backupID,
		new(string))
	return p, err == nil
}

// BackupID returns the ID under which this node's cluster stores backups. It is the cluster's ID until a cluster with
// one shard is recovered. The ID then changes, so that the files of old members that still run stay apart.
func (id *identity) BackupID() string {
	if p, ok := id.Epochs[0].recoveryPoint(); ok && p.backupID != noBackupID {
		return p.backupID
	}
	return id.ClusterID
}

// writePosition orders the writes of a group, also across epochs. The index decides within one millisecond.
type writePosition struct {
	unixMs int64
	index  uint64
}

func (w writePosition) before(o writePosition) bool {
	return w.unixMs < o.unixMs || w.unixMs == o.unixMs && w.index < o.index
}

// lastWrite returns the position of the last entry with data in a group's log. The entry need not be committed here,
// because another member may already have acknowledged it. Elections and changes of members do not count.
func (rs *replicas) lastWrite(group uint32) (writePosition, error) {
	g := rs.byID(group)
	for i := g.lastWritten(); ; i-- {
		ents, err := g.st.Entries(i, i+1, 0)
		if i == 0 || errors.Is(err, raft.ErrCompacted) {
			return writePosition{g.lastMs, i}, nil
		}
		if err != nil {
			return writePosition{}, err
		}
		if e := ents[0]; e.GetType() == pb.EntryNormal && len(e.GetData()) > 0 {
			h, _, err := decodeEntry(e.GetData())
			return writePosition{h.unixMs, i}, err
		}
	}
}

// declineOutlived rejects the newest recovery epoch of a data group if this node has a write that the recovered log
// lacks, and either that write is later than the recovery or the group still has a leader (invariant E3).
func (es *epochs) declineOutlived() {
	for _, g := range es.groups.all {
		e, isNew := es.newest(g.id)
		if !isNew || g.id == 0 {
			continue
		}
		recovered, ok := e.recoveryPoint()
		own, err := es.groups.lastWrite(g.id)
		if err != nil {
			es.proc.fail(fmt.Errorf("group %d: compare the log with a recovered one: %w", g.id, err))
			return
		}
		if ok && recovered.last.before(own) && (own.unixMs >= recovered.unixMs || g.lead != raft.None) {
			es.decline(g.id)
		}
	}
}

// decline makes this node refuse the latest recovery of a data group and keep its own data. A cluster with one shard
// is recovered as a whole, so the node then refuses the recovery of all groups.
func (es *epochs) decline(data uint32) {
	es.cfg.Log.Error("another node was recovered, but this node has writes that the recovered node lacks. This node " +
		"keeps its data, and the recovered nodes stop serving. Run foxtail status to choose one side")
	declined := map[uint32]epoch{}
	for _, g := range es.groups.all {
		if e, isNew := es.newest(g.id); isNew && (g.id == data || !es.groups.hasShards()) {
			declined[g.id] = e
		}
	}
	es.addDeclined(declined)
}

// addDeclined records recovery epochs that this node, or another member in the same epoch, has refused to adopt. If
// any of them is new, it saves the identity and informs the peers.
func (es *epochs) addDeclined(declined map[uint32]epoch) {
	changed := false
	for group, e := range declined {
		if es.id.Declined[group].before(e) {
			if changed = true; es.id.Declined == nil {
				es.id.Declined = map[uint32]epoch{}
			}
			es.id.Declined[group] = e
		}
	}
	if changed {
		es.store.keepIdentity()
		es.sendNews()
	}
}

// isOutdated reports whether p replicates the same data group as this node, but in an older recovery epoch.
func (es *epochs) isOutdated(p *peer) bool {
	data, r := es.groups.dataID(), es.meta.byNumber(p.number)
	return (r == nil || r.Shard == es.id.Shard) && p.epochs[data].before(es.id.Epochs[data])
}

// hasLeft reports whether a peer has adopted a newer recovery epoch of a group than this node. The peer's log then
// belongs to a different history, so an election among the old members must not wait for that peer, however long its
// log is. p may be nil.
func (es *epochs) hasLeft(p *peer, group uint32) bool {
	return p != nil && es.id.Epochs[group].before(p.epochs[group])
}

// hearNews checks a peer's status message for a conflict between recovered nodes and old members that have kept
// accepting writes (invariants E4 and E6).
func (es *epochs) hearNews(p *peer, say *gossip) {
	data := es.groups.dataID()
	switch own := es.id.Epochs[data]; {
	case say.Shard != es.id.Shard:
	case p.epochs[data] == own:
		es.addDeclined(say.Declined)
		es.enterConflict(say.Rivals...)
	case !es.isOutdated(p):
	case !say.Declined[data].before(own):
		es.enterConflict(p.addr.Client())
	case es.conceals(p):
		es.judgeOlderVersion(p, say)
	}
}

// conceals reports whether this node must hide its recovery epochs from p. A peer older than version 0.6 would give up
// its data for any newer epoch, even if it has later writes (invariant E6).
func (es *epochs) conceals(p *peer) bool {
	if p.mayHearEpochs || es.meta.Known >= conflictLevel {
		return false
	}
	// Only the recovery of a cluster with one shard gives a data group a backup ID. A new member knows that from its
	// ticket, before group 0 tells it whether there are shards.
	recovered, ok := es.id.Epochs[es.groups.dataID()].recoveryPoint()
	return ok && recovered.backupID != noBackupID
}

// errConcealed closes a connection on which this node has hidden its recovery epochs from a peer of an older version.
// The peer would otherwise treat this node's messages as part of the old epoch. The handshake is still useful, because
// it makes the peer dial this node.
var errConcealed = errors.New("it has an older version, and may have data from before the recovery")

// judgeOlderVersion decides whether a peer has writes that this recovered node lacks (invariant E3), for a peer whose
// version is too old to decide that itself. The peer counts as having such writes if it serves clients, or if its log
// has a term that began after the recovery (dateTerm). This node then stops serving.
func (es *epochs) judgeOlderVersion(p *peer, say *gossip) {
	data := es.groups.dataID()
	recovered, _ := es.id.Epochs[data].recoveryPoint()
	serves := say.Leads || say.Phase != starting && say.Serving.Reads == ""
	switch {
	case serves || int(data) < len(p.ends) && p.ends[data].Term >= uint64(recovered.unixMs):
		es.enterConflict(p.addr.Client())
	case len(es.id.Rivals) == 0:
		p.mayHearEpochs, p.nextAt = true, 0
	}
}

// enterConflict records that the old members at the given addresses have refused to adopt this node's recovery, and
// makes this node stop serving (invariant E4).
func (es *epochs) enterConflict(rivals ...string) {
	all := slices.Concat(es.id.Rivals, rivals)
	slices.Sort(all)
	if all = slices.Compact(all); len(all) == len(es.id.Rivals) {
		return
	}
	es.id.Rivals = all
	es.logConflict()
	for _, g := range es.groups.all[1:] { // a higher term makes a leader step down, and a follower forget its leader
		g.step(&pb.Message{Type: pb.MsgHeartbeatResp.Enum(), From: &es.id.Number, To: &es.id.Number,
			Term: new(g.term + 1)})
	}
	es.store.keepIdentity()
	es.sendNews()
}

func (es *epochs) logConflict() {
	es.cfg.Log.Error("this node was recovered, but old members have continued with writes that it lacks. This node "+
		"serves nothing until an operator chooses one side: run foxtail status", "old members", es.id.Rivals)
}

// restarted starts the period in which a restarted node abstains from elections, so that it first learns from the
// other members whether the cluster was recovered (invariant E5).
func (es *epochs) restarted() {
	es.waitTicks = uint64(memberWaitMs / es.cfg.TickMs)
	if len(es.id.Rivals) > 0 {
		es.logConflict()
	}
}

// barsElection reports whether this node must neither campaign nor vote in a group because of a disaster recovery. The
// group was recovered elsewhere (invariant E2), this node's recovery was rejected (E4), or the node has just restarted
// and is still waiting to hear whether either has happened (E5).
func (es *epochs) barsElection(group uint32, hasHeardLeader bool) bool {
	if es.isSuspended(group) {
		return true
	}
	return !hasHeardLeader && es.proc.ticks < es.waitTicks &&
		slices.ContainsFunc(es.peers.order, func(number uint64) bool { return es.awaits(es.peers.byNumber[number]) })
}

// awaits reports whether a restarted node should delay elections for p, because p may still announce another recovery
// epoch or reject this node's epoch.
func (es *epochs) awaits(p *peer) bool {
	if es.peers.hears(p) {
		return es.isOutdated(p)
	}
	return p.failure == nil || errors.Is(p.failure, errConcealed)
}

var errConflict = fmt.Errorf("%w: this node was recovered, and is in conflict with old members: run foxtail status",
	ErrRefused)
