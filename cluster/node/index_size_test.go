package node

import (
	"testing"
	"time"
)

// A move checks for room with this size, also just after an earlier move or a restart.
func TestIndexSizeIsProjectedDuringABuild(t *testing.T) {
	l, c := newSuspendingNode(t)
	c.createSlowIndex(largeText, "$.t")
	builds := l.State().Builds

	l.until("half of the index is built", time.Minute, func() bool {
		return !l.IsBehind() && builds.KeysLeft() <= slowDocumentCount/2
	})
	if builds.KeysLeft() == 0 {
		t.Fatal("the build has ended in one step")
	}
	projected := builds.Size(0)

	l.until("the index is built", time.Minute, func() bool { return !l.IsBehind() && builds.KeysLeft() == 0 })
	if final := builds.Size(0); final == 0 || projected < final*9/10 || projected > final*3 {
		t.Errorf("the index has %d bytes, and half of it was projected to %d bytes", final, projected)
	}
	if other := builds.Size(1); other != 0 {
		t.Errorf("a database without an index has %d bytes of indexes", other)
	}
}
