package cluster

import (
	"bytes"
	"crypto/hmac"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"
)

const upgradeAdvice = "older version: update it"

// legacyAcceptor plays the accepting side of version 0.1's handshake on a socket.
type legacyAcceptor struct {
	sock   *testSocket
	keys   *keyring
	nonces []byte
}

func (o *legacyAcceptor) serve() {
	t, payload, size, _ := splitFrame(o.sock.readable, helloBytesMax)
	if size == 0 {
		return
	}
	o.sock.readable = o.sock.readable[size:]
	out := &Link{sock: o.sock}
	switch {
	case t == fHello:
		o.nonces = slices.Concat(payload, o.keys.nonce())
		out.putUrgent(fChallenge, o.nonces[nonceBytes:])
	case hmac.Equal(payload[24:56], o.keys.mac("dialler", o.nonces, slices.Concat(payload[:24], payload[56:]))):
		v := []byte{byte(wrongNode)}
		out.putUrgent(fWelcome, v, o.keys.mac("acceptor", o.nonces, v))
	default:
		o.sock.Close()
	}
	out.flush()
}

// The node of version 0.1 never dials this node, as happens when this node got a new address with its upgrade. This
// node must recognize the old version from its own connection attempts.
func TestLegacyPeerIsDetectedOnOutgoingConnection(t *testing.T) {
	logs := map[string]*bytes.Buffer{}
	c := newTestCluster(t, 332, 3, withLogBuffers(logs))
	keys := &c.node(2).n.keys
	bus := c.node(2).addr.Bus()
	c.kill(2)
	var links []*legacyAcceptor
	c.net.hosts[bus] = &testHost{bus, func(s *testSocket) {
		links = append(links, &legacyAcceptor{sock: s, keys: keys})
	}}
	said := ""
	for range 3000 {
		for _, l := range links {
			l.serve()
		}
		c.step()
		if said = c.node(1).n.Status().Members[1].Trouble; strings.Contains(said, "directory") {
			t.Fatalf("the status says: %s", said)
		}
	}
	if log := logs["n1"].String(); !strings.Contains(said, upgradeAdvice) || !strings.Contains(log, upgradeAdvice) {
		t.Errorf("the status says %q, and the log:\n%s", said, log)
	}
	c.net.resetConnectionsOf(bus)
	c.restart(2)
	c.until("it is back", 3*time.Second, func() bool { return c.node(1).n.Status().Members[1].Trouble == "" })
}

// The node of version 0.1 cannot be dialled, but dials this node. Its handshake counts as evidence of the old version
// only if it is authenticated, and only for the duration legacyPeerTime.
func TestLegacyPeerIsDetectedOnIncomingConnection(t *testing.T) {
	c := newTestCluster(t, 331, 3, nil)
	n := c.node(1).n
	c.kill(2)
	c.run(time.Second)
	says := func(want string) {
		t.Helper()
		if got := n.Status().Members[1].Trouble; !strings.Contains(got, want) {
			t.Errorf("the status says %q, want %q", got, want)
		}
	}
	l := &Link{transport: &n.transport, state: linkAuth, nonces: []byte("nonces")}
	ids, address := []byte{0: 2, 8: 1, 16: 7, 23: 0}, []byte(`{"host":"n2"}`)
	proof := n.keys.mac("dialler", l.nonces, slices.Concat(ids, address))
	if err := l.onAuth(slices.Concat(ids, proof, []byte(`{"host":"n3"}`))); !errors.Is(err, errFrame) {
		t.Errorf("with a wrong proof: %v", err)
	}
	says("connection refused")
	if err := l.onAuth(slices.Concat(ids, proof, address)); !errors.Is(err, errLegacyPeer) {
		t.Errorf("got %v, want %v", err, errLegacyPeer)
	}
	c.run(time.Second)
	says(upgradeAdvice)
	c.run(legacyPeerTime)
	says("connection refused")
}

func TestJoinReportsThatThePeerRunsTheFirstVersion(t *testing.T) {
	logs := map[string]*bytes.Buffer{}
	c := newTestCluster(t, 333, 1, nil)
	d := c.addNode()
	c.editConfig = func(cfg *Config) {
		withLogBuffers(logs)(cfg)
		cfg.Ask = func(_ string, _ Question, _ []byte, done func([]byte, error)) {
			err := errors.New("ERR unknown subcommand 'WHO'. Try FOXTAIL HELP.")
			d.posted = append(d.posted, func() { done(nil, err) })
		}
	}
	c.start(d, "old:1")
	c.awaitLogText(logs["n2"], 3*time.Second, upgradeAdvice)
}

func TestBrokenHandshakeIsNotReportedAsClusterMismatch(t *testing.T) {
	c := newTestCluster(t, 334, 3, nil)
	n := c.node(1).n
	p := n.peers.byNumber[2]
	p.link.Closed()
	c.until("the proof is sent", time.Second, func() bool { return p.link != nil && p.link.state == linkWelcome })
	p.link.Closed()
	c.until("the link is up", time.Second, func() bool {
		if said := n.problemLog.peerProblem(p); strings.Contains(said, "another cluster") {
			t.Fatalf("the status says: %s", said)
		}
		return p.isUp()
	})
}
