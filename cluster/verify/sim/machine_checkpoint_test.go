package sim

import (
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// In each case, the leader crashes while a follower is in the middle of a long entry that has already changed the key
// n. The entry can end only when the cluster commits a verdict (keep or kill), which needs the lagging follower, and
// that follower first needs a snapshot. It must end up with each change applied exactly once.
func TestSnapshotDuringEachKindOfOpenEntry(t *testing.T) {
	tier.Medium(t)
	const script = "redis.call('incrby', 'n', ARGV[1]) for i = 1, 100 * ARGV[1] do end"
	incr, eval, sort := []string{"INCR", "n"}, []string{"EVAL", script, "0", "1"}, strings.Fields("SORT l STORE m")
	for name, commands := range map[string][][]string{
		"script that had always ended soon": {incr, eval, incr},
		"command in a pipeline":             {incr, incr, sort, incr},
		"transaction":                       {{"MULTI"}, incr, sort, eval, incr, {"EXEC"}},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "transaction" {
				tier.Medium(t)
			}
			play(t, layout{mode: Memory, nodes: 3}, func(s scenario) {
				leader, level, behind := s.voters(1)
				c := s.connect(leader)
				c.expect("60", strings.Fields("RPUSH l"+strings.Repeat(" 1", 60))...)
				for range 20 {
					c.do("EVAL", script, "0", "0")
				}
				s.leaveBehind(behind, c)
				s.runFor(time.Second)
				c.send(commands...)
				s.until("the follower begins the entry", time.Second, level.core.IsBehind)
				leader.crash(false)
				s.runFor(time.Second)
				if !level.core.IsBehind() {
					s.failf("the entry has ended without the lagging follower")
				}
				s.requireService(level, behind)
				s.connect(behind).expect("3", "GET", "n")
			})
		})
	}
}
