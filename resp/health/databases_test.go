package health

import (
	"fmt"
	"strings"
	"testing"
)

func TestFindingsOnTheRulesOfDatabases(t *testing.T) {
	plain := func(db, mb int) string { return fmt.Sprintf("database_%d=bytes=%d,rule=0 ", db, mb<<20) }
	ruled := func(db, mb, unevictableMB, limitMB int, policy string) string {
		isFull := 0
		if limitMB > 0 && unevictableMB > limitMB {
			isFull = 1
		}
		return fmt.Sprintf("database_%d=bytes=%d,maxmemory=%d,policy=%s,full=%d,rule=1,unevictable=%d ",
			db, mb<<20, limitMB<<20, policy, isFull, unevictableMB<<20)
	}
	used := func(mb int) string { return fmt.Sprintf(" maxmemory=%d memory_counted=%d ", 100<<20, mb<<20) }
	full := up + "memory_full=1 " + fails("ok", "memory-full") + used(100)
	const evicting = "maxmemory_policy=allkeys-lru "
	const differs = `directives_differ=[["db1-maxmemory","10485760~allkeys-lru","10485760~noeviction"]] `
	const unset = `directives_differ=[["db1-maxmemory","0~noeviction",""]] `

	for name, c := range map[string]struct {
		lines      []string
		has, lacks string // an empty has expects no finding
	}{
		"full queue": {[]string{up + ruled(2, 11, 11, 10, "noeviction")},
			"Database 2 is full|db2-maxmemory '17mb noeviction'|-n 2 --memkeys", "allkeys"},
		"nearly full queue": {[]string{up + ruled(2, 5, 5, 10, "noeviction"), up + ruled(2, 9, 9, 10, "noeviction")},
			"Database 2 is at 90 %", "is full"},
		"keys without a TTL": {[]string{up + ruled(2, 10, 9, 10, "volatile-lru")}, "'15mb volatile-lru'", "allkeys"},
		"full cache":         {[]string{up + ruled(1, 11, 0, 10, "allkeys-lru")}, "", ""},
		"limit in each shard": {[]string{up + "shard=1 " + ruled(0, 6, 6, 10, "noeviction"),
			up + "shard=2 " + ruled(0, 6, 6, 10, "noeviction")}, "", ""},
		"cache fills the shard": {[]string{up + used(100) + ruled(1, 100, 0, 0, "volatile-lru")}, "", ""},
		"queue nearly fills an evicting shard": {
			[]string{up + evicting + used(100) + plain(1, 5) + ruled(2, 95, 95, 0, "noeviction")},
			"Memory is at 95 %", "allkeys"},
		"queue fills the shard": {[]string{full + plain(1, 5) + ruled(2, 95, 95, 0, "noeviction")},
			"Memory is full|-n 2 --memkeys", "allkeys"},
		"one database": {[]string{full + plain(2, 100)}, "SET maxmemory-policy|-n 2 --memkeys", "db2-maxmemory"},
		"two databases": {[]string{full + plain(1, 5) + plain(2, 95)}, "db2-maxmemory '0 allkeys-lru'",
			"SET maxmemory-policy"},
		"two databases before the level of rules": {[]string{full + "raft_level=15 " + plain(1, 5) + plain(2, 95)},
			"Memory is full", "allkeys"},
		"policy that already evicts": {[]string{full + evicting + plain(0, 100)}, "finds no key", "enable eviction"},
		"a database on another shard": {[]string{full + "shard=1 " + plain(1, 100), up + "shard=2 " + plain(2, 1)},
			"db1-maxmemory '0 allkeys-lru'", "SET maxmemory-policy"},
		"file that fits": {[]string{up + differs + used(5) + ruled(1, 5, 5, 10, "noeviction")},
			"SET db1-maxmemory '10485760 allkeys-lru'", "could evict as much"},
		"file during an upgrade": {[]string{up + "raft_level=15 " + unset}, "not in force yet|level 16", "CONFIG SET"},
		"file after an upgrade":  {[]string{up + "raft_level=16 " + unset}, "SET db1-maxmemory '0 noeviction'", "yet"},
		"file after a restore, above the rule": {[]string{up + differs + used(30) + ruled(1, 30, 30, 10, "noeviction")},
			"could evict as much", "SET db1-maxmemory '10485760 allkeys-lru'"},
		"file after a restore, above maxmemory": {[]string{up + differs + used(150) + ruled(1, 5, 5, 10, "noeviction")},
			"could evict as much", "SET db1-maxmemory '10485760 allkeys-lru'"},
	} {
		troubles := judged(t, c.lines...).Troubles
		got := fmt.Sprint(troubles)
		if c.has == "" {
			if len(troubles) > 0 {
				t.Errorf("%s: want no finding, got %s", name, got)
			}
			continue
		}
		for text := range strings.SplitSeq(c.has, "|") {
			if !strings.Contains(got, text) || strings.Contains(got, c.lacks) {
				t.Errorf("%s: want %q and not %q in: %s", name, text, c.lacks, got)
			}
		}
	}
}
