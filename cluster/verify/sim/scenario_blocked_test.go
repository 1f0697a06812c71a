package sim

import (
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/history"
	"github.com/laurocaetano/foxtail/engine"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// Above engine.ShortRead entries, a node builds the reply to a blocked call in a separate buffer, so that Apply can
// yield. The streams of the random runs stay below that size. Only one node has the client of each call.
func TestBlockedReadersGetAllEntriesOfALargeStream(t *testing.T) {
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
