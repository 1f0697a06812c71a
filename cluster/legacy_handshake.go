package cluster

import (
	"crypto/hmac"
	"encoding/binary"
	"errors"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Version 0.1 has a handshake without signatures, and cannot work with later versions. It closes their connections
// without a reply, as a node of another cluster does. The two cases must be told apart, because the operator must
// upgrade an old node, but may be told to remove a directory in the other case. So after two refusals, the next
// connection is a probe that uses the old handshake. The probe names node 0 at both ends, so no node accepts it as a
// link. Only a member with version 0.1 replies, and its reply proves that it knows the cluster's secret.
//
//	dialler   fAuth     from 8 | to 8 | incarnation 8 | mac 32 | address (JSON)
//	acceptor  fWelcome  verdict 1 | mac 32

// errUnsigned reports that a peer runs version 0.1, whose handshake has no signatures.
var errUnsigned = errors.New("it has an older version: update it. Its data stays")

// errOtherCluster has no remedy, because the remedy depends on which side has a quorum. Package health knows that.
var errOtherCluster = errors.New("it belongs to another cluster")

// olderTime is how long a peer counts as running version 0.1 after it has used that version's handshake. Each
// connection attempt renews the period.
const olderTime = 4 * redialMax

// noteOlder records that a peer has used the handshake of version 0.1, and returns the error with which to close the
// connection.
func (t *transport) noteOlder(p *peer) error {
	p.olderUntil = t.proc.now.Mono + olderTime
	return errUnsigned
}

// onRefused handles a peer that closed the connection instead of answering this node's authentication message. After
// the second refusal, this node probes whether the peer runs version 0.1.
func (l *Link) onRefused() {
	switch p := l.peer; {
	case l.isProbe:
		p.failure = errOtherCluster
	case p.hasRefused:
		p.mustProbe = true
		p.nextAt = 0
	default: // the connection may just have broken
		p.hasRefused = true
	}
}

// probe sends an authentication message in the format of version 0.1, to detect whether the peer runs that version.
func (l *Link) probe() {
	ids := make([]byte, 3*8)
	address := []byte("{}")
	l.put(fAuth, ids, l.t.keys.mac("dialler", l.nonces, slices.Concat(ids, address)), address)
}

// onProbed checks the reply to a version 0.1 handshake that was sent to detect an old peer. It always returns an
// error, with which the connection is closed.
func (l *Link) onProbed(payload []byte) error {
	if len(payload) == 0 || !hmac.Equal(payload[1:], l.t.keys.mac("acceptor", l.nonces, payload[:1])) {
		return errStranger
	}
	return l.t.noteOlder(l.peer)
}

// whyUnanswered translates the error of a failed Who request. If the peer does not know the request, it runs version
// 0.1, and the result is errUnsigned. Other errors are returned unchanged.
func whyUnanswered(err error) error {
	if strings.Contains(err.Error(), "unknown subcommand '"+string(Who)) {
		return errUnsigned
	}
	return err
}

// unsigned returns the dialling peer if payload is a valid authentication message of version 0.1, and otherwise nil.
func (l *Link) unsigned(payload []byte) *peer {
	f := binread.Reader{Rest: payload}
	ids := f.Take(3 * 8)
	mac := f.Take(macBytes)
	if f.Failed || l.t.id.Number == 0 || !hmac.Equal(mac,
		l.t.keys.mac("dialler", l.nonces, slices.Concat(ids, f.Rest))) {
		return nil
	}
	return l.t.peers.byNumber[binary.LittleEndian.Uint64(ids)]
}
