package resp

import "github.com/laurocaetano/foxtail/cluster/nodestatus"

// These are this package's names for the types of package nodestatus.
type (
	GroupStatus  = nodestatus.Group
	MemberStatus = nodestatus.Member
	ServingState = nodestatus.Serving
)
