package backup

import (
	"context"
	"io"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/cli/access"
)

// Load builds the first state of a new cluster in memory, for foxtail control restore, and prints the plan to out.
// The parameters are those of foxtail restore. The caller sets State and Commit from the returned engine.
func Load(
	ctx context.Context, source Location, when, clusterID string, shard int, allowsPartial bool, out io.Writer,
) (*engine.Engine, *cluster.InitialState, error) {
	at, err := parseMoment(when, time.Now())
	if err != nil {
		return nil, nil, access.UsageError(err.Error())
	}
	want := selection{at: at, shard: shard, cluster: clusterID, allowsPartial: allowsPartial}
	p, err := want.planOf(ctx, source, out)
	if err != nil {
		return nil, nil, err
	}
	p.out = out
	data := newState()
	replay := cluster.NewReplay(data, wal.End{})
	summary, err := p.buildCluster(ctx, data, replay, "the waiting node")
	if err != nil {
		return nil, nil, err
	}
	p.note(restoredUsers)
	p.print("read %s", summary)
	end, unixMs := replay.End()
	return data.engine, &cluster.InitialState{Index: end.Index, UnixMs: unixMs}, nil
}
