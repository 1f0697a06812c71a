package cluster

import "time"

// peerDial holds the state of this node's attempts to connect to one peer: when to try next, and why the last attempt
// failed.
type peerDial struct {
	dialing            bool
	backoff            time.Duration
	nextAt             time.Duration
	failure            error // the error of the last attempt to connect
	acceptsConnections bool  // the peer's port is open, but it completes no handshake yet

	// Until legacyUntil, the peer counts as running version 0.1 (link_handshake.go).
	legacyUntil     time.Duration
	mustProbeLegacy bool // the next connection tests whether the peer runs version 0.1
	hasRefused      bool // the peer has aborted a handshake since the last successful one
}

// isDue reports whether the next dial may begin.
func (d *peerDial) isDue(now time.Duration) bool { return !d.dialing && now >= d.nextAt }

// skipBackoff makes the next dial due at once.
func (d *peerDial) skipBackoff() { d.nextAt = 0 }

func (d *peerDial) begin() { d.dialing = true }

// end records the result of a dial, and doubles the backoff. It reports whether the new connection must probe for
// version 0.1.
func (d *peerDial) end(now time.Duration, err error) (isProbe bool) {
	isProbe = d.mustProbeLegacy
	d.dialing = false
	d.mustProbeLegacy = false

	d.backoff = min(max(redialMin, 2*d.backoff), redialMax)
	d.nextAt = now + d.backoff

	if err != nil {
		d.failure = err
		d.acceptsConnections = false
	}
	return isProbe
}

// handshakeSucceeded forgets all earlier failures.
func (d *peerDial) handshakeSucceeded() {
	d.backoff = 0
	d.failure = nil
	d.acceptsConnections = false
	d.legacyUntil = 0
	d.hasRefused = false
}

// handshakeFailed records why a connection closed before its handshake completed.
func (d *peerDial) handshakeFailed(err error) { d.failure = err }

// handshakeRefused records that the peer closed a connection instead of answering the authentication message. Both
// version 0.1 and a node of another cluster do that. After the second refusal, the handshake of version 0.1 is tried at
// once as a probe. A peer that refuses the probe too belongs to another cluster.
func (d *peerDial) handshakeRefused(wasProbe bool) {
	switch {
	case wasProbe:
		d.failure = errOtherCluster
	case d.hasRefused:
		d.mustProbeLegacy = true
		d.nextAt = 0
	default: // the connection may just have broken
		d.hasRefused = true
	}
}

// linkClosed records the end of the outgoing connection. A connection that was up is dialled again at once. A
// connection that closed during its handshake shows that the peer's port is open.
func (d *peerDial) linkClosed(wasUp bool) {
	d.acceptsConnections = !wasUp
	if wasUp {
		d.nextAt = 0
	}
}

// readdressed starts the attempts afresh, because the peer has a new address.
func (d *peerDial) readdressed() {
	d.backoff = 0
	d.nextAt = 0
	d.mustProbeLegacy = false
}

// noteLegacyVersion records that the peer runs version 0.1, which is then assumed for legacyPeerTime.
func (d *peerDial) noteLegacyVersion(now time.Duration) { d.legacyUntil = now + legacyPeerTime }

// noteCurrentVersion records that the peer has dialled this node with the handshake of a later version than 0.1.
func (d *peerDial) noteCurrentVersion() {
	d.legacyUntil = 0
	d.mustProbeLegacy = false
}
