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

// These errors of Redis.position mean that the primary has replied without a usable offset.
var (
	errNoOffset    = errors.New("the primary does not report its offset, for which masteruser needs +info")
	errOtherStream = errors.New("the primary has a new replication ID")
)

// errDetached means that the source's offset does not show the last write, because its own primary may have later ones.
var errDetached = errors.New("the source is a replica without a connection to its primary")

// positionTimeMax limits a question for the source's position.
const positionTimeMax = 3 * time.Second

// End implements Source by asking the source server for its current replication offset.
func (s Redis) End(ctx context.Context) (offset int64, err error) {
	p, err := s.position(ctx, "")
	return p.Offset, err
}

// position asks the source server for its position in the stream streamID. An empty streamID accepts any stream.
func (s Redis) position(ctx context.Context, streamID string) (psync.Position, error) {
	ctx, cancel := context.WithTimeout(ctx, positionTimeMax)
	defer cancel()

	p, err := psync.AskPosition(ctx, s.Options)
	switch isComparable := p.ID != "" && streamID != ""; {
	case err != nil:
		return p, err
	case p.Offset < 0:
		return p, errNoOffset
	case isComparable && p.ID != streamID:
		return p, errOtherStream
	}
	return p, nil
}

// redisConn adapts a psync.Link to the SourceConn interface.
type redisConn struct{ *psync.Link }

// Stream implements SourceConn by returning the replication ID, the offset, and whether the stream begins with a full
// synchronization.
func (c redisConn) Stream() (id string, offset int64, full bool) { return c.ID, c.Offset, c.Full }

// Close implements SourceConn. It closes in the background, because closing a TLS connection can block while the send
// buffer is full.
func (c redisConn) Close() { go c.Link.Close() }
