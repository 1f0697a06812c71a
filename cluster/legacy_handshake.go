package cluster

import (
	"crypto/hmac"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Version 0.1 has a handshake without signatures, and can't work with later ones. It hangs up on them without a word,
// as a node of another cluster does. But the operator must update the one, and may be told to remove a directory for
// the other. So after two refusals, the next link is a probe with the old handshake. It names node 0 at both ends, so
// that nobody takes the link. Only a member with version 0.1 replies, and proves with that that it knows the secret.
//
//	dialler   fAuth     from 8 | to 8 | incarnation 8 | mac 32 | address (JSON)
//	acceptor  fWelcome  verdict 1 | mac 32

// errUnsigned is for a member with version 0.1.
var errUnsigned = errors.New("it has an older version: update it. Its data stays")

// olderTime is for how long a peer counts as older after it has shown that. It does so again with each attempt to link.
const olderTime = 4 * redialMax

// noteOlder notes that a peer has shown the handshake of version 0.1, and returns why its link ends.
func (t *transport) noteOlder(p *peer) error {
	p.olderUntil = t.proc.now.Mono + olderTime
	return errUnsigned
}

// onRefused notes that the peer has hung up instead of replying to this node's proof.
func (l *Link) onRefused() {
	switch p := l.peer; {
	case l.isProbe:
		p.failure = fmt.Errorf("it belongs to another cluster. If foxtail recover or RAFT RECOVER was run on %s, "+
			"leave that node unchanged, and %s", p.addr.Client(), rejoinAdvice(l.t.cfg))
	case p.hasRefused:
		p.mustProbe, p.nextAt = true, 0
	default: // the connection may just have broken
		p.hasRefused = true
	}
}

// probe sends the proof of version 0.1.
func (l *Link) probe() {
	ids, address := make([]byte, 3*8), []byte("{}")
	l.put(fAuth, ids, l.t.keys.mac("dialler", l.nonces, slices.Concat(ids, address)), address)
}

// onProbed takes the reply to a probe, and returns why the link ends.
func (l *Link) onProbed(payload []byte) error {
	if len(payload) == 0 || !hmac.Equal(payload[1:], l.t.keys.mac("acceptor", l.nonces, payload[:1])) {
		return errStranger
	}
	return l.t.noteOlder(l.peer)
}

// whyUnanswered returns why a node has not said who it is. Version 0.1 does not know the question.
func whyUnanswered(err error) error {
	if strings.Contains(err.Error(), "unknown subcommand '"+string(Who)) {
		return errUnsigned
	}
	return err
}

// unsigned returns the peer that dials if its handshake is that of version 0.1; nil: it is not.
func (l *Link) unsigned(payload []byte) *peer {
	f := binread.Reader{Rest: payload}
	ids, mac := f.Take(3*8), f.Take(macBytes)
	if f.Failed || l.t.id.Number == 0 || !hmac.Equal(mac,
		l.t.keys.mac("dialler", l.nonces, slices.Concat(ids, f.Rest))) {
		return nil
	}
	return l.t.peers.byNumber[binary.LittleEndian.Uint64(ids)]
}
