// Package report defines the reply to RAFT STATUS, and the report that each node contributes to that reply. Package
// resp fills the structs, and package health reads them. Both travel as lists of names and values (codec.go).
//
// Nodes and tools of different versions exchange these fields, so a name or a format never changes. A field that the
// previous release lacks must be Optional or have the option omitzero, so that no node invents its value.
package report

import "github.com/laurocaetano/foxtail/cluster/nodestatus"

// These prefixes of INFO's fields are followed by the number of a database, and by the hexadecimal name of a user.
const (
	InfoDatabasePrefix = "database_"
	InfoUserPrefix     = "usage_of_"
)

// Member is one element of the reply to RAFT STATUS.
type Member struct {
	Identity
	Sighting // zero for a node that is in no cluster
	Own      // only a member that is Up has more than the Deployment
}

// Identity has the fields that do not depend on a membership or on a reply.
type Identity struct {
	ID       string `wire:"id"`
	State    State  `wire:"state"`
	NodeName string `wire:"name,omitzero"`
	// UserDenied lists the commands that the caller's user may not run, so that the console offers no button for them.
	// Only raft|transfer, raft|snapshot and raft|server are checked. Only the first member of a reply has the field.
	UserDenied []string `wire:"user_denied,omitzero"`
}

// State says whether a member is reachable and has answered the request for its report.
type State string

// These are the states of a member.
const (
	Up     State = "up"
	Silent State = "silent" // the member is connected, but did not reply in time
	Down   State = "down"
)

// Sighting describes a member as the other nodes see it.
type Sighting struct {
	Address string          `wire:"address"` // the address for clients
	Role    string          `wire:"role"`    // leader, follower, candidate or learner
	Voter   bool            `wire:"voter"`
	Number  int64           `wire:"number"`
	Lag     Optional[int64] `wire:"lag"` // entries behind the leader
	Joins   bool            `wire:"joins,omitzero"`
	Demoted bool            `wire:"demoted,omitzero"`
	Former  Departure       `wire:"former,omitzero"`
	Shard   int64           `wire:"shard,omitzero"`         // 0 in a cluster of one shard
	Slots   []string        `wire:"slots,omitzero" sep:","` // ranges of the shard, if database 0 is partitioned

	Siting            `wire:",omitzero"`
	StandbyLagSeconds Optional[int64] `wire:"standby_lag_seconds"`

	DownSeconds  Optional[int64]      `wire:"down_seconds"`
	Unavailable  Cause                `wire:"unavailable,omitzero"`       // what a silent member has last announced
	Unreached    []string             `wire:"unreached,omitzero" sep:","` // client addresses of its peers
	NeverReached string               `wire:"never_reached,omitzero"`     // the address of its cluster-port
	PeerTrouble  string               `wire:"trouble,omitzero"`
	PeerCause    nodestatus.PeerCause `wire:"trouble_cause,omitzero"`
}

// Departure says how a membership has ended.
type Departure string

// These are the ways in which a membership ends.
const (
	Removed  Departure = "removed"
	Replaced Departure = "replaced"
)

// Siting is zero in a cluster without sites.
type Siting struct {
	Site    string `wire:"site"`
	Standby bool   `wire:"standby"`
	Desired bool   `wire:"desired"` // the metadata wants the member to vote
}

// Node is the report that a node sends to the node at which RAFT STATUS was requested.
type Node struct {
	ID string `wire:"raft_node_id"`
	Own
	Peers map[int]Peer `wire:"raft_peer*"` // the other members of the node's shard

	// The keys of these maps are the IDs of members.
	PeerDownSeconds       map[string]int64  `wire:"raft_peer_down_seconds:*"`
	PeerLaunches          map[string]string `wire:"raft_peer_launch:*"` // only of members that are not connected
	PeerStandbyLagSeconds map[string]int64  `wire:"raft_peer_standby_lag_seconds:*"`

	// PasswordsDigest identifies the lists by which the passwords in Users are numbered. No client gets this field,
	// because the digest would allow guessing.
	PasswordsDigest string `wire:"passwords_digest,omitzero"`
}

// Deployment has the fields of a member that the other nodes remember while the member is down.
type Deployment struct {
	Launch          string `wire:"launch,omitzero"` // in the format of package launch
	ContainerMemory int64  `wire:"container_memory,omitzero"`
}

// Own is what a node reports about itself. A field with the name of a field of INFO has the same meaning.
type Own struct {
	Deployment
	FoxtailVersion   string `wire:"foxtail_version"`
	UptimeInSeconds  int64  `wire:"uptime_in_seconds"`
	Loading          bool   `wire:"loading"`
	Stopping         bool   `wire:"stopping,omitzero"`
	AwaitsIndexes    bool   `wire:"awaits_indexes,omitzero"`
	AvailabilityZone string `wire:"availability_zone"`
	LeaderPriority   int64  `wire:"leader_priority"`
	HTTPPort         int64  `wire:"http_port,omitzero"`

	Work map[int]Work `wire:"work_*"` // the keys count from 0

	ServingReads         Cause           `wire:"serving_reads"`
	ServingWrites        Cause           `wire:"serving_writes"`
	ServingReadsSeconds  Optional[int64] `wire:"serving_reads_seconds"`
	ServingWritesSeconds Optional[int64] `wire:"serving_writes_seconds"`
	ServingShards        map[int64]Route `wire:"serving_shard_*"` // by the number of each other shard
	ServingReady         bool            `wire:"serving_ready"`

	RaftRole                   string          `wire:"raft_role"`
	RaftTerm                   int64           `wire:"raft_term"`
	RaftLeader                 string          `wire:"raft_leader"` // the leader's client address
	RaftLevel                  int64           `wire:"raft_level,omitzero"`
	RaftAppliedIndex           int64           `wire:"raft_applied_index"`
	LeaderSeconds              Optional[int64] `wire:"leader_seconds"`
	Groups                     map[int]Group   `wire:"raft_group_*"`
	StandsInFor                []string        `wire:"stands_in_for,omitzero" sep:","`      // IDs of members
	RaftStateDiffers           []string        `wire:"raft_state_differs,omitzero" sep:","` // IDs of members
	RaftStateUnfinishedSeconds Optional[int64] `wire:"raft_state_unfinished_seconds"`
	RaftBrakeCause             string          `wire:"raft_brake_cause,omitzero"`
	RaftBrakeMember            string          `wire:"raft_brake_member,omitzero"`
	RaftOutpaced               []string        `wire:"raft_outpaced,omitzero" sep:","` // IDs of members
	RaftUnpaced                []string        `wire:"raft_unpaced,omitzero" sep:","`  // elements are ID=REASON

	ConnectedClients       int64 `wire:"connected_clients"` // without the node's own console and metrics
	BlockedClients         int64 `wire:"blocked_clients"`
	Maxclients             int64 `wire:"maxclients"`
	TotalCommandsProcessed int64 `wire:"total_commands_processed"`
	InstantaneousOpsPerSec int64 `wire:"instantaneous_ops_per_sec"`
	TotalErrorReplies      int64 `wire:"total_error_replies"`
	KeyspaceHits           int64 `wire:"keyspace_hits"`
	KeyspaceMisses         int64 `wire:"keyspace_misses"`
	ExpiredKeys            int64 `wire:"expired_keys"`
	EvictedKeys            int64 `wire:"evicted_keys"`

	Keys              int64           `wire:"keys"`
	UsedMemoryDataset int64           `wire:"used_memory_dataset"`
	MemoryCounted     int64           `wire:"memory_counted"` // the bytes that count toward maxmemory
	Maxmemory         int64           `wire:"maxmemory"`
	MaxmemoryPolicy   string          `wire:"maxmemory_policy"`
	MemoryFull        bool            `wire:"memory_full"`
	MemoryFullSeconds Optional[int64] `wire:"memory_full_seconds"`
	UsedMemoryRSS     int64           `wire:"used_memory_rss"`
	TotalSystemMemory int64           `wire:"total_system_memory"`

	Databases  map[int]nodestatus.DatabaseUsage `wire:"database_*"`
	Users      Users                            `wire:"-"`           // only for RAFT STATUS USAGE
	UsageUsers Optional[int64]                  `wire:"usage_users"` // the size of Users for RAFT STATUS USAGE

	AOFEnabled             Optional[bool]  `wire:"aof_enabled"`
	Appendfsync            string          `wire:"appendfsync"`
	AOFCurrentSize         int64           `wire:"aof_current_size"`
	AOFLastWriteStatus     Outcome         `wire:"aof_last_write_status"`
	AOFLastBgrewriteStatus Outcome         `wire:"aof_last_bgrewrite_status"`
	RDBLastBgsaveStatus    Outcome         `wire:"rdb_last_bgsave_status"`
	RDBLastSaveTime        int64           `wire:"rdb_last_save_time"`
	RDBBgsaveInProgress    bool            `wire:"rdb_bgsave_in_progress"`
	RaftFsyncMeanUsec      Optional[int64] `wire:"raft_fsync_mean_usec"`
	RaftFsyncWorstUsec     Optional[int64] `wire:"raft_fsync_worst_usec"`
	RaftDiskSlow           Optional[bool]  `wire:"raft_disk_slow"`
	RaftDiskFreeBytes      Optional[int64] `wire:"raft_disk_free_bytes"`
	DiskFullSeconds        Optional[int64] `wire:"disk_full_seconds"`
	DiskStalledSeconds     Optional[int64] `wire:"disk_stalled_seconds"`
	MembersDiskFull        []string        `wire:"members_disk_full,omitzero" sep:","` // IDs of members
	DataDirTrouble         string          `wire:"data_dir_trouble,omitzero"`

	ClocksWrong     []ClockOffset `wire:"clocks_wrong_ms,omitzero" sep:"+"`
	ClocksApartMs   int64         `wire:"clocks_apart_ms,omitzero"`
	DataTimeAheadMs int64         `wire:"data_time_ahead_ms,omitzero"`

	Join nodestatus.JoinTrouble `wire:",omitzero"`

	WaitingFounder string `wire:"waiting_founder,omitzero"` // the client address of a new cluster's only voter
	FounderLost    bool   `wire:"founder_lost,omitzero"`

	Rival             Rival    `wire:",omitzero"`
	RecoveryRivals    []string `wire:"recovery_rivals,omitzero"` // client addresses
	RecoveryContested string   `wire:"recovery_contested,omitzero"`
	RecoveryRank      []string `wire:"recovery_rank,omitzero"` // the words of nodestatus.Node.RecoveryRank
	Losses            []Loss   `wire:"losses,omitzero"`
	Aside             Aside    `wire:",omitzero"`
	ShardsLost        []int64  `wire:"shards_lost,omitzero"`

	Moves                    Optional[int64] `wire:"moves"` // rises when a database moves to or from the shard
	Partitioned              Optional[bool]  `wire:"partitioned"`
	PartitioningAwaitsStream string          `wire:"partitioning_awaits_stream,omitzero"` // a quoted key
	Unserved                 Unserved        `wire:",omitzero"`
	Stuck                    Stuck           `wire:",omitzero"`
	Source                   Source          `wire:",omitzero"`
	ReplicaRefused           string          `wire:"replica_refused,omitzero"` // the remedy, as DIRECTIVE=VALUE

	ArchiveEnabled    Optional[bool]  `wire:"archive_enabled"`
	Archive           string          `wire:"archive,omitzero"`
	ArchiveKey        string          `wire:"archive_key,omitzero"`
	ArchiveKeyError   string          `wire:"archive_key_error,omitzero"`
	ArchiveLastError  string          `wire:"archive_last_error,omitzero"`
	ArchiveLagSeconds Optional[int64] `wire:"archive_lag_seconds"`
	BackupAgeSeconds  Optional[int64] `wire:"backup_age_seconds"`

	LevelHeld     int64   `wire:"level_held,omitzero"`
	LevelWaitsFor []int64 `wire:"level_waits_for,omitzero"` // numbers of members

	ConfigDigest         string `wire:"config_digest"`              // empty until the node has proposed its lines
	ConfigMaxmemory      string `wire:"config_maxmemory"`           // the configured limit, as "BYTES POLICY"
	DirectivesDiffer     string `wire:"directives_differ,omitzero"` // a list of config.Difference in JSON
	DirUsed              string `wire:"dir_used,omitzero"`
	DirIgnored           string `wire:"dir_ignored,omitzero"`
	UsersWithoutPassword string `wire:"users_without_password,omitzero"`
	UsersDifferFrom      string `wire:"users_differ_from,omitzero"` // requirepass, aclfile or user
	UsersDiffering       string `wire:"users_differing,omitzero"`

	// The keys of these maps are server, client and ca.
	CertificateSeconds map[string]int64  `wire:"tls_*_cert_expires_in_seconds"` // 0 means expired
	CertificatesDue    map[string]string `wire:"tls_*_cert_due"`                // the files that must be renewed
	TLSCertRefusal     string            `wire:"tls_cert_refusal,omitzero"`

	// Unknown has the fields of other versions, which the asked node passes on to the reader.
	Unknown map[string]string `wire:"*"`
}

// Cause is why reads or writes fail at a node, or else Serves. Later versions may add causes.
type Cause string

// Serves takes the place of a cause while requests succeed.
const Serves Cause = "ok"

// Outcome is the result of the last attempt to write to the disk.
type Outcome string

// These are the outcomes.
const (
	Succeeded Outcome = "ok"
	Failed    Outcome = "err"
)

// Rival describes an old member that has declined a recovery. The indexes are those of nodestatus.Fork.
type Rival struct {
	HasDeclined bool  `wire:"recovery_declined"`
	ForkOwn     int64 `wire:"fork_own"`
	ForkOther   int64 `wire:"fork_other"`
}

// Aside describes the first nodestatus.QuarantinedLog of a node.
type Aside struct {
	Dir   string `wire:"aside_dir"`
	First int64  `wire:"aside_first"` // only the status of version 0.15 reads this field
	Last  int64  `wire:"aside_last"`
	Kept  int64  `wire:"aside_kept"`
}

// Unserved describes the data that no shard owns.
type Unserved struct {
	Names    []string `wire:"databases_unserved" sep:", "` // such as "database 3"
	HasSlots bool     `wire:"slots_unserved"`
}

// Stuck describes a move or a REPLICAOF that makes no progress.
type Stuck struct {
	Reason    string               `wire:"stuck_reason"`
	Cause     nodestatus.CopyCause `wire:"stuck_cause"` // only the status of version 0.15 reads this field
	Seconds   int64                `wire:"stuck_seconds"`
	Failures  int64                `wire:"stuck_failures"`
	Move      string               `wire:"stuck_move,omitzero"` // such as "database 3"; empty for REPLICAOF
	FromShard int64                `wire:"stuck_move_from,omitzero"`
}

// Source describes the link of REPLICAOF.
type Source struct {
	Host           string          `wire:"master_host"`
	Port           int64           `wire:"master_port"`
	Link           State           `wire:"master_link_status"` // Up or Down
	Error          string          `wire:"master_link_error,omitzero"`
	IdleSeconds    Optional[int64] `wire:"master_last_io_seconds_ago"`
	ReceivedOffset Optional[int64] `wire:"slave_read_repl_offset"`
	AppliedOffset  Optional[int64] `wire:"slave_repl_offset"`
	Upstream       string          `wire:"master_upstream,omitzero"` // the primary of a source that is a replica
	FailedOver     Optional[bool]  `wire:"master_failed_over"`
}
