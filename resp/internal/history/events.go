package history

import (
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// event is a change in the cluster that a node has observed.
type event struct {
	unixMs int64
	kind   string
	node   string // the ID of the node that the event concerns
	detail string // the size of a snapshot in bytes, or the term of a leader; empty for other kinds

	// The name and the address outlast the ID, which an in-memory node loses at each restart.
	name, address string
}

// fields returns pointers to the event's fields, in the order in which package peerrecord encodes them for other
// nodes.
func (e *event) fields() []any {
	return []any{&e.unixMs, &e.kind, &e.node, &e.detail, &e.name, &e.address}
}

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
	Self           Member
	Members        []Member // the members of all shards, including this node
	Leader         uint64   // the number of the group's leader; 0 if no leader is known
	Term           uint64
	IsDiskFull     bool
	IsMemoryFull   bool
	SnapshotUnixMs int64 // the time of the newest snapshot file; 0 if there is none
}

// Member is a node of the cluster.
type Member struct {
	ID       string
	Number   uint64
	IsActive bool // this node is connected to the member

	Name    string // the node-name, which may be empty
	Address string // the address for clients
}

// succeeds reports whether m is another member with the name or the address of old, as after a restart without data.
func (m *Member) succeeds(old *Member) bool {
	return m.Number != old.Number && (m.Address != "" && m.Address == old.Address || m.Name != "" && m.Name == old.Name)
}

// peerState is the last observed state of another member.
type peerState struct {
	member    Member
	wasActive bool  // this node has been connected to the member at some time
	sinceMs   int64 // Unix time of the last change; 0 if the state has not changed since the first observation
}

// leaderState is the last observed leader.
type leaderState struct {
	number  uint64 // 0 if there is no leader
	term    uint64 // the term of the last known leader
	sinceMs int64  // Unix time at which number last changed

	wasAbsent bool // some observation had no leader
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
			h.addEvent(nowMs, begins, &o.Self, "")
		case !holds && *sinceMs != 0:
			*sinceMs = 0
			h.addEvent(nowMs, ends, &o.Self, "")
		}
	}
	observeCondition(&h.diskFullSinceMs, o.IsDiskFull, eventDiskFull, eventDiskFree)
	observeCondition(&h.memoryFullSinceMs, o.IsMemoryFull, eventMemoryFull, eventMemoryFree)
	if o.SnapshotUnixMs != h.snapshotMs {
		h.snapshotMs = o.SnapshotUnixMs
		if size, ok := h.SnapshotBytes(); ok {
			h.addEvent(nowMs, eventSnapshot, &o.Self, strconv.FormatInt(size, 10))
		}
	}
}

// observePeers records an event for each other member that has gone down or has come back.
func (h *Recorder) observePeers(o *Observation, nowMs int64) {
	for _, m := range o.Members {
		if m.Number == o.Self.Number {
			continue
		}

		peer, isKnown := h.peers[m.Number]
		switch {
		case m.IsActive == peer.member.IsActive: // unchanged
		case !m.IsActive:
			h.addEvent(nowMs, eventDown, &m, "")
		case peer.wasActive || h.hasSeenPredecessorOf(&m):
			h.addEvent(nowMs, eventBack, &m, "")
		default: // Any other first connection is no event: one of the two nodes is new, and the peer was not down.
		}

		if isKnown && m.IsActive != peer.member.IsActive {
			peer.sinceMs = nowMs
		}
		peer.member = m
		peer.wasActive = peer.wasActive || m.IsActive
		h.peers[m.Number] = peer
	}
}

// hasSeenPredecessorOf reports whether this node was connected to a member whose place m has taken.
func (h *Recorder) hasSeenPredecessorOf(m *Member) bool {
	for _, peer := range h.peers {
		if peer.wasActive && m.succeeds(&peer.member) {
			return true
		}
	}
	return false
}

// observeLeader notes since when the leader is unchanged, and records an event for each election.
func (h *Recorder) observeLeader(o *Observation, nowMs int64) {
	// After a restart of the whole shard, only the winner knows that its first leader is the result of an election, so
	// that node records the event (hasWon).
	h.leader.wasAbsent = h.leader.wasAbsent || o.Leader == 0
	hasWon := o.Leader == o.Self.Number && h.leader.wasAbsent
	if isFirstObservation := h.leader.sinceMs == 0; isFirstObservation || o.Leader != h.leader.number {
		h.leader.number = o.Leader
		h.leader.sinceMs = nowMs
	}

	// A member has no ID until this node has applied its record, so the event waits for a later observation.
	if i := slices.IndexFunc(o.Members, func(m Member) bool { return m.Number == o.Leader && m.ID != "" }); i >= 0 {
		// Only an election is an event. The first leader that a follower sees is not, and neither is the leader of the
		// same term after this node has reconnected.
		hasKnownLeaderBefore := h.leader.term != 0
		isNewTerm := h.leader.term != o.Term
		if isNewTerm && (hasKnownLeaderBefore || hasWon) {
			h.addEvent(nowMs, eventLeader, &o.Members[i], strconv.FormatUint(o.Term, 10))
		}
		h.leader.term = o.Term
	}
}

func (h *Recorder) addEvent(unixMs int64, kind string, m *Member, detail string) {
	if len(h.events) == eventsMax {
		h.events = slices.Delete(h.events, 0, 1)
	}
	h.events = append(h.events, event{unixMs, kind, m.ID, detail, m.Name, m.Address})
}

// AddDurations adds to a node's report for how many seconds the node has had its current leader, or no leader, and for
// how many seconds each current problem has lasted.
func (h *Recorder) AddDurations(r *report.Node, members []Member) {
	_, nowMs := h.Now()
	secondsSince := func(sinceMs int64) report.Optional[int64] {
		if sinceMs == 0 {
			return report.Optional[int64]{}
		}
		return report.Some(max(nowMs-sinceMs, 0) / 1000)
	}

	r.LeaderSeconds = secondsSince(h.leader.sinceMs)
	r.DiskFullSeconds = secondsSince(h.diskFullSinceMs)
	r.MemoryFullSeconds = secondsSince(h.memoryFullSinceMs)
	r.PeerDownSeconds = map[string]int64{}
	for _, m := range members {
		if peer := h.peers[m.Number]; !peer.member.IsActive && peer.sinceMs != 0 {
			r.PeerDownSeconds[m.ID] = secondsSince(peer.sinceMs).Value
		}
	}
}
