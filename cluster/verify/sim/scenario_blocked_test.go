package sim

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// Above engine.ShortRead entries, a node builds the reply to a blocked call in a separate buffer, so that Apply can
// yield. The streams of the random runs stay below that size. Only one node has the client of each call.
func TestBlockedReadersGetAllEntriesOfALargeStream(t *testing.T) {
	tier.Medium(t)
	const entries = engine.ShortRead + 1
	play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
		leader, follower, other := s.voters(1)
		var replies []respclient.Value
		for _, p := range []*proc{leader, follower} {
			reader := s.connect(p)
			reader.onReply = func(v respclient.Value) { replies = append(replies, v) }
			reader.send([]string{"XREAD", "BLOCK", "0", "STREAMS", "s", "0"})
		}
		s.until("both readers are blocked", giveUpAfter, func() bool { return s.state().Blocked() == 2 })

		const fill = "for i = 1, ARGV[1] do redis.call('XADD', KEYS[1], i .. '-0', 'n', i) end return 1"
		s.connect(other).expect("1", "EVAL", fill, "1", "s", strconv.Itoa(entries))
		s.until("both readers have a reply", giveUpAfter, func() bool { return len(replies) == 2 })

		var want strings.Builder
		fmt.Fprintf(&want, "*1 *2 s *%d", entries)
		for i := 1; i <= entries; i++ {
			fmt.Fprintf(&want, " *2 %d-0 *2 n %[1]d", i)
		}
		for _, reply := range replies {
			if got := history.ReplyText(reply); got != want.String() {
				s.failf("a reader gets %q, want %q", short(got), short(want.String()))
			}
		}
	})
}

// A restart that has begun among the faults may end in the calm phase, in which no job may repeat. Before that phase,
// the same restart kills the node between its reply to a pop and the receipt, so the job returns to its queue.
func TestRestartAwaitsReceiptsOnlyInTheCalmPhase(t *testing.T) {
	for _, test := range []struct {
		isCalm bool
		queued string
	}{{false, "1"}, {true, "0"}} {
		play(t, layout{mode: Always, nodes: 3}, func(s scenario) {
			leader, stopping, _ := s.voters(1)
			if test.isCalm {
				s.calm = s.now
			}
			c := s.connect(leader)
			c.expect("1", "RPUSH", "queue", "job")
			s.connect(stopping).send([]string{"BLPOP", "queue", "0"})
			s.until("the node owes a receipt", giveUpAfter, stopping.core.Server().OwesReceipts)

			generation := stopping.generation
			s.faults.replace(stopping, 0)
			s.runFor(engine.ReceiptTimeoutMs*time.Millisecond + time.Second)
			if stopping.generation == generation {
				s.failf("node %d has not restarted", stopping.i)
			}
			c.expect(test.queued, "LLEN", "queue")
		})
	}
}
