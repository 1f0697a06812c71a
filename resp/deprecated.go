package resp

import (
	"context"
	"crypto/tls"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// These aliases keep programs working that use the Go client by its version 0.1 names. The client is now in package
// client.
type (
	Client         = client.Client
	ClientOptions  = client.Options
	ReplyError     = client.ReplyError
	UncertainError = client.UncertainError
)

// These aliases keep the type names of earlier releases working.
type (
	Face      = ListenerMode
	FaceKind  = ListenerMode
	FarSocket = ForwardSocket
	Foresight = Prefetcher
	Places    = Placement
)

// Far is the former name of Forwarded, kept for compatibility.
const Far = Forwarded

// ErrClientClosed is the former name of client.ErrClosed, kept for compatibility.
var ErrClientClosed = client.ErrClosed

// Dial connects to a cluster by calling client.Dial. It is kept for compatibility with version 0.1.
func Dial(ctx context.Context, addrs []string, opt ClientOptions) (*Client, error) {
	return client.Dial(ctx, addrs, opt)
}

// KeySlot returns the hash slot of key. It is the version 0.1 name of engine.SlotOf.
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
