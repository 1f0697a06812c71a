package resp

import (
	"context"
	"crypto/tls"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// The Go client is package client. These are the names that it had here in version 0.1, for programs that use them.
type (
	Client         = client.Client
	ClientOptions  = client.Options
	ReplyError     = client.ReplyError
	UncertainError = client.UncertainError
)

// Released versions have these names for types of this package.
type (
	Face      = ListenerMode
	FaceKind  = ListenerMode
	FarSocket = ForwardSocket
	Foresight = Prefetcher
	Places    = Placement
)

// Far is the name that released versions have for Forwarded.
const Far = Forwarded

// ErrClientClosed is client.ErrClosed.
var ErrClientClosed = client.ErrClosed

// Dial is client.Dial.
func Dial(ctx context.Context, addrs []string, opt ClientOptions) (*Client, error) {
	return client.Dial(ctx, addrs, opt)
}

// KeySlot is engine.SlotOf, under the name that it had in version 0.1.
func KeySlot(key []byte) int { return engine.SlotOf(key) }

// Deprecated: Use [QuarantinedLog].
type Aside = QuarantinedLog

// Deprecated: Use [Cluster] and [Sentinel].
const ClusterFace, SentinelFace = Cluster, Sentinel

// Deprecated: Use [ListenerMode.String].
func (m ListenerMode) Mode() string { return m.String() }

// Deprecated: Use [Batch.Buffer].
func (b *Batch) Whole() []byte { return b.Buffer() }

// Deprecated: Use [AskNode] with the question JOIN.
func AskToJoin(addr, password, request string, secure *tls.Config) (ticket string, err error) {
	reply, err := AskNode(context.Background(), addr, password, secure, "JOIN", request)
	return string(reply), err
}
