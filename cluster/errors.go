package cluster

import (
	"errors"

	"github.com/laurocaetano/foxtail/cluster/internal/metadata"
)

// These are the errors of proposals, reads and operator requests. After ErrDropped, ErrNoSpace, ErrTooBig and
// ErrNoLeader, the write was not applied and never will be. After ErrUncertain, the write may or may not be applied,
// so it must not be retried automatically.
var (
	ErrDropped      = errors.New("the write was not applied")
	ErrUncertain    = errors.New("the write may have been applied")
	ErrNoSpace      = errors.New("no space left for the log")
	ErrTooBig       = errors.New("the entry is too large for the log")
	ErrNewerLevel   = metadata.ErrNewerLevel
	ErrNoLeader     = errors.New("no leader")
	ErrNotMember    = errors.New("this node is not a member of the cluster")
	ErrUnknownNode  = metadata.ErrUnknownNode
	ErrAddressInUse = errors.New("a running member already has this address")
	ErrRefused      = metadata.ErrRefused
	ErrNotMoved     = errors.New("leadership was not transferred: no other voter took over in time; " +
		"check the voters with foxtail status")
	ErrNotMovedYet = errors.New("leadership has not moved in time, and can still move: a node that hangs takes over " +
		"when it resumes; check the leader with foxtail status")
	ErrBusy    = errors.New("another change is in progress; try again when it is complete")
	ErrStopped = errors.New("the node is stopping")

	errTargetHasNoVote = errors.New("the node has no vote in this shard: name a voter, and send the command to a " +
		"node of that voter's shard")
)
