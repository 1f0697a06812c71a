package cluster

import "time"

// peerPresence records which process runs as a peer, and when that process last showed that it is alive.
type peerPresence struct {
	incarnation uint64 // identifies the peer's process, as of the last handshake
	heardTick   uint64 // the tick at which the peer's last message arrived
	// Until emptyUntil, the peer counts as having lost its data, because an empty node with its name or address has
	// asked to join.
	emptyUntil time.Duration
}

// introduced records the handshake of an incoming connection.
func (pp *peerPresence) introduced(incarnation, tick uint64) {
	pp.incarnation = incarnation
	pp.heardTick = tick
}

// heard records that a message of the peer has arrived.
func (pp *peerPresence) heard(tick uint64) { pp.heardTick = tick }

// returnedEmpty records that an empty node with the peer's name or address has asked to join.
func (pp *peerPresence) returnedEmpty(now time.Duration) { pp.emptyUntil = now + emptyTime }
