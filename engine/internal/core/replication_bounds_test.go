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
