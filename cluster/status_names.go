package cluster

import "github.com/laurocaetano/foxtail/cluster/nodestatus"

// These are this package's names for the types of package nodestatus.
type (
	Addr          = nodestatus.Addr
	GroupStatus   = nodestatus.Group
	MemberStatus  = nodestatus.Member
	ReplicaStatus = nodestatus.Member
	ServingState  = nodestatus.Serving
)
