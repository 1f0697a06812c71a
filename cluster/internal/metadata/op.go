package metadata

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

// Op is one operation on the cluster metadata. It is stored as JSON in a log entry of group 0.
type Op struct {
	Kind      string          `json:"kind"` // see State.apply
	ClusterID string          `json:"cluster_id,omitempty"`
	MaxVoters int             `json:"max_voters,omitempty"`
	Groups    uint32          `json:"groups,omitempty"`
	NodeID    string          `json:"node_id,omitempty"`
	Addr      nodestatus.Addr `json:"addr,omitzero"`
	NonVoter  bool            `json:"non_voter,omitempty"`
	Key       []byte          `json:"key,omitempty"` // the node's public key
	Level     int             `json:"level,omitempty"`
	Memory    int64           `json:"memory,omitempty"`
	Replaces  uint64          `json:"replaces,omitempty"` // the Raft ID of the member that a new node replaces; 0: none
	Above     uint64          `json:"above,omitempty"`    // a new member's number is higher than this one
	Shard     uint32          `json:"shard,omitempty"`
	Zone      string          `json:"zone,omitempty"`
	Site      Site            `json:"site,omitempty"`
	Name      string          `json:"name,omitempty"`
	Size      int             `json:"size,omitempty"`
	DB        int             `json:"db,omitempty"`
	Move      uint64          `json:"move,omitempty"`
	Arrived   bool            `json:"arrived,omitempty"`
	InMemory  bool            `json:"in_memory,omitempty"`
	Seen      uint64          `json:"seen,omitempty"` // NextNumber or StopHolders.Changes, as the node knew it
	Epoch     Epoch           `json:"epoch,omitzero"`

	ReplacesLeaving uint64 `json:"replaces_leaving,omitempty"` // like Replaces, for a member that is already leaving

	Losses []nodestatus.Loss `json:"losses,omitempty"`
}

// EncodeOp returns the data of the log entry for an operation.
func EncodeOp(op Op) []byte {
	b, err := json.Marshal(op)
	if err != nil {
		panic(fmt.Sprintf("cluster: metadata entry: %v", err)) // strings and numbers only
	}
	return append([]byte{formatVersion}, b...)
}

// DecodeOp returns the operation in the data of a log entry.
func DecodeOp(data []byte) (op Op, err error) {
	if len(data) == 0 || data[0] != formatVersion {
		return op, fmt.Errorf("version %x requires a newer version of Foxtail", data[:min(1, len(data))])
	}
	err = json.Unmarshal(data[1:], &op)
	return op, err
}

// Result is the outcome of an operation, for its proposer.
type Result struct {
	Number  uint64 // a member's Raft ID or the number of a move, or 0 if the operation has no result
	Refusal error  // why the operation has changed nothing, or nil
}

// ApplyEntry applies the operation in the data of one log entry. It returns an error for a malformed or unknown
// operation, and for a feature level that this program does not support. The node must then stop.
func (m *State) ApplyEntry(data []byte, unixMs int64) (Result, error) {
	op, err := DecodeOp(data)
	if err != nil {
		return Result{}, err
	}

	m.entryUnixSec = unixMs / 1000
	number, refusal := m.apply(op)
	// A report of an empty replica or the removal of a member can leave a shard lost. This call is safe after an
	// error too: an unknown operation changes nothing, and other errors only go to the proposer.
	m.restartLostShards()
	if errors.Is(refusal, errUnknownOp) {
		return Result{}, refusal
	}

	before := m.Level
	m.recomputeLevels()
	hasReached := func(level int) bool { return before < level && m.Level >= level }
	// These levels spread the metadata group's voters over shards and over zones, so the choice is made again now
	// instead of at the next membership change.
	if hasReached(ShardVotesLevel) || hasReached(ZoneVotesLevel) {
		m.fillWantedVoters()
	}
	if m.isTooNew(&m.Record) {
		return Result{}, ErrNewerLevel
	}
	return Result{number, refusal}, nil
}

var errUnknownOp = errors.New("the kind of the entry requires a newer version of Foxtail")

// apply executes one operation on the metadata. number is a member's Raft ID or the number of a database move,
// depending on the operation, or 0 if the operation has no result.
func (m *State) apply(op Op) (number uint64, err error) {
	switch op.Kind {
	case "init":
		return m.init(op)
	case "admit":
		return m.admit(op)
	case "addr", "voter", "remove", "found", "empty", "filling":
		return m.changeMember(op)
	case "switchover":
		return 0, m.switchOver(op.Site)
	case "left":
		m.endLeaving(op.NodeID)
		return 0, nil
	case "move":
		return m.requestMove(op.DB, op.Shard)
	case "moved":
		return op.Move, m.endMove(op.Move, op.Arrived, op.Shard)
	case "abandon":
		return 0, m.abandonShard(op)
	case "epoch":
		return 0, m.noteEpoch(op)
	case "stop", "stay":
		return 0, m.changeStopHolders(op)
	case "cut":
		return 0, m.requestPartitioning()
	case "divided":
		return 0, m.endPartitioning()
	case "cancel":
		m.cancelMove(op.Move)
		return 0, nil
	case "settled":
		m.settleMove(op.Move)
		return 0, nil
	case "has":
		return 0, m.applyOwnershipReport(op.DB, op.Shard, op.Move)
	case "back":
		return 0, m.requestReturn(op.DB, op.Shard, op.Move)
	case "losses":
		m.Losses = MergeLosses(m.Losses, op.Losses)
		return 0, nil
	case "level":
		m.applyLevelEntry(op.Level)
		return 0, nil
	}
	return 0, fmt.Errorf("%w: %q", errUnknownOp, op.Kind)
}
