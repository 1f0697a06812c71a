package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// cacheBytes returns the size of the node's databases whose policy can evict every key.
func (n *Node) cacheBytes() (bytes int64) {
	for _, db := range UsageWithoutUsers([]Node{*n}).Databases {
		if strings.HasPrefix(db.Policy, "allkeys-") {
			bytes += db.Bytes
		}
	}
	return bytes
}

// databaseFull finds the databases that refuse writes because of their own limit.
func databaseFull(v *view) (found []finding) {
	for _, db := range UsageWithoutUsers(v.nodes).Databases {
		if db.Full {
			raised := (max(db.Bytes, db.MaxmemoryBytes)*3/2 + megabyte - 1) / megabyte
			found = append(found, finding{
				Kind: "database-full", Headline: fmt.Sprintf("Database %d is full", db.DB),
				Detail: "The keys that its policy cannot evict have reached its own limit.",
				Steps: []Step{step(FixConfig, "Delete keys, or raise the limit",
					cli(v.host, fmt.Sprintf("CONFIG SET db%d-maxmemory '%dmb %s'", db.DB, raised, db.Policy)))},
			})
		}
	}
	return found
}

// enableEviction returns the step that lets a full shard evict. If several databases have keys, the step concerns only
// the largest, because maxmemory-policy would also evict the keys of other applications.
func (v *view) enableEviction() Step {
	dbs := slices.DeleteFunc(UsageWithoutUsers(v.nodes).Databases, func(db DatabaseUsage) bool { return db.Keys == 0 })
	if len(dbs) < 2 {
		return step(FixConfig, "If the data is a cache, enable eviction",
			cli(v.host, "CONFIG SET maxmemory-policy allkeys-lru"))
	}
	db := slices.MaxFunc(dbs, func(a, b DatabaseUsage) int { return cmp.Compare(a.Bytes, b.Bytes) })
	return step(FixConfig, fmt.Sprintf("If database %d is a cache, enable eviction there", db.DB),
		cli(v.host, fmt.Sprintf("CONFIG SET db%d-maxmemory '%d allkeys-lru'", db.DB, db.MaxmemoryBytes)))
}
