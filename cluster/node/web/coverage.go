package web

import (
	"slices"
	"strconv"
	"strings"
)

const databasesMax = 16

// databaseName returns the name of a database in INFO, in the metrics and in the console.
func databaseName(db int) string { return "db" + strconv.Itoa(db) }

// coverage is the section Coverage of INFO, which says what the replies of a page's session lack (resp/coverage.go).
// Each field is a list of decimal numbers.
type coverage struct {
	unansweredNodes    []string // the nodes that have not replied in time to a command of the session
	uncountedShards    []string // the shards whose keys the section Keyspace may lack
	uncountedDatabases []string // the databases on these shards; empty if the cluster has only one shard
}

func readCoverage(info map[string]string) coverage {
	return coverage{
		unansweredNodes:    strings.Fields(info["unanswered_nodes"]),
		uncountedShards:    strings.Fields(info["uncounted_shards"]),
		uncountedDatabases: strings.Fields(info["uncounted_databases"]),
	}
}

func (c coverage) lacksKeysOf(db int) bool {
	return slices.Contains(c.uncountedDatabases, strconv.Itoa(db))
}
