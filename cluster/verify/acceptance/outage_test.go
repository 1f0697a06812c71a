package acceptance

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// sendText writes raw inline commands to a connection.
func sendText(t *testing.T, c net.Conn, requests string) {
	t.Helper()
	if _, err := io.WriteString(c, requests); err != nil {
		t.Fatal(err)
	}
}

func dialPlain(t *testing.T, n *harness.Node) net.Conn {
	t.Helper()
	c, err := net.DialTimeout("tcp", n.Addr(), harness.WaitMax)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// expectText reads len(want) bytes from a connection, and fails the test unless they equal want.
func expectText(t *testing.T, c net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	err := c.SetReadDeadline(time.Now().Add(harness.WaitMax))
	if _, readErr := io.ReadFull(c, got); errors.Join(err, readErr) != nil || string(got) != want {
		t.Fatalf("got %q, want %q: %v", got, want, errors.Join(err, readErr))
	}
}

func TestResumedNodeRunsNothingForClientsThatHaveLeft(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	ca := newAuthority(t)
	c, ports := startTLS(t, ca)
	paused, other := c.Nodes[2], c.Nodes[0]
	secure, err := tls.Dial("tcp", "127.0.0.1:"+ports[2], ca.client("fox"))
	if err != nil {
		t.Fatal(err)
	}
	departing := map[string]net.Conn{"plain": dialPlain(t, paused), "tls": secure}
	for _, conn := range departing {
		sendText(t, conn, "SELECT 0\r\n")
		expectText(t, conn, "+OK\r\n")
	}
	worker := block(t, paused, "BRPOP", "jobs", "0")

	paused.Pause()
	// A node treats only a gap of at least two election timeouts as a pause.
	resumeAt := time.After(1500 * time.Millisecond)
	departing["backlog"] = dialPlain(t, paused)
	for name, conn := range departing {
		sendText(t, conn, "RPUSH stale "+name+"\r\n")
		conn.Close()
	}
	worker.conn.Close()
	waitAbsent(other, 1)
	do(t, other, "RPUSH", "jobs", "j")
	<-resumeAt
	paused.Signal(syscall.SIGCONT)

	do(t, paused, "SET", "resumed", "1")
	if stale, jobs := list(t, paused, "stale"), list(t, paused, "jobs"); stale != "" || jobs != "j" {
		t.Errorf("the requests of these connections have run: %q; the queue holds %q", stale, jobs)
	}
}

func TestNodeWithoutQuorumLooksDeadToLibraries(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := harness.Start(t, 3)
	last := c.Nodes[2]
	for _, n := range c.Nodes[:2] {
		n.Kill()
	}
	last.WaitFor("PING to fail", func() error {
		if _, err := harness.Ask(last.Addr(), "PING"); err == nil {
			return errors.New("the node still serves")
		}
		return nil
	})
	for requests, want := range map[string]string{
		"SUBSCRIBE news\r\nECHO deaf\r\n":                         "",
		"BRPOP jobs 0\r\n":                                        "",
		"CLIENT SETINFO LIB-NAME ioredis\r\nGET k\r\nSET k 1\r\n": "+OK\r\n",
	} {
		conn := dialPlain(t, last)
		sendText(t, conn, requests)
		expectText(t, conn, want)
		if rest, err := io.ReadAll(conn); len(rest) > 0 || err != nil {
			t.Errorf("%q: got %q and %v instead of a close", requests, rest, err)
		}
	}
}
