package replicaof

import (
	"context"
	"errors"
	"io"
	"os"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/resp/psync"
)

// Sources provides the connections and goroutines that REPLICAOF needs, so that the simulator can replace them.
type Sources interface {
	// At returns the source at an address. It is called on the loop.
	At(addr string) Source
	// Go runs f in the background. f may block only in methods of Sources, Source and SourceConn.
	Go(f func())
	// Wait must be used in place of c.Wait by functions that were started with Go.
	Wait(c *sync.Cond)
	// Post schedules f on the event loop. It may be called from the loop, and from functions started with Go.
	Post(f func())
}

// Source is a primary from which a shard can replicate: a Redis server, or another shard.
type Source interface {
	// Dial connects, and asks to resume the replication stream id at offset. See psync.Dial.
	Dial(ctx context.Context, id string, offset int64) (SourceConn, error)
	// End returns the source's current replication offset. It takes at most three seconds.
	End(ctx context.Context) (offset int64, err error)
}

// SourceConn is a replication connection to a primary. It has the methods of psync.Link that the node needs.
type SourceConn interface {
	// Stream returns the replication ID, and the offset of the command that Next will return. The result full is true
	// if the connection starts with a full synchronization.
	Stream() (id string, offset int64, full bool)
	ReceiveCopy(to io.Writer) error
	Spool(file *os.File, max int64)
	Next() ([][]byte, error)
	HasMore() bool
	Acknowledge(offset int64) error
	SetPatience(d time.Duration)
	HeardAt() int64
	Received() int64
	Close()
}

// Redis implements Source for a Redis server on the real network.
type Redis struct {
	psync.Options
	streamID string // the replication ID for which End asks; empty accepts any ID
}

// Dial implements Source by connecting to the source server and requesting replication from the given replication ID
// and offset.
func (s Redis) Dial(ctx context.Context, id string, offset int64) (SourceConn, error) {
	l, err := psync.Dial(ctx, s.Options, id, offset)
	if err != nil {
		return nil, err
	}
	return redisConn{l}, nil
}

// These errors of Redis.End mean that the primary has replied without a usable offset.
var (
	errNoOffset    = errors.New("the primary does not report its offset, for which masteruser needs +info")
	errOtherStream = errors.New("the primary has a new replication ID")
)

// End implements Source by asking the source server for its current replication offset. The error
// psync.ErrDetached comes with a valid offset.
func (s Redis) End(ctx context.Context) (offset int64, err error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()

	id, offset, err := psync.CheckedPosition(ctx, s.Options)
	switch isComparable := id != "" && s.streamID != ""; {
	case err != nil && !errors.Is(err, psync.ErrDetached):
		return 0, err
	case offset < 0:
		return 0, errNoOffset
	case isComparable && id != s.streamID:
		return 0, errOtherStream
	}
	return offset, err
}

// redisConn adapts a psync.Link to the SourceConn interface.
type redisConn struct{ *psync.Link }

// Stream implements SourceConn by returning the replication ID, the offset, and whether the stream begins with a full
// synchronization.
func (c redisConn) Stream() (id string, offset int64, full bool) { return c.ID, c.Offset, c.Full }

// Close implements SourceConn. It closes in the background, because closing a TLS connection can block while the send
// buffer is full.
func (c redisConn) Close() { go c.Link.Close() }
