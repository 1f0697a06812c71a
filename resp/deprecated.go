package resp

import (
	"context"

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
