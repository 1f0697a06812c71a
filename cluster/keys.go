package cluster

import (
	"bytes"
	"crypto/ed25519"
	"encoding/binary"
	"math/rand/v2"
)

// A removed node still knows the cluster's secret, and so does everyone who has read a ticket.
// So each node also has a key of its own, with which it signs its handshakes. Group 0 has the
// public keys.
//
// A node that was away for long meets members that its copy of group 0 does not have yet. They
// show their admission, which the member that admitted them has signed. That one may be as
// new, and was admitted by another, and so on, up to a member that the node knows.
//
// A node that does not know yet that a member was removed still believes it. The others tell it
// as soon as it has a link to one of them.

// admission says which key a member has.
type admission struct {
	Number    uint64 `json:"number"`
	Key       []byte `json:"key"`
	By        uint64 `json:"by,omitempty"`        // the member that admitted it; 0: it began the cluster, or is older than keys
	Signature []byte `json:"signature,omitempty"` // of By
}

// admissionsMax is how many admissions a node shows: its own, that of the member that admitted
// it, and so on.
const admissionsMax = 16

// noKey is in group 0 for a member that was admitted by an operator, and has not shown its key.
// Members without any are older than keys.
var noKey = []byte("none")

func isKey(b []byte) bool { return len(b) == ed25519.PublicKeySize }

func newPrivateKey(r *rand.Rand) ed25519.PrivateKey {
	var seed []byte
	for len(seed) < ed25519.SeedSize {
		seed = binary.LittleEndian.AppendUint64(seed, r.Uint64())
	}
	return ed25519.NewKeyFromSeed(seed)
}

func (id *identity) publicKey() []byte { return id.PrivateKey.Public().(ed25519.PublicKey) }

// makeKey gives the node a key if it has none: it is new, or its directory is older than keys.
func (n *Node) makeKey() bool {
	if n.PrivateKey != nil {
		return false
	}
	n.PrivateKey = newPrivateKey(n.cfg.Rand)
	n.Admissions = []admission{{Number: n.Number, Key: n.publicKey()}}
	return true
}

// admissionOf signs the key of a new member.
func (n *Node) admissionOf(number uint64, key []byte) []admission {
	a := admission{Number: number, Key: key, By: n.Number}
	a.Signature = ed25519.Sign(n.PrivateKey, n.signedBytes(a))
	return append([]admission{a}, n.Admissions[:min(len(n.Admissions), admissionsMax-1)]...)
}

func (n *Node) signedBytes(a admission) []byte {
	return n.mac("admission", a.Key, binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, a.Number), a.By))
}

// hasSigned reports whether the signature is that of a member, which shows its admissions.
func (n *Node) hasSigned(number uint64, shown []admission, mac, signature []byte) bool {
	key := n.keyOf(number, shown)
	if key == nil || !ed25519.Verify(key, mac, signature) {
		return false
	}
	n.Keys[number] = key
	return true
}

// keyOf returns the key of a member, or nil if this node neither knows nor believes it.
func (n *Node) keyOf(number uint64, shown []admission) []byte {
	known := n.Keys[number]
	switch {
	case isKey(known):
		return known
	case len(shown) == 0 || shown[0].Number != number || !isKey(shown[0].Key):
		return nil
	}
	a := shown[0]
	if _, isMember := n.Peers[number]; isMember && known == nil {
		return a.Key // it is older than keys, and believed once
	}
	by := n.keyOf(a.By, shown[1:])
	if by == nil || n.meta.isRemoved(a.By) || !ed25519.Verify(by, n.signedBytes(a), a.Signature) {
		return nil
	}
	return a.Key
}

// setKeys takes the members' keys from group 0, and reports whether any has changed.
func (n *Node) setKeys() (changed bool) {
	if n.Keys == nil {
		n.Keys = map[uint64][]byte{}
	}
	for _, r := range n.meta.Nodes {
		if r.Key != nil && !bytes.Equal(r.Key, n.Keys[r.Number]) {
			n.Keys[r.Number] = r.Key
			changed = true
		}
	}
	for number := range n.Keys {
		if n.meta.isRemoved(number) && !n.named(number) {
			delete(n.Keys, number)
			changed = true
		}
	}
	return changed
}
