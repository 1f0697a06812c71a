package cluster

import (
	"encoding/json"
	"errors"
	"io"
	"strings"
	"testing"
	"time"
)

// Package health advises a recovery only if it knows that the missing voters have lost their data.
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
	p.failure = io.EOF
	if got := n.problemLog.peerProblem(p); !strings.Contains(got, "without its data") {
		t.Errorf("while it asks to join: %q", got)
	}
	c.run(emptyTime)
	p.failure = io.EOF
	if got := n.problemLog.peerProblem(p); got != errStarting.Error() {
		t.Errorf("after it has stopped asking: %q", got)
	}
}

// A node that cannot confirm the permission of a joining node notes the attempt, and grants no ticket.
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
	n.Answer(knock, body, func(_ []byte, refusal error) { err = refusal })
	p.failure = io.EOF
	if got := n.problemLog.peerProblem(p); !errors.Is(err, ErrNoLeader) || !strings.Contains(got, "without its data") {
		t.Errorf("the answer is %v, and the member's problem is %q", err, got)
	}
}
