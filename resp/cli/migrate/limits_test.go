package migrate

import (
	"fmt"
	"maps"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/foxtailtest"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
)

// cacheConfig makes a Redis a cache, whose rule is cacheRule.
var cacheConfig = []string{"maxmemory 20mb", "maxmemory-policy allkeys-lfu"}

const cacheRule = "20971520 allkeys-lfu"

func (p peer) setRule(db int, value string) {
	p.t.Helper()
	if reply := p.in(0, setRuleCommand(db, value)...); reply.IsError() {
		p.t.Error(reply.Str)
	}
}

func (p peer) rules() map[int]string {
	reply, rules := p.do("CONFIG GET db*-maxmemory"), map[int]string{}
	for db := range engine.DefaultOptions().Databases {
		if value := reply.Field(engine.DBLimitName(db)).Str; value != "" {
			rules[db] = value
		}
	}
	return rules
}

func (p peer) wantRules(want map[int]string) {
	p.t.Helper()
	if got := p.rules(); !maps.Equal(got, want) {
		p.t.Errorf("the databases have the rules %v, want %v", got, want)
	}
}

// addPages writes values of 10 kB to a database.
func (p peer) addPages(db int, prefix string, n int) {
	p.t.Helper()
	const script = "for i = 1, ARGV[2] do redis.call('SET', ARGV[1] .. i, string.rep('x', 10000)) end"
	if reply := p.in(db, "EVAL", script, "0", prefix, fmt.Sprint(n)); reply.IsError() {
		p.t.Error(reply.Str)
	}
}

func TestOnlyASharedClusterGetsTheLimitOfTheSource(t *testing.T) {
	tests := map[string]struct {
		source        []string
		arrange       func(r *rig)
		want          map[int]string
		advisesPolicy bool
	}{
		"empty cluster": {source: cacheConfig, arrange: func(*rig) {}, advisesPolicy: true},
		"copy of a killed run": {
			source:        cacheConfig,
			arrange:       func(r *rig) { r.fox.in(15, "SET", markerKey, marker{run: "killed", keysMax: 1}.String()) },
			advisesPolicy: true,
		},
		"named database": {
			source: cacheConfig, arrange: func(r *rig) { r.intoDatabase(3) }, want: map[int]string{3: cacheRule},
		},
		"other keys": {
			source: cacheConfig, arrange: func(r *rig) { r.fox.do("@1 SET a 1") }, want: map[int]string{0: cacheRule},
		},
		"other rule, whose database stages no copy": {
			source:  cacheConfig,
			arrange: func(r *rig) { r.fox.setRule(15, "1 noeviction") },
			want:    map[int]string{0: cacheRule, 15: "1 noeviction"},
		},
		"existing rule, to which a cache shrinks": {
			source: cacheConfig,
			arrange: func(r *rig) {
				r.redis.addPages(0, "page", 200)
				r.fox.setRule(0, "1000000 allkeys-lru")
			},
			want: map[int]string{0: "1000000 allkeys-lru"},
		},
		"no limit, and no eviction": {arrange: func(r *rig) { r.intoDatabase(3) }},
		"no limit, and a cluster that evicts": {
			source:  []string{"maxmemory-policy allkeys-lru"},
			arrange: func(r *rig) { r.fox.do("@1 SET a 1", "CONFIG SET maxmemory-policy volatile-lru") },
			want:    map[int]string{0: "0 noeviction"},
		},
		"destination on another shard": {
			source: cacheConfig,
			arrange: func(r *rig) {
				r.addSecondShard(3, 9)
				r.intoDatabase(3)
			},
			want: map[int]string{3: cacheRule},
		},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, test.source...)
			test.arrange(r)
			printed := r.start("--cutover").wantExit(exitDone)

			r.fox.wantRules(test.want)
			if strings.Contains(printed, "CONFIG SET maxmemory-policy") != test.advisesPolicy {
				t.Errorf("the advice on maxmemory-policy is wrong:\n%s", printed)
			}
		})
	}
}

func TestPlanAdvisesThePolicyOfASourceThatHidesItsSettings(t *testing.T) {
	r := newRig(t, cacheConfig...)
	r.redis.do("ACL SETUSER default -config")
	r.start("--dry-run", "--writers-stopped").wantExit(exitDone, "CONFIG SET maxmemory-policy allkeys-lfu")
}

func TestEveryDatabaseOfTheSourceGetsTheWholeLimit(t *testing.T) {
	r := newRig(t, cacheConfig...)
	r.redis.do("@2 SET a 1")
	r.fox.do("@1 SET other 1", "CONFIG SET maxmemory 30mb")
	r.start("--dry-run").wantExit(exitDone, `db2-maxmemory becomes "`+cacheRule+`"`, "add up to 40 MB")
	r.fox.wantRules(nil)

	e := r.startFollowing()
	r.redis.do("@4 RPUSH jobs 1")
	r.fox.setRule(2, "") // as a superseded run does
	e.confirm().wantExit(exitDone)
	r.fox.wantRules(map[int]string{0: cacheRule, 2: cacheRule, 4: cacheRule})
}

func TestFailedRunRemovesOnlyItsOwnRules(t *testing.T) {
	r := newRig(t, cacheConfig...)
	r.redis.do("@1 SET a 1", "@2 SET a 1")
	r.fox.setRule(1, cacheRule)
	e := r.startFollowing()

	r.fox.setRule(2, "0 noeviction")
	r.fox.do("SET order mine") // The run's rule must not evict this key.
	e.wantExit(exitUnpublished, "database 0 of the cluster is not empty")
	r.fox.wantRules(map[int]string{1: cacheRule, 2: "0 noeviction"})
}

func TestSupersededRunKeepsTheRuleOfPublishedKeys(t *testing.T) {
	r := newRig(t, cacheConfig...)
	r.intoDatabase(3)
	later := *r
	wake := make(chan struct{})
	var isSuspended atomic.Bool
	r.to = "redis://" + startProxy(t, r.fox.addr, func(*request) {
		if isSuspended.Load() {
			<-wake
		}
	}) + "/3"
	suspended := r.startFollowing()

	isSuspended.Store(true)
	later.start("--cutover").wantExit(exitDone, "db3-maxmemory stays")
	close(wake)
	suspended.wantExit(exitUnsettled)
	r.fox.wantRules(map[int]string{3: cacheRule})
}

func TestRuleThatStopsSuitingTheCopyStopsTheRun(t *testing.T) {
	for want, change := range map[string]func(r *rig){
		"could evict keys that the source keeps": func(r *rig) { r.fox.setRule(0, "1gb volatile-lru") },
		"give db0-maxmemory a higher limit":      func(r *rig) { r.redis.addPages(0, "job", 200) },
	} {
		t.Run(want, func(t *testing.T) {
			r := newRig(t)
			r.fox.setRule(0, "1mb noeviction")
			e := r.startFollowing()
			change(r)
			e.confirm().wantExit(exitUnpublished, want)
			r.wantUntouched()
		})
	}
}

func TestCacheThatFillsTheClusterGivesWayToTheCopy(t *testing.T) {
	r := newRig(t)
	r.redis.addPages(0, "job", 200)
	r.fox.setRule(1, "0 allkeys-lru")
	r.fox.addPages(1, "page", 900)
	r.fox.do("CONFIG SET maxmemory 10mb")

	e := r.startFollowing()
	await(t, "an eviction", func() bool { return transfer.Number(r.fox.info("evicted_keys")) > 0 })
	e.confirm().wantExit(exitDone)
	r.fox.want("DBSIZE", "201")
}

func TestCacheMakesNoRoomIfOtherKeysCouldBeEvicted(t *testing.T) {
	for directive, value := range map[string]string{
		"maxmemory-policy": "allkeys-lru",
		"db2-maxmemory":    "0 volatile-lru",
	} {
		t.Run(directive, func(t *testing.T) {
			r := newRig(t)
			r.redis.addPages(0, "job", 200)
			r.fox.setRule(1, "0 allkeys-lru")
			r.fox.addPages(1, "page", 400)
			r.fox.addPages(2, "session", 500)
			r.fox.in(0, "CONFIG", "SET", directive, value, "maxmemory", "10mb")
			r.start("--dry-run").wantExit(exitUnpublished, "raise maxmemory")
		})
	}
}

func TestClusterOfAnOlderLevelGetsNoRuleAndAllowsNoEviction(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	r := newRigOf(t, foxtailtest.Start(t, "--feature-level-max", fmt.Sprint(applicationsLevel-1)), cacheConfig...)
	r.intoDatabase(3)
	e := r.startFollowing()
	r.fox.wantRules(nil)

	r.fox.do("@1 SETRANGE cached 5000000 x", "@1 EXPIRE cached 300",
		"CONFIG SET maxmemory-policy volatile-ttl maxmemory 2mb")
	e.wantExit(exitUnpublished, "CONFIG SET maxmemory-policy allkeys-lfu", "may have evicted keys of the copy")
}
