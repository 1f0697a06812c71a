package nodestatus

import (
	"crypto/tls"
	"errors"
	"net"
	"slices"
)

// Trouble says why two nodes cannot communicate.
type Trouble struct {
	Cause PeerCause
	Text  string
}

// PeerCause is the cause of a Trouble.
type PeerCause string

// These are the causes for which a peer connection fails.
const (
	PortClosed     PeerCause = "port-closed"
	OtherCluster   PeerCause = "other-cluster" // the node is no longer a member, for example because it was recovered
	Emptied        PeerCause = "emptied"       // the member has restarted without its data, and asks to join again
	BadCertificate PeerCause = "certificate"
	NoTLS          PeerCause = "no-tls"
	SecondProcess  PeerCause = "second-process" // two processes run as the same member
	HangsUp        PeerCause = "hangs-up"
	Unproven       PeerCause = "unproven" // the peer has not heard yet that this node is a member
	Unresolved     PeerCause = "unresolved"
	NoRoute        PeerCause = "no-route"
	TimedOut       PeerCause = "timed-out"
	OneWay         PeerCause = "one-way" // the peer has no connection to this node
	NoReply        PeerCause = "no-reply"
	OtherPeerCause PeerCause = "other"
)

// IsCertificateAlert reports whether the other side of a TLS connection has refused this side's certificate.
func IsCertificateAlert(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	// Package tls does not export the type of a received alert, but formats it like an AlertError of the same number.
	isReceived := func(alert tls.AlertError) bool { return op.Err.Error() == alert.Error() }
	return ok && op.Op == "remote error" && slices.ContainsFunc(certificateAlerts, isReceived)
}

// certificateAlerts are the alerts of RFC 8446 that concern a certificate.
var certificateAlerts = []tls.AlertError{42, 43, 44, 45, 46, 48, 113, 116}

// JoinTrouble says why a node cannot join its cluster.
type JoinTrouble struct {
	Text  string    `wire:"join_trouble"`
	Cause JoinCause `wire:"join_cause"`
	// Addresses are the client addresses of the nodes to which the cause applies. With NodesAbsent, these are the nodes
	// whose ports are closed, and Unreached has the nodes that could not be dialed for another reason.
	Addresses []string `wire:"join_addresses"`
	Unreached []string `wire:"join_unreached"`
}

// JoinCause is the cause of a JoinTrouble.
type JoinCause string

// These are the causes for which a node cannot join.
const (
	JoinConflict    JoinCause = "conflict" // the node has a cluster of its own, and join leads to another one
	WrongPassword   JoinCause = "wrong-password"
	LoginRefused    JoinCause = "login-refused"
	JoinCertificate JoinCause = "certificate"
	NoQuorum        JoinCause = "no-quorum"
	NodesAbsent     JoinCause = "nodes-absent"
	AwaitsFirstNode JoinCause = "awaits-first-node" // the first node in join has not bootstrapped a cluster
	OtherJoinCause  JoinCause = "other"
)

// JoinError is an error of an attempt to join, with its cause.
type JoinError struct {
	Cause JoinCause
	Err   error
}

func (e JoinError) Error() string { return e.Err.Error() }
func (e JoinError) Unwrap() error { return e.Err }

// CopyCause is the reason why a database move or a REPLICAOF makes no progress.
type CopyCause string

// These are the causes for which a copy is stuck.
const (
	LacksMemory    CopyCause = "memory"
	LacksDisk      CopyCause = "disk"
	OtherCopyCause CopyCause = "other"
)
