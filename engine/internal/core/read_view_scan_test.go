package core

import (
	"fmt"
	"strings"
	"testing"
)

// onView runs a read on a ReadView, as a background read does.
func (n *node) onView(a [][]byte) string {
	view := n.e.ReadView(0)
	defer view.Release()
	cmd, _ := n.e.Resolve(a)
	n.reply.out = n.reply.out[:0]
	view.View(0, cmd, a, n.nowMs, &n.reply)
	return string(n.reply.out)
}

func TestScanContinuesOnAViewWithEachKeyOnce(t *testing.T) {
	const keys = 1000
	n := newNode(t)
	for i := range keys {
		n.batch.Command(0, args(fmt.Sprintf("SET key:%d v", i)))
	}
	n.apply()
	seen, total, readers := map[string]bool{}, 0, []func([][]byte) string{n.onView, n.do}
	for i, cursor := 0, "0"; i == 0 || cursor != "0"; i++ {
		words := strings.Fields(readers[i%2](args("SCAN " + cursor + " COUNT 50")))
		cursor = words[2]
		for _, word := range words {
			if strings.HasPrefix(word, "key:") {
				seen[word], total = true, total+1
			}
		}
	}
	if len(seen) != keys || total != keys {
		t.Errorf("SCAN has returned %d keys, %d of them different, want %d", total, len(seen), keys)
	}
}

func TestRandomkeyFindsALiveKeyOnAView(t *testing.T) {
	if got := newBacklog(t, 2*dueStep, "SET k v").onView(args("RANDOMKEY")); got != "$1\r\nk\r\n" {
		t.Errorf("RANDOMKEY replies %q", got)
	}
}
