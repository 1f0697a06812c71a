package health

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
)

// usageNode returns a node that serves reads. fields has further names and values, which replace the defaults.
func usageNode(name string, state report.State, fields string) Node {
	if state == Up {
		fields = "serving_reads ok usage_users 0 uptime_in_seconds 7200 " + fields
	}
	return Node{Name: name, Member: report.ParseMember(strings.Fields("state " + string(state) + " " + fields))}
}

func TestUsageCountsKeysOncePerShardAndClientsOfAllNodes(t *testing.T) {
	got := UsageOf([]Node{
		usageNode("behind", Up, "shard 1 raft_applied_index 8 usage_users 1 "+
			"database_0 keys=99,bytes=990,maxmemory=50,policy=noeviction,full=1,hits=1,misses=2,evicted=7 "+
			"usage_of:shop connections=1,commands=10,bytes_in=100,bytes_out=1000,password=1:5:12,password=0:0"),
		usageNode("restarted", Up, "shard 1 raft_applied_index 9 uptime_in_seconds 60 "+
			"database_0 keys=3,bytes=30,maxmemory=50,policy=noeviction,hits=10,misses=20,evicted=1"),
		usageNode("other", Up, "shard 2 usage_users 2 database_0 keys=4,bytes=40,maxmemory=50,policy=noeviction "+
			"database_10 keys=1,policy=allkeys-lru database_2 keys=1,full=1 usage_of:ann commands=1 "+
			"usage_of:shop connections=2,commands=20,bytes_in=200,bytes_out=2000,password=0:9:10,password=2:7"),
		usageNode("former", Down, "shard 2 former replaced"),
	})
	want := Usage{
		Databases: []DatabaseUsage{
			{Keys: 7, Bytes: 70, MaxmemoryBytes: 100, Policy: "noeviction", Hits: 11, Misses: 22, Evicted: 7},
			{DB: 2, Keys: 1, Full: true}, {DB: 10, Keys: 1, Policy: "allkeys-lru"},
		},
		Users: []UserUsage{
			{Name: "ann", Commands: 1},
			{Name: "shop", Connections: 3, Commands: 30, BytesIn: 300, BytesOut: 3000,
				Passwords: []nodestatus.PasswordUsage{
					{Connections: 1, LastLoginMs: 9, LastLogoutMs: 12}, {Connections: 2, LastLoginMs: 7},
				}},
		},
		HistorySeconds: 60,
	}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %+v\nwant %+v", got, want)
	}
}

func TestUsageNamesWhatItCannotCount(t *testing.T) {
	first := usageNode("a", Up, "shard 1 database_0 keys=3 database_1 keys=1")
	old := usageNode("b", Up, "shard 2")
	old.UsageUsers = figure{}

	for name, test := range map[string]struct {
		second    Node
		databases int
		nodes     []string
		shards    []int64
	}{
		"silent":      {usageNode("b", Silent, "shard 2"), 2, []string{"b"}, []int64{2}},
		"partitioned": {usageNode("b", Down, "shard 2 slots 0-99"), 1, []string{"b"}, []int64{2}},
		"loading":     {usageNode("b", Up, "shard 2 serving_reads loading database_2 keys=0"), 2, nil, []int64{2}},
		"old version": {old, 2, []string{"b"}, []int64{2}},
		"truncated":   {usageNode("b", Up, "shard 2 usage_users 2 usage_of:ann commands=1"), 2, []string{"b"}, nil},
	} {
		got := UsageOf([]Node{first, test.second})
		if len(got.Databases) != test.databases || got.Databases[test.databases-1].DB != 1 || got.Users != nil ||
			!slices.Equal(got.Uncounted, test.nodes) || !slices.Equal(got.UncountedShards, test.shards) {
			t.Errorf("%s: got %+v", name, got)
		}
	}
}

func TestPasswordsTextSaysWhichAreInUse(t *testing.T) {
	now := time.UnixMilli(1_700_000_000_000)
	ago := func(d time.Duration) int64 { return now.Add(-d).UnixMilli() }
	u := UserUsage{Connections: 25, Passwords: []nodestatus.PasswordUsage{
		{LastLoginMs: ago(3 * time.Hour), LastLogoutMs: ago(3*time.Hour - time.Second)},
		{Connections: 24, LastLoginMs: 1}, {}, {LastLoginMs: ago(-time.Minute)},
		{LastLoginMs: ago(1000 * time.Hour), LastLogoutMs: ago(5 * time.Second)},
	}}
	const want = "1: last login 3 hours ago; 2: 24 clients; 3: no login; 4: last login 0 seconds ago; " +
		"5: last client left 5 seconds ago; none of these: 1 client"
	if got := u.PasswordsText(now); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
