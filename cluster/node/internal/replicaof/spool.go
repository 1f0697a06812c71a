package replicaof

import (
	"fmt"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/config"
)

// The spool is the temporary file that holds the replication stream while a full synchronization is being loaded. When
// the spool is full, the node stops reading, and the writes wait in the memory of the source.

const (
	// shardSpoolMax is the size of the spool for a database that moves between shards.
	shardSpoolMax = 1 << 30
	// spoolMin lets the stream, which always passes through the spool, advance on a disk without spare room.
	spoolMin = 256 << 10
	// diskCopies is how often a node stores its data: in two snapshots, and in a log of the same size.
	diskCopies = 3
)

// diskNeeds holds the directives that decide how much of the disk the log and the snapshots need.
type diskNeeds struct {
	isDurable   bool
	logBytesMin int64 // the log grows to this size even for little data
	quotaBytes  int64 // 0 means no quota
}

func diskNeedsOf(cfg *config.Config) diskNeeds {
	return diskNeeds{
		isDurable:   cfg.Bool(config.Appendonly),
		logBytesMin: cfg.Int(config.AutoAOFRewriteMinSize),
		quotaBytes:  cfg.Int(config.DirQuota),
	}
}

// spoolBytes returns a quarter of the space that stays free once the data is stored. The other three quarters hold the
// spooled writes in the log and the snapshots, even if each write adds a key.
func (d diskNeeds) spoolBytes(freeBytes, dataBytes int64) int64 {
	spare := freeBytes
	if d.quotaBytes > 0 {
		spare = min(spare, d.quotaBytes)
	}
	if d.isDurable {
		spare -= diskCopies*min(dataBytes, spare) + d.logBytesMin
	}
	return max(spare/(diskCopies+1), spoolMin)
}

// spoolLimit returns the size of the spool for the full synchronization from the given RDB file.
func (l *sourceLink) spoolLimit(rdb []byte) (int64, error) {
	if _, isRedis := l.source.(Redis); !isRedis {
		return shardSpoolMax, nil
	}

	freeBytes, err := wal.OS.FreeBytes(l.f.dir)
	if err != nil {
		return 0, fmt.Errorf("the free disk space in %s is unknown: %w", l.f.dir, err)
	}
	dataBytes := max(int64(len(rdb)), value.RDBUsedMemory(rdb)) // Redis compresses the file.
	limit := l.disk.spoolBytes(freeBytes, dataBytes)

	l.f.log.Info("buffering the writes of the Redis primary on disk while its data is loaded",
		"limit_bytes", limit, "free_bytes", freeBytes)
	return limit, nil
}
