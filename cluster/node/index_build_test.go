package node

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/client"
)

// singleNodeClient is a client of a single test node. It also serves as the node's socket for that client.
type singleNodeClient struct {
	resp.Socket
	node     *singleNode
	conn     *resp.Conn
	requests []byte
	replies  bytes.Buffer
}

func (c *singleNodeClient) Read(p []byte) (int, error) {
	n := copy(p, c.requests)
	c.requests = c.requests[n:]
	return n, nil
}

func (c *singleNodeClient) Write(p []byte) (int, error) { return c.replies.Write(p) }
func (*singleNodeClient) WantRead(bool)                 {}
func (*singleNodeClient) WantWrite(bool)                {}
func (*singleNodeClient) Close() error                  { return nil }
func (*singleNodeClient) RemoteAddr() string            { return "127.0.0.1:2" }
func (*singleNodeClient) LocalAddr() string             { return "127.0.0.1:1" }
func (*singleNodeClient) SetKeepAlive(int) error        { return nil }

func (c *singleNodeClient) send(words ...string) {
	c.replies.Reset()
	c.requests = client.AppendCommand(nil, words...)
	for len(c.requests) > 0 {
		c.conn.Readable()
	}
}

func (c *singleNodeClient) want(reply string, words ...string) {
	c.node.t.Helper()
	c.send(words...)
	c.node.until(words[0]+" has a reply", time.Minute, func() bool { return c.replies.Len() > 0 })
	if got := strings.TrimSpace(c.replies.String()); got != reply {
		c.node.t.Fatalf("%s replies %q, want %q", words[0], got, reply)
	}
}

// newSuspendingNode returns a node that interrupts the applying of an entry at every opportunity, and a client of that
// node.
func newSuspendingNode(t *testing.T) (*singleNode, *singleNodeClient) {
	l := newSingleNodeInContainer(t, 0, "--busy-reply-threshold", "0")
	l.machine.shouldSuspend = func() bool { return true }

	c := &singleNodeClient{node: l}
	c.conn = l.Accept(c, resp.Standalone)
	c.want(":0", "DEL", "k")
	l.until("the entry has ended", time.Second, func() bool { return !l.IsBehind() })
	return l, c
}

const slowDocumentCount = 8

// createSlowIndex stores documents that are each large enough to take a whole time slice of the index build, and then
// creates an index on them.
func (c *singleNodeClient) createSlowIndex(document, path string) {
	for i := range slowDocumentCount {
		c.want("+OK", "JSON.SET", fmt.Sprint("d", i), "$", document)
	}
	c.want("+OK", "FT.CREATE", "i", "ON", "JSON", "SCHEMA", path, "AS", "t", "TEXT")
}

var largeText = `{"t":"` + strings.Repeat("internationalization ", 7000) + `"}`

func TestClientsAreServedBetweenTheSlicesOfABuild(t *testing.T) {
	nested := strings.Repeat("[0,0,0,0,0,0,0,0,", 120) + "0" + strings.Repeat("]", 120)
	for path, document := range map[string]string{"$.t": largeText, "$..*..t": nested} {
		l, c := newSuspendingNode(t)
		c.createSlowIndex(document, path)

		for _, cause := range []string{"FT.CREATE", "a snapshot"} {
			l.until("a slice is suspended", time.Second, l.IsBehind)
			c.want("$-1", "GET", "k")
			c.want(":0", "DEL", "k")
			if left := l.State().Builds.KeysLeft(); left < slowDocumentCount/2 {
				t.Errorf("%s after %s: two requests have waited until %d documents were left", path, cause, left)
			}

			l.until("the index is built", time.Minute, func() bool {
				return !l.IsBehind() && l.State().Builds.KeysLeft() == 0
			})
			if err := l.machine.reload(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestIndexBuildRestsAfterASuspendedSlice(t *testing.T) {
	l, c := newSuspendingNode(t)
	c.createSlowIndex(largeText, "$.t")
	l.until("the next slice has begun", time.Minute, func() bool {
		return l.State().Builds.KeysLeft() < slowDocumentCount-1
	})

	turnAfter := func(wait time.Duration) (sleep time.Duration) {
		l.now.Mono = l.clock.turnBeganAt + wait
		l.Begin(l.now)
		wake, err := l.Turn(l.now)
		if err != nil {
			t.Fatal(err)
		}
		return wake - l.now.Mono
	}

	// The time slice takes 800 µs, so the build must then rest for 100 µs.
	left := l.State().Builds.KeysLeft()
	turnAfter(800 * time.Microsecond)
	for l.IsBehind() {
		turnAfter(0)
		if l.State().Builds.KeysLeft() < left {
			t.Fatal("the next slice began in the same turn")
		}
	}

	if sleep := turnAfter(99 * time.Microsecond); l.IsBehind() || sleep != time.Microsecond {
		t.Errorf("1 µs before the end of the rest, IsBehind is %v and the node sleeps for %v", l.IsBehind(), sleep)
	}
	turnAfter(time.Microsecond)
	if !l.IsBehind() {
		t.Error("the build does not continue after the rest")
	}
}

// slowEntryProposer proposes a slow entry as soon as the previous one is applied, as eviction and replication do.
type slowEntryProposer struct {
	node    *singleNode
	applied int
}

func (s *slowEntryProposer) propose() {
	var b engine.BatchWriter
	b.Command(0, [][]byte{[]byte("EVAL"), []byte("for i = 1, 300000 do end"), []byte("0")})
	s.node.propose(&cluster.Proposal{Data: b.Bytes(), Proposer: s})
}

func (s *slowEntryProposer) Failed(err error) { s.node.t.Error(err) }

func (s *slowEntryProposer) Applied(uint64) {
	s.applied++
	if s.applied < 5 {
		s.propose()
	}
}

func TestHeldRequestRunsBeforeTheNextSlowEntry(t *testing.T) {
	l, c := newSuspendingNode(t)
	series := &slowEntryProposer{node: l}
	series.propose()
	l.until("an entry is suspended", time.Second, l.IsBehind)

	c.want("$-1", "GET", "k")
	if series.applied != 1 {
		t.Errorf("GET has waited for %d entries, want 1", series.applied)
	}
}
