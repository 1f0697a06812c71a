package resp

import (
	"errors"
	"slices"
	"strings"
	"testing"
)

// ResolveNode implements nodeResolver for the members of newClusterModeHarness.
func (o *stubOperator) ResolveNode(idOrName string) (string, error) {
	switch idOrName {
	case "fox-a", "fox-b":
		return strings.Repeat(strings.TrimPrefix(idOrName, "fox-"), 40), nil
	case "twin":
		return "", errors.New("ambiguous node name")
	}
	return idOrName, nil
}

func TestSnapshotAndReplicasAcceptANodeName(t *testing.T) {
	h := newClusterModeHarness(t)
	c := h.dial()
	c.expect(c.do("CLUSTER", "REPLICAS", strings.Repeat("a", 40)), "CLUSTER", "REPLICAS", "fox-a")
	c.expect("-ERR ambiguous node name\r\n", "CLUSTER", "REPLICAS", "twin")
	c.expect("-ERR ambiguous node name\r\n", "RAFT", "SNAPSHOT", "NOW", "twin")

	c.expect("+OK\r\n", "RAFT", "SNAPSHOT", "NOW", "fox-b")
	if calls := h.rep.operator.calls; !slices.Equal(calls, []string{"snapshot"}) {
		t.Errorf("the operator got the calls %q, want one snapshot", calls)
	}
}
