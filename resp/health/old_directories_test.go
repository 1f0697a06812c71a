package health

import (
	"fmt"
	"strings"
	"testing"
)

// replacedShard returns the status lines of shard 1 with one node, and of shard 2 with the given number of addresses.
// Each address has a replaced member and its successor.
func replacedShard(addresses int, old, successor string) []string {
	lines := []string{up + "shard=1"}
	for i := range addresses {
		place := fmt.Sprintf(" shard=2 address=db%d:6379", i+1)
		lines = append(lines, old+place+" former=replaced", successor+place+" voter=0")
	}
	return lines
}

func TestReturnedDirectoriesHaveOneFindingThatKeepsTheQuorum(t *testing.T) {
	for addresses, want := range map[int]Action{3: RejoinNode, 1: AddNode} {
		r := judged(t, replacedShard(addresses, up, down)...)
		text := fmt.Sprint(r.Troubles)
		if len(r.Troubles) != 1 || r.Troubles[0].Kind != "old-directories" || r.Troubles[0].Steps[0].Action != want {
			t.Errorf("%d addresses: got %s, want only the advice %s", addresses, text, want)
		}
		if strings.Contains(text, formerPrefix) {
			t.Errorf("%d addresses: a running node is called former in %s", addresses, text)
		}
	}
}

func TestLostShardDoesNotWaitForItsReplacedMembers(t *testing.T) {
	r := judged(t, replacedShard(3, down+" voter=0", up+"shards_lost=2")...)
	if text := fmt.Sprint(r.Troubles); !strings.Contains(text, "shard-lost") || strings.Contains(text, "The removal") {
		t.Errorf("got %s, want the lost shard, and no advice to wait for a removal", text)
	}
}
