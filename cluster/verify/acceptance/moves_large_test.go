package acceptance

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A large key moves between shards in several pieces. In the slow tier, the leader of the target shard is killed during
// the move.
func TestLargeKeyMoves(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 1)
	for range rounds(1, 3, 3) {
		c.Add("--shard", "2")
	}
	c.Of(c.Nodes[1:]).WaitVoters(len(c.Nodes) - 1)
	element := make([]byte, 1<<20)
	for range rounds(5, 64, 64) {
		rand.Read(element)
		inMovingDB(t, c.Nodes[0], []string{"RPUSH", "large", string(element)})
	}
	before := inMovingDB(t, c.Nodes[0], []string{"DUMP", "large"}).Str
	if len(c.Nodes) > 2 {
		leader := leaderOf(c.Nodes, 2)
		harness.Do(t, c.Nodes[0], "FOXTAIL", "MOVE", "DB", movingDB, "TO", "2")
		leader.WaitFor("some pieces", func() error {
			return hasUsedMemory(leader, len(before)/4)
		})
		leader.Kill()
		leader.Start()
		waitMoved(t, c.Nodes[0])
	} else {
		moveDB(t, c.Nodes[0], 2)
	}
	if after := inMovingDB(t, c.Nodes[1], []string{"DUMP", "large"}).Str; after != before {
		t.Errorf("the key has %d bytes before the move, and %d others after it", len(before), len(after))
	}
}

// hasUsedMemory returns an error unless the node's used_memory is at least bytes.
func hasUsedMemory(n *harness.Node, bytes int) error {
	v, err := harness.Ask(n.Addr(), "INFO", "memory")
	if err != nil {
		return err
	}
	_, text, _ := strings.Cut(v.Str, "used_memory:")
	used, err := strconv.Atoi(strings.Fields(text)[0])
	if err == nil && used < bytes {
		err = fmt.Errorf("%d bytes are used", used)
	}
	return err
}
