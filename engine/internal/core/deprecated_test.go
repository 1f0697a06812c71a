package core

import "testing"

func TestDeprecatedMethodsStillCopyTheSharedState(t *testing.T) {
	first, other := newNode(t), newNode(t)
	other.batch.TakeCommon(first.e.Common())
	other.apply()

	sent, taken := first.e.CommonVersion(true), other.e.CommonVersion(false)
	if sent != 1 || taken != 1 {
		t.Errorf("the first shard has version %d, and the other shard has version %d, want 1", sent, taken)
	}
}
