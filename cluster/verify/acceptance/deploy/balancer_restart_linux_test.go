//go:build integration

package deploy

import (
	"fmt"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

// thinkTime is how long a client waits between WATCH and EXEC. It exceeds the 0.6 s in which HAProxy marks a failing
// node down.
const thinkTime = time.Second

// restartDuringTransactions restarts each node while one client of every node is between WATCH and EXEC.
func (b *balanced) restartDuringTransactions(t *testing.T) {
	for _, n := range b.nodes {
		b.waitHealthy(t)
		conns := b.connectToEachNode(t)
		expect := func(node, want string, command ...string) {
			t.Helper()
			v, err := conns[node].Do(command...)
			if len(v.Elems) == 1 {
				v = v.Elems[0]
			}
			if err != nil || v.Str != want {
				t.Fatalf("restart of %s: %s at %s: got %v, %v, want %s", n.Addr(), command[0], node, v, err, want)
			}
		}
		for node := range conns {
			expect(node, "OK", "WATCH", node)
		}
		must(t, n.Signal(syscall.SIGTERM))
		time.Sleep(thinkTime)
		for node := range conns {
			expect(node, "OK", "MULTI")
			expect(node, "QUEUED", "SET", node, "1")
			expect(node, "OK", "EXEC")
		}
		must(t, n.WaitExit())
		must(t, n.Launch())
	}
}

// staysAfterRestart checks that new connections keep going to the substitute node after the original node has
// restarted. Otherwise the old and new connections of one host would be on different nodes.
func (b *balanced) staysAfterRestart(t *testing.T) {
	b.waitHealthy(t)
	first := b.nodes[b.nextNode(t)]
	must(t, first.Signal(syscall.SIGTERM))
	must(t, first.WaitExit())
	must(t, process.Until("a connection to another node", func() error {
		_, err := process.Ask(b.addr, "PING")
		return err
	}))
	substitute := b.nextNode(t)

	must(t, first.Launch())
	b.waitHealthy(t)
	for range b.nodes {
		if got := b.nextNode(t); got != substitute {
			t.Fatalf("a new connection reaches node %d, want node %d", got, substitute)
		}
	}
}

// connectToEachNode returns one connection through HAProxy to each node, by the node's address.
func (b *balanced) connectToEachNode(t *testing.T) map[string]*process.Conn {
	conns := map[string]*process.Conn{}
	must(t, process.Until("a connection to every node", func() error {
		conn, err := process.Dial(b.addr)
		if err != nil {
			return err
		}
		t.Cleanup(func() { conn.Close() })
		info, err := conn.Do("CLIENT", "INFO")
		if node, ok := strings.CutPrefix(nodeOf(info.Str), "laddr="); ok {
			conns[node] = conn
		}
		if len(conns) < b.nodesInUse() {
			return fmt.Errorf("only %d nodes were reached; last reply: %v, %v", len(conns), info, err)
		}
		return nil
	}))
	return conns
}
