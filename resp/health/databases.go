package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/launch"
)

// This file has the findings on the limits of databases.

// database is the part of a database that one node stores. A limit applies in each shard, so the findings never add up
// the parts.
type database struct {
	number int
	nodestatus.DatabaseUsage
}

// databases returns the databases that a node has reported, ordered by number.
func (n *Node) databases() (list []database) {
	for _, number := range slices.Sorted(maps.Keys(n.Databases)) {
		list = append(list, database{number, n.Databases[number]})
	}
	return list
}

// databasesOf returns the reports of all the nodes, so a database usually occurs several times.
func databasesOf(nodes []Node) (list []database) {
	for i := range nodes {
		list = append(list, nodes[i].databases()...)
	}
	return list
}

// largestDatabase returns the database with the most bytes, or an empty database 0 if no node has reported any.
func (v *view) largestDatabase() database {
	return slices.MaxFunc(append([]database{{}}, databasesOf(v.nodes)...), func(a, b database) int {
		return cmp.Compare(a.Bytes, b.Bytes)
	})
}

// hasSeveralApplications reports whether any shard has a database with a rule, or data beside the largest database.
func (v *view) hasSeveralApplications() bool {
	largest := v.largestDatabase().number
	return slices.ContainsFunc(databasesOf(v.cluster), func(db database) bool {
		return db.HasRule || db.Bytes > 0 && db.number != largest
	})
}

// fullestDatabases returns each database that has a limit, as reported by the node at which the database is fullest.
func (v *view) fullestDatabases() []database {
	list := slices.DeleteFunc(databasesOf(v.nodes), func(db database) bool { return db.Maxmemory == 0 })
	slices.SortStableFunc(list, func(a, b database) int {
		return cmp.Or(cmp.Compare(a.number, b.number), cmp.Compare(b.Unevictable, a.Unevictable))
	})
	return slices.CompactFunc(list, func(a, b database) bool { return a.number == b.number })
}

// databaseFull finds the databases whose unevictable keys exceed their own limit.
func databaseFull(v *view) (found []finding) {
	for _, db := range v.fullestDatabases() {
		if db.IsFull {
			found = append(found, v.withLimitAdvice(db, finding{
				Kind: "database-full", Headline: fmt.Sprintf("Database %d is full", db.number),
			}))
		}
	}
	return found
}

// databaseNearlyFull finds the databases whose unevictable keys are near their own limit. A cache at its limit is no
// finding, because its keys can be evicted.
func databaseNearlyFull(v *view) (found []finding) {
	for _, db := range v.fullestDatabases() {
		if !db.IsFull && isNearLimit(db.Unevictable, db.Maxmemory) {
			percent := db.Unevictable * 100 / db.Maxmemory
			headline := fmt.Sprintf("Database %d is at %d %% of its limit", db.number, percent)
			found = append(found, v.withLimitAdvice(db, finding{Kind: "database-nearly-full", Headline: headline}))
		}
	}
	return found
}

// withLimitAdvice completes a finding on a database that is at or near its limit. The steps keep the database's policy.
func (v *view) withLimitAdvice(db database, f finding) finding {
	raisedMB := (min(max(db.Bytes, db.Maxmemory), sizeMax)*3/2 + megabyte - 1) / megabyte
	f.Detail = fmt.Sprintf("The keys that the policy %s cannot evict take %s, and %s is %s.", db.Policy,
		Bytes(db.Unevictable), engine.DBLimitName(db.number), Bytes(db.Maxmemory))
	f.Steps = []Step{
		step(FixConfig, "If maxmemory leaves enough room, raise the limit of the database",
			v.setRule(db.number, fmt.Sprintf("%dmb", raisedMB), db.Policy)),
		v.findLargestKeys(db.number),
	}
	return f
}

// lacksDBRules reports whether the feature level of a node keeps the rules of databases out of force.
func lacksDBRules(n *Node) bool { return n.RaftLevel > 0 && n.RaftLevel < engine.DBLimitsLevel }

// waitingRule returns the finding for a rule that the files of the nodes have added during an upgrade. The finding has
// no step, because CONFIG SET refuses the rule at this level.
func waitingRule(d config.Difference, nodes []*Node) finding {
	return finding{
		Kind: "directive-differs", Nodes: ids(nodes),
		Headline: "The " + d.Name + " of " + names(nodes) + " is not in force yet",
		Detail: fmt.Sprintf("The rule needs feature level %d. Until then, the database has no limit of its own, and "+
			"maxmemory-policy applies to its keys.", engine.DBLimitsLevel),
	}
}

// setRule returns the command that gives a database a limit and a policy.
func (v *view) setRule(db int, size, policy string) string {
	return cli(v.host, "CONFIG SET "+engine.DBLimitName(db)+" "+launch.Quote(size+" "+policy))
}
