package backup

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/cli/progress"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/health"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// stopEviction keeps the new cluster from evicting merged keys to meet the memory limits of one shard, and tells the
// user about the changed policies.
func (p *plan) stopEviction(ctx context.Context) {
	defer progress.Step(ctx, "measuring the data", 0)()
	stopped := p.into.StopEviction()
	if len(stopped.Former) == 0 {
		return
	}

	settings, _ := p.into.Engine.Settings()
	var changes, pairs []string
	for _, name := range slices.Sorted(maps.Keys(stopped.Former)) {
		former := launch.Quote(stopped.Former[name])
		changes = append(changes, name+" "+launch.Quote(settings[name])+" instead of "+former)
		pairs = append(pairs, name+" "+former)
	}

	reason := "database 0 of all shards exceeds " + engine.DBLimitName(0) + ", which has applied in each shard"
	if stopped.MayExceedShard {
		reason = describeShardExcess(settings[config.Maxmemory.Name()])
	}
	p.row("eviction", "the new cluster starts with %s, because\n%s.\n"+
		"Above the limit, writes get -OOM. First raise the limit or move data to new shards, and only then\n"+
		"send CONFIG SET %s, which would otherwise evict restored keys",
		strings.Join(changes, "\nand with "), reason, strings.Join(pairs, " "))
}

// describeShardExcess says why the data of all shards may not fit into one shard with the given maxmemory.
func describeShardExcess(maxmemory string) string {
	limit, err := strconv.ParseInt(maxmemory, 10, 64)
	if err != nil || limit == 0 {
		return "maxmemory is not set, and the data of all shards may exceed the memory limit of one container"
	}
	return fmt.Sprintf("the data of all shards, with indexes, exceeds the maxmemory of one shard (%s)",
		health.Bytes(limit))
}
