package cluster

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"
)

// recordingSink records the calls of Write and Abort on a snapSink.
type recordingSink struct {
	snapSink
	calls []string
}

func (s *recordingSink) Write(p []byte) (int, error) {
	s.calls = append(s.calls, "write")
	return s.snapSink.Write(p)
}

func (s *recordingSink) Abort() error {
	s.calls = append(s.calls, "abort")
	return s.snapSink.Abort()
}

// A new term ends a snapshot transfer while a write to the sink runs in the background. Abort must wait for that write,
// or two goroutines would use the sink at the same time.
func TestNewTermEndsATransferAfterItsRunningWrite(t *testing.T) {
	for _, inMemory := range []bool{false, true} {
		t.Run(fmt.Sprint("inMemory=", inMemory), func(t *testing.T) {
			c, l, f := newClusterInSnapshotTransfer(t, inMemory)
			g := f.n.groups.all[1]
			in := g.snapshotReceiver.incoming
			f.isBackgroundStalled = true
			c.until("a write hangs", time.Second, func() bool { return in.isSinkInUse && len(f.stalledWork) > 0 })
			sink := &recordingSink{snapSink: in.sink}
			in.sink = sink

			// The next leader stops before it can send a snapshot, which would replace the transfer.
			next := c.node(6 - l.i - f.i)
			c.kill(l.i)
			c.until("a new term", 5*time.Second, func() bool { return g.term > in.msg.GetTerm() })
			next.paused = true
			c.until("the transfer ends", 200*time.Millisecond, func() bool {
				return g.snapshotReceiver.incoming == nil
			})

			f.endStall()
			next.paused = false
			c.until("the follower is filled", 10*time.Second, func() bool {
				return slices.Equal(f.sm.entries, l.sm.entries)
			})
			if want := []string{"write", "abort"}; !slices.Equal(sink.calls, want) {
				t.Errorf("the sink got the calls %q, want %q", sink.calls, want)
			}
			names, err := f.fs.List("data")
			if err != nil || strings.Contains(fmt.Sprint(names), ".tmp") {
				t.Errorf("the directory has %q: %v", names, err)
			}
		})
	}
}
