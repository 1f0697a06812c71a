package node

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
)

func TestEmbeddedNodeAwaitsNoPromotionThatNeedsADeadMember(t *testing.T) {
	voter := cluster.ReplicaStatus{Voter: true, Active: true}
	joining := cluster.ReplicaStatus{Joins: true, Active: true}
	dead := cluster.ReplicaStatus{Joins: true}
	leaving := cluster.ReplicaStatus{Leaves: true}
	for name, test := range map[string]struct {
		members    []cluster.ReplicaStatus
		isChanging bool
	}{
		"two promotions are due":      {[]cluster.ReplicaStatus{voter, joining, joining}, true},
		"a promotion awaits a member": {[]cluster.ReplicaStatus{voter, joining, dead}, false},
		"a loan is under way":         {[]cluster.ReplicaStatus{voter, leaving, dead}, true},
	} {
		if got := isChangingVoters(cluster.GroupStatus{Members: test.members}); got != test.isChanging {
			t.Errorf("%s: got %v, want %v", name, got, test.isChanging)
		}
	}
}
