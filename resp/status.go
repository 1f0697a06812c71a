package resp

import (
	"strings"
	"time"
)

// Status is what the replica says of itself, for INFO, ROLE, RAFT and CLUSTER.
type Status struct {
	NodeID    string // 40 hex digits
	ClusterID string // the same
	Number    uint64 // the node's number in the cluster, 0 if it has none yet
	Ready     bool   // a leader is known and this node is caught up with it

	Groups []GroupStatus // ascending; group 1 holds the data

	Fsyncs, FsyncUsec  uint64        // since the start
	DiskSlow           bool          // syncs take so long that leadership goes elsewhere
	SyncMean           time.Duration // lately
	SyncWorst          time.Duration // of the last minute
	Level              int           // of the entries that the nodes write: the lowest engine.Level of the members
	LogBytes           int64
	SnapshotInProgress bool
	SnapshotLastUnixMs int64 // 0: none
	SnapshotLastError  string
	AppendOnly         bool          // the log is on disk
	SyncsAlways        bool          // and synced before anything in it is acknowledged
	DiskError          string        // why writes are refused, if they are
	Files              string        // what has happened to the files of the log, if that is why
	DiskFree           int64         // bytes; -1: unknown
	Archives           bool          // this node writes the archive
	ArchiveLag         time.Duration // for how long the archive has not had all that was committed
	ArchiveError       string        // why the archive does not get what is written, if so

	Archive      string        // the destination of the archive; empty: this node has none
	BackupAge    time.Duration // since the last complete backup began; 0: none is known
	Certificates []Certificate
	Stuck        StuckCopy
	Shards       int // how many the cluster has; 0 counts as 1

	JoinTrouble string // why a new node is not in its cluster yet, once that takes long

	Clocks     Clocks
	Stopping   bool
	Asides     []QuarantinedLog // diverged logs of this node
	Unserved   []int            // databases that are on no shard, by number, and parts of database 0
	LostShards []uint32         // that have lost all their data
	NextLevel  int              // known to all members, but not in use yet because nodes are missing; 0: none
	LevelWaits []uint64         // their numbers
	Rivals     []string         // addresses of old members that have continued beside this recovered node
	Losses     []string         // of data, that no operator has acknowledged, each as KIND:SHARD:UNIX-MS
}

// QuarantinedLog describes a log that diverged from the cluster's log, and was moved to a backup directory.
type QuarantinedLog struct {
	Dir         string
	First, Last uint64
}

// Clocks is what a node has found when it compared its clock with those of the others. Differences of less than a
// minute are 0.
type Clocks struct {
	Wrong   map[uint64]int64 // by number: by how many ms a node's clock is ahead of most others
	ApartMs int64            // of two nodes: by how much this one's is ahead, and it is unknown which is right
	LateMs  int64            // by how much the time of the data is ahead
}

// GroupStatus is one Raft group as this node sees it.
type GroupStatus struct {
	Group           uint32
	Role            string // leader follower candidate learner
	Term            uint64
	Leader          uint64 // number of the leading node, 0 if unknown
	Commit, Applied uint64
	FirstIndex      uint64
	LastIndex       uint64
	LastTerm        uint64 // of the entry LastIndex
	Durable         uint64 // entries up to here are synced on this node's disk; 0 in memory
	MayLack         bool   // this node may have lost entries that it had acknowledged, and does not vote for everyone
	Members         []MemberStatus

	StateChecks     uint64   // comparisons with the other nodes in which this one was with the majority
	StateCheckIndex uint64   // the entry after which the last one was made
	StateDiffers    []uint64 // members whose state was found to differ from the majority's

	// Only a leader knows the following.
	BrakeCause  string                   // the work for which it slows writes; "none" or "": it does not
	BrakeMember uint64                   // the node for which that work is done
	BrakeTimes  map[string]time.Duration // for how long it has held writes, by cause
	Outpaced    []uint64                 // the members that cannot catch up at the present write rate
}

// MemberStatus is one replica of a group.
type MemberStatus struct {
	ID           string
	Number       uint64
	Host         string
	Port         int // clients
	BusPort      int // peers
	ClusterPort  int // clients that speak Redis Cluster's protocol; 0: none
	SentinelPort int // those that ask Redis Sentinel; 0: none
	Voter        bool
	Leaves       bool   // it was a voter before a change that is under way
	Joins        bool   // it is to be a voter, once it has all data
	Match        uint64 // known at the leader only
	Lag          uint64 // entries behind the leader; known at the leader only
	Active       bool
	Silent       bool // it is connected, and does not reply
	DiskFull     bool // as it reports over a link that is up
	Other        bool // it had another history, and is filled again

	Leads  bool   // its shard, as it says
	Serves bool   // clients that leave this node can go there
	Since  uint64 // grows with the time at which this node last reached it

	Serving ServingState // as it says

	SyncMean time.Duration // of its disk, as it says
	Trouble  string        // why this node and it can't speak to each other; empty: they can
	Level    int           // engine.Level of its program
	Memory   int64         // bytes that its container may take; 0: any number
	Zone     string        // of availability
	Name     string        // its node-name; empty: it has none

	NeverReached bool // it was admitted, and no leader has connected to it since
}

// data returns the status of the group with this node's keys.
func (s *Status) data() *GroupStatus {
	for i := range s.Groups {
		if s.Groups[i].Group != 0 {
			return &s.Groups[i]
		}
	}
	return &GroupStatus{Role: "follower"}
}

// group finds the status of one group.
func (s *Status) group(id uint32) *GroupStatus {
	for i := range s.Groups {
		if s.Groups[i].Group == id {
			return &s.Groups[i]
		}
	}
	return &GroupStatus{Group: id, Role: "follower"}
}

// memberIDs lists members by their ids.
func (g *GroupStatus) memberIDs(numbers []uint64) string {
	var ids []string
	for _, n := range numbers {
		if m := g.member(n); m != nil {
			ids = append(ids, m.ID)
		}
	}
	return strings.Join(ids, ",")
}

// member finds a member by its number; nil if there is none.
func (g *GroupStatus) member(number uint64) *MemberStatus {
	for i := range g.Members {
		if g.Members[i].Number == number {
			return &g.Members[i]
		}
	}
	return nil
}
