package backup

import (
	"context"
	"io"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/internal/control"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/access"
)

// Load builds the first state of a new cluster in memory, for foxtail control restore, and prints the plan to out.
// The caller sets State and Commit of the result, from the returned engine.
func Load(ctx context.Context, r control.Request, out io.Writer) (*engine.Engine, *cluster.InitialState, error) {
	at, err := parseMoment(r.At, time.Now())
	if err != nil {
		return nil, nil, access.UsageError(err.Error())
	}
	p, err := selection{at: at, shard: r.Shard, cluster: r.Cluster, allowsPartial: r.AllowPartial}.planOf(ctx, r.Source)
	if err != nil {
		return nil, nil, err
	}
	p.out, p.isDryRun = out, r.DryRun
	data := newState()
	replay := cluster.NewReplay(data, wal.End{})
	said, err := p.buildCluster(ctx, data, replay, "the waiting node")
	if err != nil {
		return nil, nil, err
	}
	if p.print("read %s", said); p.isDryRun {
		p.print(dryRunEnd)
	}
	end, unixMs := replay.End()
	return data.engine, &cluster.InitialState{Index: end.Index, UnixMs: unixMs}, nil
}
