package core

import (
	"fmt"
	"strings"
	"testing"
)

// From level 5 on, the replication stream of a command stays about as large as the request and its data. Older levels
// must produce exactly the same bytes as before.
func TestFeedDoesNotMultiplyNamesOrValues(t *testing.T) {
	const repeats = 400
	long, fields := strings.Repeat("k", 16<<10), ""
	for i := range repeats {
		fields += fmt.Sprint(" f", i, " v")
	}
	for _, line := range []string{
		fmt.Sprint("HSETEX ", long, " EX 100 FIELDS ", repeats, fields),
		fmt.Sprint("MSETEX ", 2*repeats+1, strings.Repeat(" a 1 b 1", repeats), " a ", long),
	} {
		for level, isBounded := range map[int]bool{4: false, 5: true} {
			n := newNode(t)
			n.batch.Feed(FeedOn)
			n.batch.Command(0, args(line))
			n.batch.SetLevel(level)
			n.apply()
			if size := n.e.FeedLog().Last(); (size < int64(repeats*len(long))/2) != isBounded {
				t.Errorf("%.6s at level %d: the feed has %d bytes", line, level, size)
			}
		}
	}
}

// Nodes learn of a kill at different points of a script, including the middle of a command whose long key name has made
// the replication stream switch to the whole value. The stream must be the same on all nodes.
func TestKilledScriptWithLongNamesAddsNothingToTheFeed(t *testing.T) {
	const fieldCount = 400
	long, pairs, fields := strings.Repeat("k", 16<<10), "", ""
	for i := range fieldCount {
		pairs += fmt.Sprint(" f", i, " v")
		fields += fmt.Sprint(" f", i)
	}
	script := `for i = 1, 2000 do end redis.call("HEXPIRE", KEYS[1], 100, "FIELDS", #ARGV, unpack(ARGV))`
	for polls := 1; polls < 40; polls += 3 {
		n := newNode(t)
		n.batch.Feed(FeedOn)
		n.batch.Command(0, args("HSET "+long+pairs))
		n.apply()
		before := n.e.FeedLog().Last()

		n.e.OnPause(64, func(bool) {})
		n.killAtPoll(polls)
		reply := n.do(append([][]byte{[]byte("EVAL"), []byte(script)}, args("1 "+long+fields)...))
		if !strings.Contains(reply, "Script killed") {
			t.Fatalf("killed at poll %d: the script replies %.80q", polls, reply)
		}
		if added := n.e.FeedLog().Last() - before; added != 0 {
			t.Errorf("killed at poll %d: the feed has grown by %d bytes", polls, added)
		}
	}
}
