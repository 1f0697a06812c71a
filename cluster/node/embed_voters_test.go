package node

import (
	"testing"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
)

func TestEmbeddedNodeAwaitsNoPromotionThatNeedsADeadMember(t *testing.T) {
	voter := nodestatus.Member{Voter: true, Active: true}
	joining := nodestatus.Member{Joins: true, Active: true}
	dead := nodestatus.Member{Joins: true}
	leaving := nodestatus.Member{Leaves: true}
	for name, test := range map[string]struct {
		members    []nodestatus.Member
		isChanging bool
	}{
		"two promotions are due":      {[]nodestatus.Member{voter, joining, joining}, true},
		"a promotion awaits a member": {[]nodestatus.Member{voter, joining, dead}, false},
		"a loan is under way":         {[]nodestatus.Member{voter, leaving, dead}, true},
	} {
		if got := isChangingVoters(nodestatus.Group{Members: test.members}); got != test.isChanging {
			t.Errorf("%s: got %v, want %v", name, got, test.isChanging)
		}
	}
}
