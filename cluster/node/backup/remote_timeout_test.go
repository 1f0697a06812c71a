package backup

import (
	"bufio"
	"errors"
	"flag"
	"net"
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/client"
)

// A snapshot takes longer than the timeout, so the client probes the node with PING after each timeout. The fake node
// answers two probes, finishes its snapshot, and then freezes.
func TestSnapshotIsAwaitedWhileTheNodeReplies(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		var conns []net.Conn
		for range 3 {
			conn, err := l.Accept()
			if err != nil {
				return // the test has failed
			}
			defer conn.Close()
			if conns = append(conns, conn); len(conns) > 1 {
				_, err = client.ReadReply(bufio.NewReader(conn), 0)
				_, errWrite := conn.Write([]byte("+PONG\r\n"))
				if err = errors.Join(err, errWrite); err != nil {
					t.Error(err)
				}
			}
		}
		if _, err := conns[0].Write([]byte("*2\r\n+index\r\n+7\r\n")); err != nil {
			t.Error(err)
		}
		<-t.Context().Done()
	}()
	var reach access.Flags
	flags := flag.NewFlagSet("", flag.PanicOnError)
	reach.Add(flags)
	err = flags.Set("timeout", "500ms")
	node, errNode := reach.Node(l.Addr().String())
	if err = errors.Join(err, errNode); err != nil {
		t.Fatal(err)
	}
	r := &remote{Node: node}
	defer r.close()
	if s, err := r.OpenSnapshot(t.Context()); err != nil || s.Last.Index != 7 {
		t.Fatalf("a slow snapshot gives %+v, %v; want index 7", s, err)
	}
	if _, err := r.OpenSnapshot(t.Context()); !errors.Is(err, os.ErrDeadlineExceeded) || r.conn != nil {
		t.Errorf("a frozen node gives %v, and the connection is %v; want a timeout and no connection", err, r.conn)
	}
}
