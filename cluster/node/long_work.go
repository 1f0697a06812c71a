package node

import (
	"io"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/cli/progress"
)

// longWork implements resp.Options.LongWork by returning the progress of the work by which the node gets its data:
// loading, catching up, or copying from a Redis primary or another shard.
func (db *Node) longWork() []resp.Work {
	return append(db.catchUpWork(), db.replicator.Progress()...)
}

// catchUpWork returns the current step of a node that starts or catches up, or nil.
func (c *Core) catchUpWork() []resp.Work {
	var entries int64
	transfer := resp.Work{What: "receiving a snapshot", Unit: "bytes"}
	if c.node != nil {
		entries, transfer.Done, transfer.Total = c.node.Serving().Missing()
		entries += int64(len(c.machine.queuedWork))
	}

	load := resp.Work{Unit: "bytes"}
	load.What, load.Done, load.Total = c.machine.loading.Current()

	switch {
	case load.What != "" && transfer.Done == transfer.Total: // An in-memory node loads during the transfer.
		return []resp.Work{load}
	case transfer.Total > 0:
		return []resp.Work{transfer}
	case entries > 0 && c.isUnavailable: // Under load, a serving node always has some entries to apply.
		return []resp.Work{{What: "replaying the log", Unit: "entries", Left: entries}}
	}
	return nil
}

// metered returns a reader that reports to the meter how much of r has been read, if r is a snapshot file.
func metered(r io.Reader, meter *progress.Meter) io.Reader {
	if file, isFile := r.(*wal.SnapReader); isFile {
		return meteredSnapshot{file, meter.Step("loading a snapshot")}
	}
	return r
}

type meteredSnapshot struct {
	file   *wal.SnapReader
	report func(done, total int64)
}

func (s meteredSnapshot) Read(p []byte) (int, error) {
	s.report(s.file.Offset(), s.file.Info().FileBytes)
	return s.file.Read(p)
}
