package cluster

import "time"

// peerDial holds the state of this node's attempts to connect to one peer: when to try next, and why the last attempt
// failed.
type peerDial struct {
	dialing            bool
	busAddr            string // the address of the last attempt
	backoff            time.Duration
	nextAt             time.Duration
	failure            error // the error of the last attempt to connect
	acceptsConnections bool  // the peer's port is open, but it completes no handshake yet
	hasRefused         bool  // the peer has aborted a handshake since the last successful one
}

// isDue reports whether the next dial may begin.
func (d *peerDial) isDue(now time.Duration) bool { return !d.dialing && now >= d.nextAt }

// skipBackoff makes the next dial due at once.
func (d *peerDial) skipBackoff() { d.nextAt = 0 }

func (d *peerDial) begin(busAddr string) {
	d.dialing = true
	d.busAddr = busAddr
}

// end records the result of a dial, and doubles the backoff.
func (d *peerDial) end(now time.Duration, err error) {
	d.dialing = false
	d.backoff = min(max(redialMin, 2*d.backoff), redialMax)
	d.nextAt = now + d.backoff

	if err != nil {
		d.failure = err
		d.acceptsConnections = false
	}
}

// handshakeSucceeded forgets all earlier failures.
func (d *peerDial) handshakeSucceeded() {
	d.backoff = 0
	d.failure = nil
	d.acceptsConnections = false
	d.hasRefused = false
}

// handshakeFailed records why a connection closed before its handshake completed.
func (d *peerDial) handshakeFailed(err error) { d.failure = err }

// handshakeRefused records that the peer closed a connection instead of answering the authentication message, as a
// node of another cluster does. The first time, the connection may just have broken.
func (d *peerDial) handshakeRefused() {
	if d.hasRefused {
		d.failure = errOtherCluster
	}
	d.hasRefused = true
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
}
