package core

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// The cost of a polygon search is the number of members times the number of vertices. A large search must run in the
// background, and an excessive one must be stopped.
func TestLargePolygonSearchIsBoundedBackgroundWork(t *testing.T) {
	tier.Medium(t)
	n := newNode(t)
	var add strings.Builder
	for i := range 50_000 {
		fmt.Fprintf(&add, " 3377699720527872 %d", i)
	}
	n.want("ZADD g"+add.String(), ":50000")
	search := func(triangles int) string {
		return fmt.Sprintf("GEOSEARCH g COUNT 1 BYPOLYGON %d", 3*triangles) +
			strings.Repeat(" -1 -1 1 -1 0 1", triangles)
	}
	n.want(search(30_001), "-ERR the polygon has too many vertices for so many places")
	a := args(search(101))
	if n.e.View(0, Lookup(a[0]), a, n.nowMs, Discard, ShortRead) {
		t.Error("a long search ran as a short read")
	}
	view := n.e.ReadView(0)
	defer view.Release()
	reply := wireReply{proto: 2}
	view.View(0, Lookup(a[0]), a, n.nowMs, &reply)
	if string(reply.out) != "*1\r\n$1\r\n0\r\n" {
		t.Errorf("in the background: %q", reply.out)
	}
}
