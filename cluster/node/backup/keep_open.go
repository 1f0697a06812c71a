package backup

import (
	"context"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

const (
	// keepOpenPause is the interval between keep-alive reads. A node closes a snapshot that nobody has read for 20
	// election timeouts, so the interval must suit short timeouts too.
	keepOpenPause = 500 * time.Millisecond
	// keepOpenMax is the longest pause of a store for which a snapshot stays open. The time exceeds all retries of a
	// request to S3, and prevents a hanging file system from occupying the node's disk or memory permanently.
	keepOpenMax = 5 * time.Minute
)

// keptSnapshot reads a node's open snapshot, and keeps the snapshot open while the reader waits for its store. Until
// stop has returned, the reader must call the node only through ReadSnapshot and CPU, because a remote node has one
// connection.
type keptSnapshot struct {
	Node
	snapshot file
	stopped  chan struct{}
	worker   sync.WaitGroup

	mu     sync.Mutex // held during each call of the node
	readAt time.Time
	isRead bool  // the reader has the last byte
	err    error // why a keep-alive read has failed
}

// keepOpen starts to send keep-alive reads for a snapshot. The caller must call stop.
func keepOpen(ctx context.Context, node Node, snapshot file) *keptSnapshot {
	k := &keptSnapshot{Node: node, snapshot: snapshot, stopped: make(chan struct{}), readAt: time.Now()}
	k.worker.Go(func() {
		for {
			select {
			case <-k.stopped:
				return
			case <-time.After(keepOpenPause):
				k.touch(ctx)
			}
		}
	})
	return k
}

// touch sends a keep-alive read if the reader still needs the snapshot.
func (k *keptSnapshot) touch(ctx context.Context) {
	k.mu.Lock()
	defer k.mu.Unlock()

	if k.err == nil && !k.isRead && time.Since(k.readAt) < keepOpenMax {
		_, k.err = k.Node.ReadSnapshot(ctx, k.snapshot.last, k.snapshot.Size)
	}
}

// stop ends the keep-alive reads.
func (k *keptSnapshot) stop() {
	close(k.stopped)
	k.worker.Wait()
}

// ReadSnapshot implements Node. It also reports the failure of an earlier keep-alive read.
func (k *keptSnapshot) ReadSnapshot(ctx context.Context, last wal.End, offset int64) (string, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.err != nil {
		return "", k.err
	}

	piece, err := k.Node.ReadSnapshot(ctx, last, offset)
	k.readAt = time.Now()
	k.isRead = offset+int64(len(piece)) >= k.snapshot.Size
	return piece, err
}

// CPU implements Node.
func (k *keptSnapshot) CPU(ctx context.Context) (time.Duration, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.Node.CPU(ctx)
}
