package backup

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/backup/internal/s3"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

// impatientNode is a node that closes its snapshot after two seconds without a read.
type impatientNode struct {
	*testNode
	readAt time.Time
}

func (d *impatientNode) ReadSnapshot(ctx context.Context, last wal.End, offset int64) (string, error) {
	if time.Since(d.readAt) > 2*time.Second {
		return "", errors.New("the snapshot is closed")
	}
	d.readAt = time.Now()
	return d.testNode.ReadSnapshot(ctx, last, offset)
}

// pausingStore is a store that pauses before it writes a file.
type pausingStore struct {
	Store
	pause time.Duration
}

func (s pausingStore) Write(ctx context.Context, name string, from io.Reader, size int64) error {
	time.Sleep(s.pause)
	return s.Store.Write(ctx, name, from, size)
}

func TestBackupOutlastsTheRetriesOfItsStore(t *testing.T) {
	for pause, succeeds := range map[time.Duration]bool{2*s3.Silence + s3.Patience: true, 2 * keepOpenMax: false} {
		synctest.Test(t, func(t *testing.T) {
			d := newTestNode(t, 1, func(cfg *cluster.Config) { cfg.TailEntries = 1 })
			d.write("SET", "a", strings.Repeat("v", 5000))
			d.compact()
			d.write("SET", "b", "1")
			c := &copier{node: &impatientNode{d, time.Now()}, to: pausingStore{dirStore{t.TempDir()}, pause}}

			if _, err := c.run(t.Context()); (err == nil) != succeeds {
				t.Errorf("with pauses of %v, the result is %v", pause, err)
			}
		})
	}
}
