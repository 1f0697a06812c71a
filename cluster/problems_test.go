package cluster

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// withLogBuffers returns a Config option that writes each node's log messages to logs[host].
func withLogBuffers(logs map[string]*bytes.Buffer) func(*Config) {
	return func(cfg *Config) {
		b := logs[cfg.Announce.Host]
		if b == nil {
			b = &bytes.Buffer{}
			logs[cfg.Announce.Host] = b
		}
		cfg.Log = slog.New(slog.NewTextHandler(b, &slog.HandlerOptions{Level: slog.LevelInfo}))
	}
}

func (c *testCluster) awaitLogText(b *bytes.Buffer, limit time.Duration, words ...string) {
	c.t.Helper()
	for _, w := range words {
		c.until("the log says "+w+":\n"+b.String(), limit, func() bool { return strings.Contains(b.String(), w) })
	}
}

// requireNoProblemLogged runs the cluster for the duration d, and fails the test if any node logs a problem during that
// time.
func (c *testCluster) requireNoProblemLogged(logs map[string]*bytes.Buffer, d time.Duration) {
	c.t.Helper()
	for _, b := range logs {
		b.Reset()
	}
	c.run(d)
	for host, b := range logs {
		if s := b.String(); strings.Contains(s, "reach") || strings.Contains(s, "leader") ||
			strings.Contains(s, "WARN") || strings.Contains(s, "ERROR") {
			c.t.Errorf("%s is not quiet:\n%s", host, s)
		}
	}
}

func TestLogWarnsOfFaultsButNotRollingRestarts(t *testing.T) {
	tier.Medium(t)
	logs := map[string]*bytes.Buffer{}
	c := newTestCluster(t, 301, 3, withLogBuffers(logs))
	c.requireNoProblemLogged(logs, 5*time.Second)
	for i := 1; i <= 3; i++ { // Perform a rolling restart.
		c.kill(i)
		c.run(800 * time.Millisecond)
		c.restart(i)
		c.until("settled", 10*time.Second, c.settled)
	}
	c.run(5 * time.Second)
	for host, b := range logs {
		if strings.Contains(b.String(), "can't reach") || strings.Contains(b.String(), "WARN") {
			t.Errorf("%s complains of a rolling restart:\n%s", host, b)
		}
	}

	l := c.leader()
	log := logs[l.addr.Host]
	var others []*testNode
	for _, o := range c.nodes {
		if o != l {
			others = append(others, o)
		}
	}
	c.kill(others[0].i)
	c.awaitLogText(log, 2*time.Second, fmt.Sprintf("node=%d", others[0].i), "connection refused")
	c.run(100 * time.Millisecond) // Let the other follower log its warning too.
	c.requireNoProblemLogged(logs, time.Minute)
	c.kill(others[1].i)
	c.awaitLogText(log, 2*time.Second, fmt.Sprintf("node=%d", others[1].i))
	c.awaitLogText(log, 2*time.Second, "no leader", "1 of 3 voters", "2 are needed")
	c.requireNoProblemLogged(logs, 5*time.Minute)
	c.restart(others[0].i)
	c.awaitLogText(log, 5*time.Second, "a node is back", "there is a leader again", "after=5m")
}

// A node that was removed, or whose peers now belong to another cluster, must log the cause for its operator.
func TestExcludedNodeReportsRemedy(t *testing.T) {
	logs := map[string]*bytes.Buffer{}
	c := newTestCluster(t, 302, 3, withLogBuffers(logs))
	d := c.node(3)
	id := d.n.NodeID
	c.kill(3)
	c.node(1).n.RemoveMember(id, func(error) {})
	c.until("removed", 10*time.Second, func() bool { return len(c.node(1).n.Status().Members) == 2 && c.settled() })
	c.restart(3)
	c.awaitLogText(logs["n3"], 5*time.Second, "was removed", "the files in the directory data of n3:")
	c.requireNoProblemLogged(logs, time.Minute)

	c.kill(1)
	c.kill(2)
	if err := c.node(1).recover(); err != nil {
		t.Fatal(err)
	}
	c.restart(1)
	c.restart(2)
	c.awaitLogText(logs["n2"], 5*time.Second, "belongs to another cluster")
}

func TestPeerConnectionErrorsAreClassified(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Err: err} }
	expired := x509.CertificateInvalidError{Reason: x509.Expired, Detail: "at 12:01"}
	for _, x := range []struct {
		err         error
		cause       nodestatus.PeerCause
		text        string
		isTransient bool
	}{
		{dial(syscall.ECONNREFUSED), nodestatus.PortClosed, "connection refused", true},
		{dial(&net.DNSError{Name: "fox.example", Err: "no such host"}), nodestatus.Unresolved, "fox.example", false},
		{fmt.Errorf("tls: %w", expired), nodestatus.BadCertificate, "has expired", false},
		{fmt.Errorf("tls: %w", x509.UnknownAuthorityError{}), nodestatus.BadCertificate, "authority", false},
		{dial(&net.DNSError{Name: "x", IsTimeout: true}), nodestatus.Unresolved, "can't be resolved", false},
		{fmt.Errorf("dial: %w", syscall.ETIMEDOUT), nodestatus.TimedOut, "timed out", false},
		{dial(syscall.EHOSTUNREACH), nodestatus.NoRoute, "no route", false},
		{dial(syscall.ENETUNREACH), nodestatus.NoRoute, "no route", false},
		{&net.OpError{Op: "remote error", Err: tls.AlertError(42)}, nodestatus.BadCertificate,
			"does not accept the certificate", false},
		{tls.RecordHeaderError{}, nodestatus.NoTLS, "does not speak TLS", false},
		{&net.OpError{Op: "read", Err: syscall.ECONNRESET}, nodestatus.HangsUp, "hangs up", false},
		{errStarting, nodestatus.HangsUp, "hangs up", true},
		{errUnproven, nodestatus.Unproven, "is a member", true},
		{fmt.Errorf("%w as n1", errSecondProcess), nodestatus.SecondProcess, "the same member as n1", false},
	} {
		got := describeConnError(x.err)
		if got.Cause != x.cause || !strings.Contains(got.Text, x.text) || isTransient(x.err) != x.isTransient {
			t.Errorf("%v: got %+v, and isTransient is %v", x.err, got, isTransient(x.err))
		}
	}
}

// A node must report that an empty node asks to join from a member's address. Package health advises a recovery only if
// it knows in this way that the missing voters have lost their data.
func TestEmptyNodeAtAMembersAddressIsReported(t *testing.T) {
	c := newTestCluster(t, 335, 3, nil)
	n := c.node(1).n
	c.kill(2)
	c.run(time.Second)
	p := n.peers.byNumber[2]
	req := JoinRequest{NodeID: strings.Repeat("ab", 20), Addr: p.addr, Key: []byte("key")}
	if err := n.roster.checkJoin(req); err != nil {
		t.Fatal(err)
	}
	if got := n.problemLog.peerProblem(p); got != "connection refused" {
		t.Errorf("while its port is closed: %q", got)
	}
	p.dial.failure = io.EOF
	if got := n.problemLog.peerProblem(p); !strings.Contains(got, "without its data") {
		t.Errorf("while it asks to join: %q", got)
	}
	c.run(peerEmptyTime)
	p.dial.failure = io.EOF
	if got := n.problemLog.peerProblem(p); got != errStarting.Error() {
		t.Errorf("after it has stopped asking: %q", got)
	}
}

// A new node asks to join from the address of a dead member, and its permission to join cannot be verified. The request
// must be refused (with ErrNoLeader). But the member's reported problem must then be that it runs without its data,
// instead of the connection error.
func TestUnconfirmedJoinIsRecordedButNotAdmitted(t *testing.T) {
	c := newTestCluster(t, 335, 3, nil)
	n := c.node(1).n
	c.kill(2)
	c.run(time.Second)
	p := n.peers.byNumber[2]
	body, err := json.Marshal(JoinRequest{NodeID: strings.Repeat("ab", 20), Addr: p.addr, Key: []byte("key")})
	if err != nil {
		t.Fatal(err)
	}
	n.Answer(unverifiedJoin, body, func(_ []byte, refusal error) { err = refusal })
	p.dial.failure = io.EOF
	if got := n.problemLog.peerProblem(p); !errors.Is(err, ErrNoLeader) || !strings.Contains(got, "without its data") {
		t.Errorf("the answer is %v, and the member's problem is %q", err, got)
	}
}
