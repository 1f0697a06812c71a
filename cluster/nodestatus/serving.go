package nodestatus

import "time"

// Serving is a node's own report of whether its reads and writes succeed, which the node announces to its peers.
type Serving struct {
	Reads       string `json:"reads,omitempty"`       // why reads fail; "": they succeed
	Writes      string `json:"writes,omitempty"`      // why writes fail; "": they succeed
	Unavailable bool   `json:"unavailable,omitempty"` // clients must use another node
}

// Progress describes the replication of a node's shard.
type Progress struct {
	Applied      uint64
	Removed      bool
	Leads        bool
	HearsLeader  bool // the node is the leader, or has heard the leader within an election timeout
	LeaderServes bool // the leader is another node, and says that its reads succeed
	Behind       bool // entries are known to be committed that the node has not applied
	Pending      bool // proposals of the node, or entries in its log, wait to be committed

	LeaderHasIndexes bool // the leader is another node that serves, and says that it has built its search indexes

	DiskStalled time.Duration // how long the current write or sync of the log has been running
	// AwaitsDisks is true if the shard makes no progress only because disks that its quorum needs are stalled. No other
	// node could serve better then, so requests wait for up to four times failover-hold, and connections stay open.
	AwaitsDisks      bool
	DiskFull         bool
	QuorumLacksSpace bool // the leader's disk is full, or the disks of so many voters that no quorum has room
	OthersHaveRoom   bool // another member of the shard is connected, and its disk is not full
}
