package demo

import (
	"bufio"
	"fmt"
	"net"
	"sync/atomic"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// startLoadingVoter imitates a voter that knows its leader, but replies LOADING to its first PINGs. The result
// hasServed becomes true with the first PONG.
func startLoadingVoter(t *testing.T, loadingPings int) (n *child, hasServed *atomic.Bool) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })

	hasServed = new(atomic.Bool)
	answer := func(conn net.Conn) {
		const info = "raft_leader:127.0.0.1:1\r\nraft_voters:3\r\n"
		request, err := client.ReadReply(bufio.NewReader(conn), 0)
		switch {
		case err != nil: // The demo asks again.
		case request.Elems[0].Str == "INFO":
			fmt.Fprintf(conn, "$%d\r\n%s\r\n", len(info), info)
		case loadingPings > 0:
			loadingPings--
			fmt.Fprint(conn, "-LOADING The node is loading\r\n")
		default:
			hasServed.Store(true)
			fmt.Fprint(conn, "+PONG\r\n")
		}
	}
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return // The test has ended.
			}
			answer(conn)
			conn.Close()
		}
	}()
	return &child{port: listener.Addr().(*net.TCPAddr).Port}, hasServed
}

func TestDemoWaitsUntilEveryNodeAnswersPing(t *testing.T) {
	c := &cluster{perShard: 3}
	var hasServed []*atomic.Bool
	for loadingPings := range c.perShard {
		n, served := startLoadingVoter(t, loadingPings)
		c.nodes = append(c.nodes, n)
		hasServed = append(hasServed, served)
	}

	if err := c.waitUntilReady(t.Context()); err != nil {
		t.Fatal(err)
	}
	for i, served := range hasServed {
		if !served.Load() {
			t.Errorf("the wait has ended before node %d has replied PONG", i+1)
		}
	}
}
