package migrate

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
)

// rule is a memory limit with an eviction policy: the value of a directive such as db2-maxmemory. The zero value means
// that a database has no rule.
type rule struct {
	bytes  int // 0: only the cluster's maxmemory applies
	policy string
}

// noEviction is the rule of a source without maxmemory, which has never evicted, whatever its policy is.
var noEviction = rule{policy: "noeviction"}

func parseRule(text string) rule {
	bytes, policy, _ := strings.Cut(text, " ")
	return rule{bytes: transfer.Number(bytes), policy: policy}
}

func (r rule) String() string { return fmt.Sprint(r.bytes, " ", r.policy) }

func (r rule) isSet() bool { return r.policy != "" }

// evictionScope says which keys a policy can evict. Each scope includes the lower ones.
type evictionScope int

const (
	evictsNothing evictionScope = iota
	evictsExpiringKeys
	evictsAllKeys
)

func (r rule) scope() evictionScope {
	switch family, _, _ := strings.Cut(r.policy, "-"); family {
	case "allkeys":
		return evictsAllKeys
	case "volatile":
		return evictsExpiringKeys
	}
	return evictsNothing
}

// rule returns the limit and the policy of the whole source. They are read from INFO, because managed services hide
// CONFIG. Of the policies in a Redis Cluster, the one that evicts the least applies.
func (s *source) rule() rule {
	var rules []rule
	var sum int
	for _, p := range s.primaries {
		r := rule{bytes: transfer.Number(p.Info.Field("maxmemory")), policy: p.Info.Field("maxmemory_policy")}
		if r.bytes == 0 || !r.isSet() {
			return noEviction
		}
		rules = append(rules, r)
		sum += r.bytes
	}
	mildest := slices.MinFunc(rules, func(a, b rule) int { return int(a.scope() - b.scope()) })
	return rule{bytes: sum, policy: mildest.policy}
}

// clusterRules holds the cluster's directives on eviction.
type clusterRules struct {
	byDB   map[int]rule // only the databases with a rule
	shared rule         // maxmemory-policy, which applies to the other databases
}

func (t *target) readRules(ctx context.Context) (clusterRules, error) {
	replies, err := t.ask(ctx, []string{"CONFIG", "GET", "db*-maxmemory", policySetting})
	if err != nil {
		return clusterRules{}, err
	}

	rules := clusterRules{byDB: map[int]rule{}, shared: rule{policy: replies[0].Field(policySetting).Str}}
	for db := range t.databases {
		if r := parseRule(replies[0].Field(engine.DBLimitName(db)).Str); r.isSet() {
			rules.byDB[db] = r
		}
	}
	return rules, nil
}

// databaseUsage has the figures of a database in INFO databases. They are 0 for a database of another shard.
type databaseUsage struct{ bytes, limit, evicted int }

func usageOf(info transfer.Info, db int) databaseUsage {
	figures := transfer.Attributes(info.Field(fmt.Sprint("database_", db)), ",")
	return databaseUsage{
		bytes:   transfer.Number(figures["bytes"]),
		limit:   transfer.Number(figures["maxmemory"]),
		evicted: transfer.Number(figures["evicted"]),
	}
}
