package core

import (
	"fmt"
	"strings"
	"testing"
)

// servedSink takes the reply to a blocked call, and notes whether the entry was suspended after that reply had begun.
type servedSink struct {
	oneReply
	served *wireReply
	began  bool
}

func (s *servedSink) Unblock(uint64) Reply {
	s.began = true
	return s.served
}

// A blocked call that takes many elements lets the entry be suspended, and gets the reply of the same call that did not
// have to wait.
func TestServingLargeBlockedCallYields(t *testing.T) {
	const elements = 2 * ShortRead
	for call, add := range map[string]string{
		"BLMPOP 0 1 k LEFT COUNT 100000": "RPUSH from %d", "BZMPOP 0 1 k MIN COUNT 100000": "ZADD from 1 %d",
		"XREAD BLOCK 0 STREAMS k 0": "XADD from 1-%d f v",
	} {
		for proto := 2; proto <= 3; proto++ {
			n := newNode(t)
			for i := 1; i <= elements; i++ {
				n.batch.Command(0, args(fmt.Sprintf(add, i)))
			}
			n.batch.Command(0, args("COPY from k"))
			n.apply()
			n.reply = wireReply{proto: proto}
			n.batch.Command(0, args(call))
			n.apply()

			sink, pauses := &servedSink{oneReply: oneReply{Discard}, served: &wireReply{proto: proto}}, 0
			n.e.OnPause(64, func(between bool) {
				if !between && !sink.began {
					pauses++
				}
			})
			for _, line := range []string{"DEL k", call, "RENAME from k"} {
				n.batch.Command(0, args(line))
			}
			entry := Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Origin: 1, Data: n.batch.Bytes()}
			if err := n.e.Apply(entry, sink); err != nil {
				t.Fatal(err)
			}
			got, want := string(sink.served.out), string(n.reply.out)
			if got != want || strings.Count(got, "\n") < elements || pauses < elements/ChangeMax {
				t.Errorf("%s in RESP%d: %.60q after %d pauses, want %.60q", call, proto, got, pauses, want)
			}
		}
	}
}
