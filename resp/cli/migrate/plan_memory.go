package migrate

import (
	"context"
	"errors"

	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
	"github.com/laurocaetano/foxtail/resp/health"
)

const (
	// memoryPercentMax is the share of maxmemory that the cluster may use with the copy.
	memoryPercentMax = 90
	// Redis' used_memory_dataset omits the overhead of keys and TTLs. The cluster needs up to this much for each.
	bytesPerKey, bytesPerTTL = 48, 32
)

// copySize is an estimate of the memory that the copy takes in the cluster, in bytes.
type copySize struct {
	data     int
	overhead int         // an upper bound, which therefore needs no margin
	byDB     map[int]int // by database of the source
}

// checkMemory refuses a copy that would nearly fill the cluster, or that does not suit the rule of its destination. The
// source's statistics overestimate most copies, so the keys are measured before a copy is refused.
func (p *plan) checkMemory(ctx context.Context) error {
	if p.layout == nil { // An earlier step has refused the databases.
		return nil
	}
	shard, err := p.target.infoOfShard(ctx, p.layout.placements[0].staging, "memory", "databases")
	if err != nil {
		return err
	}

	size := p.sizeByStatistics()
	if errors.Join(p.checkShardFits(shard, size), p.checkRulesFit(size)) == nil {
		return nil
	}
	if p.canMeasure() {
		if size, err = p.measure(ctx, size.data+size.overhead); err != nil {
			return err
		}
	} else {
		size.byDB = nil // The run compares the staged keys with the rules, so no guess needs to refuse them.
	}
	return errors.Join(p.checkShardFits(shard, size), p.checkRulesFit(size))
}

// sizeByStatistics assumes that values take as much memory as in Redis. Redis has no figures for a single database, so
// each database might have all the data.
func (p *plan) sizeByStatistics() copySize {
	size := copySize{byDB: map[int]int{}}
	for _, primary := range p.source.primaries {
		size.data += transfer.Number(primary.Info.Field("used_memory_dataset"))
	}
	for db, counts := range p.sizes {
		overhead := counts.Keys*bytesPerKey + counts.Expires*bytesPerTTL
		size.overhead += overhead
		size.byDB[db] = size.data + overhead
	}
	return size
}

// canMeasure reports whether the sizes of the keys are available, and cover all the data. They omit search indexes.
func (p *plan) canMeasure() bool {
	for _, primary := range p.source.primaries {
		if !primary.TellsSizes() {
			return false
		}
	}
	return len(p.definitions.indexes) == 0
}

// measure estimates the size of the copy from a sample of each database. roughBytes sets the density of the samples.
func (p *plan) measure(ctx context.Context, roughBytes int) (copySize, error) {
	size := copySize{byDB: map[int]int{}}
	for _, primary := range p.source.primaries {
		if err := primary.reconnect(ctx); err != nil {
			return size, err
		}
		for db := range p.sizes {
			bytes, err := primary.EstimateFootprint(db, roughBytes)
			if err != nil {
				return size, err
			}
			size.data += bytes
			size.byDB[db] += bytes
		}
	}
	return size, nil
}

// checkShardFits returns an error if the copy would nearly fill a shard, whose INFO has the sections memory and
// databases.
func (p *plan) checkShardFits(shard transfer.Info, size copySize) error {
	used, limit := transfer.Number(shard.Field("used_memory")), transfer.Number(shard.Field("maxmemory"))
	used -= p.rules.bytesThatGiveWay(shard)

	share := p.shareToAdd()
	data, overhead := int(float64(size.data)*share), int(float64(size.overhead)*share)
	if limit == 0 || used+data <= limit/100*memoryPercentMax && used+data+overhead <= limit {
		return nil
	}
	return finalErrorf("the cluster needs %s already, and about %s more would fill over %d %% of its maxmemory of %s: "+
		"raise maxmemory", health.Bytes(used), health.Bytes(data+overhead), memoryPercentMax, health.Bytes(limit))
}

// bytesThatGiveWay returns the size of the databases that their own rules declare caches. A full shard evicts from its
// largest evictable group, so the result is 0 if any other keys could be evicted in place of those caches.
func (c clusterRules) bytesThatGiveWay(shard transfer.Info) (sum int) {
	if c.shared.scope() != evictsNothing {
		return 0
	}
	for db, r := range c.byDB {
		switch bytes := usageOf(shard, db).bytes; {
		case r.scope() == evictsAllKeys:
			sum += bytes
		case r.scope() == evictsExpiringKeys && bytes > 0:
			return 0
		}
	}
	return sum
}

// shareToAdd returns the share of the copy that needs more memory. The abandoned copy of an earlier run is flushed
// first, and is probably a part of the same data.
func (p *plan) shareToAdd() float64 {
	abandonedKeys := 0
	for _, old := range p.layout.abandoned {
		abandonedKeys += old.keys
	}
	return 1 - min(float64(abandonedKeys)/float64(max(p.keys(), 1)), 1)
}

func (p *plan) checkRulesFit(size copySize) (err error) {
	for _, at := range p.layout.placements {
		err = errors.Join(err, p.limits.checkDestination(p.rules, at.destination, size.byDB[at.source]))
	}
	return err
}
