package history

import (
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/field"
)

// event is a change in the cluster that a node has observed.
type event struct {
	unixMs int64
	kind   string
	node   string // the ID of the node that the event concerns
	detail string // the size of a snapshot in bytes, or the term of a leader; empty for other kinds
}

// fields returns pointers to the event's fields, in the order in which package peerrecord encodes them for other
// nodes.
func (e *event) fields() []any { return []any{&e.unixMs, &e.kind, &e.node, &e.detail} }

// The kinds of events, as RAFT HISTORY names them.
const (
	eventDown       = "down"
	eventBack       = "back"
	eventLeader     = "leader"
	eventSnapshot   = "snapshot"
	eventDiskFull   = "disk-full"
	eventDiskFree   = "disk-free"
	eventMemoryFull = "memory-full"
	eventMemoryFree = "memory-free"
)

// eventsMax is the number of events that a node keeps.
const eventsMax = 64

// Observation is the current state of a node, and of the Raft group that holds the node's keys.
type Observation struct {
	NodeID         string
	Number         uint64   // this node's number
	Members        []Member // including this node
	Leader         uint64   // the number of the leader; 0 if no leader is known
	Term           uint64
	IsDiskFull     bool
	IsMemoryFull   bool
	SnapshotUnixMs int64 // the time of the newest snapshot; 0 if there is none
}

// Member is a member of the observed Raft group.
type Member struct {
	ID       string
	Number   uint64
	IsActive bool // this node is connected to the member
}

// peerState is the last observed state of another member.
type peerState struct {
	isActive bool
	sinceMs  int64 // Unix time of the last change; 0 if the state has not changed since the first observation
}

// leaderState is the last observed leader.
type leaderState struct {
	number  uint64 // 0 if there is no leader
	term    uint64 // the term of the last known leader
	sinceMs int64  // Unix time at which number last changed
}

// Observe records an event for each change since the previous observation. The server calls it about once per second.
func (h *Recorder) Observe(o *Observation) {
	_, nowMs := h.Now()
	h.observePeers(o, nowMs)
	h.observeLeader(o, nowMs)
	observeCondition := func(sinceMs *int64, holds bool, begins, ends string) {
		switch {
		case holds && *sinceMs == 0:
			*sinceMs = nowMs
			h.addEvent(event{nowMs, begins, o.NodeID, ""})
		case !holds && *sinceMs != 0:
			*sinceMs = 0
			h.addEvent(event{nowMs, ends, o.NodeID, ""})
		}
	}
	observeCondition(&h.diskFullMs, o.IsDiskFull, eventDiskFull, eventDiskFree)
	observeCondition(&h.memoryFullMs, o.IsMemoryFull, eventMemoryFull, eventMemoryFree)
	if o.SnapshotUnixMs != h.snapshotMs {
		h.snapshotMs = o.SnapshotUnixMs
		detail := ""
		if size, ok := h.SnapshotBytes(); ok {
			detail = strconv.FormatInt(size, 10)
		}
		h.addEvent(event{nowMs, eventSnapshot, o.NodeID, detail})
	}
}

func (h *Recorder) observePeers(o *Observation, nowMs int64) {
	for _, m := range o.Members {
		switch last, isKnown := h.peers[m.Number]; {
		case m.Number == o.Number:
		case !isKnown:
			h.peers[m.Number] = peerState{isActive: m.IsActive}
		case last.isActive != m.IsActive:
			// The first connection to a peer is no event: this node has just started, and the peer was not down.
			if !m.IsActive {
				h.addEvent(event{nowMs, eventDown, m.ID, ""})
			} else if last.sinceMs != 0 {
				h.addEvent(event{nowMs, eventBack, m.ID, ""})
			}
			h.peers[m.Number] = peerState{m.IsActive, nowMs}
		}
	}
}

func (h *Recorder) observeLeader(o *Observation, nowMs int64) {
	if o.Leader != h.leader.number || h.leader.sinceMs == 0 {
		h.leader.number = o.Leader
		h.leader.sinceMs = nowMs
	}
	if i := slices.IndexFunc(o.Members, func(m Member) bool { return m.Number == o.Leader }); i >= 0 {
		// Only an election is an event. The first leader that this node sees is not, and neither is the leader of the
		// same term after this node has reconnected.
		if h.leader.term != 0 && h.leader.term != o.Term {
			h.addEvent(event{nowMs, eventLeader, o.Members[i].ID, strconv.FormatUint(o.Term, 10)})
		}
		h.leader.term = o.Term
	}
}

func (h *Recorder) addEvent(e event) {
	if len(h.events) == eventsMax {
		h.events = slices.Delete(h.events, 0, 1)
	}
	h.events = append(h.events, e)
}

// DurationFields returns names and values for RAFT STATUS: for how many seconds this node has had its current leader,
// or no leader, and for how many seconds each current problem has lasted. The name for a member that is down is
// downPrefix followed by the member's ID.
func (h *Recorder) DurationFields(members []Member, downPrefix string) (texts []string) {
	_, nowMs := h.Now()
	add := func(name string, sinceMs int64) {
		if sinceMs != 0 {
			texts = append(texts, name, strconv.FormatInt(max(nowMs-sinceMs, 0)/1000, 10))
		}
	}
	add(field.LeaderSeconds, h.leader.sinceMs)
	add(field.DiskFullSeconds, h.diskFullMs)
	add(field.MemoryFullSeconds, h.memoryFullMs)
	for _, m := range members {
		if peer := h.peers[m.Number]; !peer.isActive {
			add(downPrefix+m.ID, peer.sinceMs)
		}
	}
	return texts
}
