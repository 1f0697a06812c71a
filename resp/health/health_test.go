package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// reply builds a RAFT STATUS reply from text, which has one line of fields for each member. In each shard, the first
// member that is up is the leader, and reports that all voters are in sync. Its line can override that report, or
// contain "old" to simulate an older version.
func reply(text string) (v client.Value) {
	lines := strings.Split(text, "\n")
	for i, line := range lines {
		id := fmt.Sprint(i + 1)
		var m client.Value
		fields := append([]string{"id=id" + id, "address=fox" + id + ".example.org:6379", "role=follower", "voter=1", "number=" + id}, strings.Fields(line)...)
		shard := shardOf(line)
		if slices.IndexFunc(lines, func(l string) bool { return shardOf(l) == shard && strings.HasPrefix(l, up) }) == i && !strings.Contains(line, " old") && !strings.Contains(line, "raft_group_") {
			fields = append(fields, "raft_group_"+cmp.Or(shard, "1")+"="+leads(i+1, lines, shard))
		}
		for _, pair := range fields {
			name, value, _ := strings.Cut(strings.ReplaceAll(pair, "~", " "), "=")
			m.Elems = append(m.Elems, client.Value{Str: name}, client.Value{Str: value})
		}
		v.Elems = append(v.Elems, m)
	}
	return v
}

func shardOf(line string) string {
	_, rest, _ := strings.Cut(line, "shard=")
	shard, _, _ := strings.Cut(rest, " ")
	return shard
}

// leads returns the report of a leader whose voters are all in sync.
func leads(number int, lines []string, shard string) string {
	var voters []string
	for i, line := range lines {
		if shardOf(line) == shard && !strings.Contains(line, "voter=0") {
			voters = append(voters, fmt.Sprintf("%d:100:0", i+1))
		}
	}
	return fmt.Sprintf("term=2,leader=%d,commit=100,voters=%s", number, strings.Join(voters, "+"))
}

const (
	up = "state=up raft_leader=fox1.example.org:6379 aof_enabled=1 appendfsync=always " +
		"maxmemory_policy=noeviction memory_full=0 serving_reads=ok serving_writes=ok "
	down = "state=down "

	available = "Reads and writes are available"
	but       = available + ", but "
)

func TestFindingsHaveExpectedTextAndSteps(t *testing.T) {
	lines := func(l ...string) string { return strings.Join(l, "\n") }
	all := func(fields string) string { return lines(up+fields, up+fields, up+fields) }
	first := func(fields string) string { return lines(up+fields, up, up) }
	const everysec, zone = up + "appendfsync=everysec", up + "availability_zone="
	const source = "master_host=redis1 master_port=6379 master_link_status="
	full := up + "aof_last_write_status=err " + fails("ok", "disk-full")
	oom, readOnly := "memory_full=1 "+fails("ok", "memory-full"), fails("ok", "read-only")
	for name, c := range map[string]struct {
		status   string
		level    Level
		headline string
		mentions string // substrings of the details, votes and steps, separated by |
	}{
		"healthy":       {all(""), Well, available, "on the disks of a quorum|3 of 3 up, tolerates 1 failure"},
		"five":          {lines(up, up, up, up, up), Well, available, "tolerates 2 failures"},
		"alone":         {up, Well, available, "on the disk.|This is the only node|1 of 1 up, no fault tolerance"},
		"in memory":     {all("aof_enabled=0"), Well, available, "in the memory of a quorum"},
		"every second":  {all("appendfsync=everysec"), Well, available, "after a delay: appendfsync is everysec."},
		"one in memory": {first("aof_enabled=0"), Well, available, "may be on 1 disk only: appendonly is no at fox1."},
		"one every second": {lines(up, up, up, up, everysec), Well, available,
			"may be on 2 disks only: appendfsync is everysec at fox5."},
		"one always": {lines(everysec, up+"appendfsync=no", up), Well, available,
			"may be on no disk yet: appendfsync is no at fox2, and appendfsync is everysec at fox1."},
		"two modes": {lines(all("shard=1"), all("shard=2 aof_enabled=0")), Well, available,
			"Shard 1: Every acknowledged write is on the disks of a quorum. Shard 2: Every|in the memory"},
		"shards": {lines(all("shard=1"), up+"shard=10", all("shard=2")), Well, available,
			"shard 2: 3 of 3 up, tolerates 1 failure; shard 10: 1 of 1 up, no fault tolerance|Shard 10 has one voter"},
		"slots of shards": {lines(up+"shard=1 slots=0-8191", up+"shard=2 slots=0-1,2-3,4-5,6-7"), Well, available,
			"shard 1 with slots 0-8191: 1 of 1 up|shard 2 with slots 0-1 and 3 more ranges: 1"},
		"node of a shard": {lines(all("shard=1"), up+"shard=2", up+"shard=2", down+"shard=2"), Warning,
			but + "fox6 is down (shard 2)", "no fault tolerance"},
		"learner":      {lines(all(""), up+"voter=0 role=learner"), Well, available, "3 of 3 up"},
		"one of five":  {lines(up, up, up, up, down), Warning, but + "fox5 is down", "tolerates 1 failure"},
		"learner down": {lines(all(""), down+"voter=0"), Warning, but + "fox4 is down", "tolerates 1 failure"},
		"no quorum, in memory": {lines(leaderless+"aof_enabled=0", down, down), Failure,
			"The quorum is lost. Reads and writes fail on fox1",
			"redis-cli -h fox1.example.org RAFT RECOVER"},
		"no quorum, in a pod": {lines(leaderless+pod, down, down), Failure,
			"The quorum is lost. Reads and writes fail on fox1",
			"kubectl exec fox-0 -- foxtail control recover --yes"},
		"full, asked without a leader": {lines(leaderless, up+oom, up+oom), Failure,
			"Reads and writes fail on fox1; writes fail on fox2 and fox3",
			"redis-cli -h fox2.example.org CONFIG SET maxmemory "},
		"no leader": {lines(leaderless, leaderless, down), Failure, "Reads and writes fail on fox1 and fox2",
			"RAFT INFO"},
		"election": {all("raft_leader= leader_seconds=1"), Well, available, ""},
		"disk full": {lines(up, full, up), Failure, "Writes fail on fox2",
			"are available on fox1 and fox3|du -xh|2 of 3 up with a writable disk, no fault tolerance"},
		"disks full": {lines(up+fails("ok", "disk-full"), full, full), Failure, "Writes fail on all nodes",
			"The disks of fox2 and fox3 are full|a quorum needs 2"},
		"disk nearly full": {first("raft_disk_free_bytes=157286400 used_memory_dataset=52428800"), Warning,
			but + "the disk of fox1 is nearly full", "150 MB are free|178 MB"},
		"two logs": {first("dir_used=/data dir_ignored=/ssd"), Warning,
			but + "fox1 uses the data in /data and ignores the data in /ssd", "remove the directive dir"},
		"disk slow": {first("raft_disk_slow=1 raft_fsync_mean_usec=38400"), Warning, but + "the disk of fox1 is slow",
			"takes 38 ms"},
		"writes slowed": {first("raft_brake_cause=catch-up raft_brake_member=id3 maxmemory=1000"), Warning,
			but + "the leader applies backpressure while fox3 catches up", "CONFIG SET maxmemory"},
		"outpaced": {first("raft_outpaced=id3"), Warning, but + "fox3 cannot catch up with the write load",
			"bandwidth"},
		"slow copies": {first("raft_outpaced=id3 raft_unpaced=id3=slow"), Warning,
			but + "fox3 cannot catch up with the write load", "too slow for backpressure"},
		"copies slower than the load": {first("raft_outpaced=id3 raft_unpaced=id3=load"), Warning,
			but + "fox3 cannot catch up with the write load", "Clients write faster|bandwidth"},
		"no attempts": {first("raft_outpaced=id3 raft_unpaced=id3=attempts"), Warning,
			but + "fox3 cannot catch up with the write load", "used all attempts"},
		"behind and silent": {lines(up, up, "state=silent unavailable=behind"), Warning,
			available + " on fox1 and fox2, but fox3 is behind the leader", "CPU of fox3"},
		"frozen learner": {lines(up, "state=silent voter=0 unavailable=unreachable"), Warning,
			available + " on fox1, but fox2 does not reply", "hangs"},
		"memory nearly": {first("memory_counted=950 maxmemory=1000"), Warning, but + "memory is at 95 % of its limit",
			"--memkeys"},
		"cache": {first("memory_counted=1000 maxmemory=1000 maxmemory_policy=allkeys-lru"), Well, available, ""},
		"memory full": {all(oom + "memory_counted=2147483648 maxmemory=2147483648"), Failure,
			"Writes fail on all nodes",
			"-OOM|maxmemory 3072mb"},
		"limit far below the data": {all(oom + "memory_counted=2147483648 maxmemory=1"), Failure,
			"Writes fail on all nodes", "maxmemory 3072mb"},
		"nothing to evict": {all(oom + "maxmemory_policy=volatile-lru"), Failure, "Writes fail on all nodes",
			"volatile-lru finds no key"},
		"machine": {first("used_memory_rss=95 total_system_memory=100"), Warning,
			but + "the machine of fox1 is short of memory", "95 bytes of 100 bytes"},
		"container": {first("used_memory_rss=95 total_system_memory=1000 container_memory=100"), Warning,
			but + "the container of fox1 is short of memory", ""},
		"differs": {lines(up+"raft_state_differs=id3", up, down), Warning,
			but + "fox3 stopped after a failed consistency check", "foxtail refill|2 of 3 up"},
		"differs, in a pod": {lines(up+"raft_state_differs=id3", up, down+pod), Warning,
			but + "fox3 stopped after a failed consistency check", "kubectl exec fox-0 -- foxtail control refill"},
		"snapshot": {first("rdb_last_bgsave_status=err"), Warning, but + "fox1 cannot save a snapshot", "dir-quota"},
		"archive": {first("archive_last_error=denied"), Warning, but + "the archive has an error",
			"denied.|foxtail backup"},
		"zones":    {lines(zone+"a", zone+"b", zone+"c"), Well, available, ""},
		"one zone": {all("availability_zone=a"), Well, available, ""},
		"two zones": {lines(zone+"a", zone+"b", zone+"b"), Warning, but + "zone b has 2 of 3 voters",
			"If that zone fails|--availability-zone"},
		"one voter in each of two zones": {lines(zone+"a", zone+"b"), Warning,
			but + "fox1 and fox2 are the only voters", "foxtail --join"},
		"a learner in a free zone": {lines(zone+"a", zone+"b", zone+"b", zone+"c voter=0"), Warning,
			but + "zone b has 2 of 3 voters", "to fox4 in zone c|DEMOTE id3"},
		"clients": {first("connected_clients=95 maxclients=100"), Warning,
			but + "fox1 is close to its connection limit",
			"maxclients 200"},
		"cut off": {lines(up, up+"unreached=fox3.example.org:6379", up), Warning,
			but + "fox2 and fox3 have no peer connection", "connected to them"},
		"source lost": {all(readOnly + source + "down master_link_error=refused"), Failure, "Writes fail on all nodes",
			"cannot replicate from redis1:6379|refused.|REPLICAOF NO WAIT|-READONLY"},
		"replica": {all(readOnly + source + "up"), Well, "Reads are available",
			"a replica of redis1:6379|REPLICAOF NO ONE|-READONLY"},
		"replica with a lag": {all(readOnly + source + "up master_last_io_seconds_ago=4 slave_read_repl_offset=3072 " +
			"slave_repl_offset=1024"), Well, "Reads are available", "The lag is 2.0 KB|sent data 4 seconds ago"},
		"replica with a node down": {lines(up+readOnly+source+"up", up+readOnly+source+"up", down), Warning,
			"Reads are available, but fox3 is down", "a replica of redis1:6379"},
		"replica of a replica": {all(readOnly + source + "up master_upstream=redis2:1 master_failed_over=0"), Well,
			"Reads are available", "stopped writing to redis2:1|REPLICAOF NO ONE"},
		"demoted source": {all(readOnly + source + "up master_upstream=redis2:1 master_failed_over=1"), Failure,
			"Writes fail on all nodes", "redis1:6379 has become a replica of redis2:1|REPLICAOF redis2 1"},
		"demoted source lost": {
			all(readOnly + source + "down master_link_error=refused master_upstream=redis2:1 master_failed_over=1"),
			Failure, "Writes fail on all nodes", "has become a replica of redis2:1|REPLICAOF redis2 1"},
		"set aside": {first("aside_dir=/data/history-1 aside_kept=309 aside_last=457"), Warning,
			but + "acknowledged writes that only fox1 had may be lost",
			"each command that matters once|foxtail log /data/history-1 --after 309"},
		"set aside, not compared": {first("aside_dir=/data/history-1 aside_first=310 aside_last=457"), Warning,
			but + "acknowledged writes that only fox1 had may be lost",
			"can include commands that both sides have|lacks those that a snapshot has replaced"},
		"set aside, nothing lost": {first("aside_dir=/data/history-1 aside_kept=457 aside_last=457"), Warning,
			but + "fox1 keeps its files from before a recovery", "has all acknowledged writes|rm -r /data/history-1"},
		"on no shard": {lines(up+"shard=1", up+"shard=2 databases_unserved=database~3"), Failure,
			"Reads and writes fail for some databases on fox2", "Database 3 is on no shard"},
		"slots on no shard": {
			lines(up+"shard=1 databases_unserved=slots~0-511 slots_unserved=1 partitioned=1", up+"shard=2"), Failure,
			"Reads and writes fail for some databases on fox1", "Slots 0-511 are on no shard"},
		"missed partitioning": {
			lines(up+"shard=1 databases_unserved=slots~0-511 slots_unserved=1 partitioned=0", up+"shard=2"), Failure,
			"Reads and writes fail for some databases on fox1", "Slots 0-511 are on no shard|FOXTAIL BALANCE CUT"},
		"on no shard, twice": {
			lines(up+"shard=1 databases_unserved=database~7", up+"shard=2 databases_unserved=database~3"), Failure,
			"Reads and writes fail for some databases on all nodes", "Database 7 is on no shard|Database 3 is on no shard"},
		"shard lost": {lines(up+"shard=1 shards_lost=2", up+"shard=2"), Failure,
			"Reads and writes fail for shard 2 on fox1", "acknowledged writes are lost|FOXTAIL ABANDON SHARD 2"},
		"level waits": {first("level_next=3 level_waits_for=2~3"), Warning,
			but + "the cluster feature level cannot be raised", "wait for fox2 and fox3"},
		"level is about to rise": {first("level_next=3"), Well, available, "3 of 3 up"},
		"stopping": {lines(up, up+"stopping=1", up), Warning, but + "fox2 is stopping",
			"3 of 3 up, no fault tolerance"},
		"two slow disks": {lines(up+"raft_disk_slow=1 raft_fsync_mean_usec=30000",
			up+"raft_disk_slow=1 raft_fsync_mean_usec=50000", up), Warning,
			but + "the disks of fox1 and fox2 are slow", "takes 50 ms on fox2"},
		"two warnings": {lines(up+"raft_disk_slow=1", up, down), Warning, but + "there are 2 problems",
			"fox3 is down|The disk of fox1 is slow"},
		"one down": {lines(up, up, down), Warning, but + "fox3 is down",
			"2 of 3 up, no fault tolerance|Start fox3|redis-cli -h fox1.example.org RAFT SERVER REMOVE id3"},
		"two of five": {lines(up, up, up, down, down), Warning, but + "fox4 and fox5 are down",
			"Start fox4 and fox5|REMOVE id4|REMOVE id5"},
		"no quorum": {lines(leaderless, down, down), Failure, "The quorum is lost. Reads and writes fail on fox1",
			"fox2 and fox3 are not running|needs 2 of the 3 voters|a quorum needs 2|foxtail recover DIR"},
		"one shard down": {lines(all("shard=1"), leaderless+"shard=2", down+"shard=2", down+"shard=2"), Failure,
			"The quorum is lost (shard 2). Reads and writes fail for shard 2 on fox4",
			"The quorum is lost (shard 2)|fox5 and fox6"},
	} {
		checkQuoting(t, c.status)
		nodes, err := Read(reply(c.status))
		if err != nil {
			t.Fatal(err)
		}
		r := Judge(nodes)
		all := r.Detail + "\n" + r.Votes
		for _, trouble := range r.Troubles {
			all += fmt.Sprintf("\n%s %s %s", trouble.Headline, trouble.Detail, trouble.Steps)
			if slices.ContainsFunc(trouble.Steps, func(s Step) bool { return s.Action == "" }) {
				t.Errorf("%s: a step has no action: %+v", name, trouble.Steps)
			}
			hasWrongLevel := (trouble.Level == Well) != (trouble.Kind == "replica")
			if len(trouble.Nodes) == 0 || trouble.Kind == "" || hasWrongLevel {
				t.Errorf("%s: %+v lacks something", name, trouble)
			}
		}
		if r.Level != c.level || r.Headline != c.headline {
			t.Errorf("%s: got %v, %q; want %v, %q", name, r.Level, r.Headline, c.level, c.headline)
		}
		for text := range strings.SplitSeq(c.mentions, "|") {
			if !strings.Contains(all, text) {
				t.Errorf("%s: %q is not in %q", name, text, all)
			}
		}
	}
}

func TestFindingsReportTheirDuration(t *testing.T) {
	for status, want := range map[string]int64{
		up + "\n" + up + "\n" + down + "down_seconds=720":                                 720,
		up + "\n" + up + "\n" + down:                                                      -1,
		up + "leader_seconds=0\n" + down + "down_seconds=9\n" + down:                      1,
		up + "leader_seconds=900\n" + down + "down_seconds=9\n" + down + "down_seconds=2": 2,
		leaderless + "leader_seconds=900\n" + down + "down_seconds=2\n" + down:            900,
		up + "aof_last_write_status=err disk_full_seconds=60\n" + up + "\n" + up:          60,
		up + "raft_disk_slow=1 disk_stalled_seconds=7\n" + up + "\n" + up:                 7,
	} {
		nodes, err := Read(reply(status))
		if err != nil {
			t.Fatal(err)
		}
		if r := Judge(nodes); len(r.Troubles) != 1 || r.Troubles[0].Seconds != want {
			t.Errorf("%q: want %d seconds, got %+v", status, want, r.Troubles)
		}
	}
}

func TestNodeAddressesAreAbbreviated(t *testing.T) {
	for addresses, want := range map[string]string{
		"10.0.0.1:6379 10.0.0.2:6379":                     "10.0.0.1, 10.0.0.2",
		"10.0.0.1:6379 10.0.0.2:7000":                     "10.0.0.1, 10.0.0.2:7000",
		"127.0.0.1:7001 127.0.0.1:7002":                   "node 7001, node 7002",
		"127.0.0.1:7001":                                  "127.0.0.1:7001",
		"a.db.example.org:6379 b.db.example.org:6379":     "a, b",
		"a.east.example.org:6379 a.west.example.org:6379": "a.east, a.west",
		"example.org:6379 www.example.org:6379":           "example, www.example",
		"fox1:6379 fox2:6379 fox3:6380":                   "fox1, fox2, fox3:6380",
		"[2001:db8::1]:6379 [2001:db8::2]:6380":           "2001:db8::1, [2001:db8::2]:6380",
	} {
		var nodes []Node
		for a := range strings.FieldsSeq(addresses) {
			nodes = append(nodes, Node{Address: a})
		}
		setDisplayNames(nodes)
		var got []string
		for _, n := range nodes {
			got = append(got, n.Name)
		}
		if strings.Join(got, ", ") != want {
			t.Errorf("%s: got %q, want %s", addresses, got, want)
		}
	}
}

func TestReadRefusesOtherReplies(t *testing.T) {
	for _, v := range []client.Value{{}, {Kind: client.ErrorKind, Str: "NOPERM no"}, {Elems: []client.Value{{}}}, {Elems: []client.Value{{Elems: make([]client.Value, 3)}}}} {
		if nodes, err := Read(v); err == nil {
			t.Errorf("%+v: read %+v", v, nodes)
		}
	}
}

func TestMissingNodeAdviceExplainsDataRisk(t *testing.T) {
	for want, lines := range map[string][]string{
		"the only copies of acknowledged writes":  {leaderless, down, down},
		"no remaining node has received are lost": {leaderless + "aof_enabled=0", down, down},
		"in memory only: do not stop fox1.":       {leaderless + "aof_enabled=0", down, because("timed-out", "x")},
		"because it does not speak TLS.":          {up, up, because("no-tls", "it does not speak TLS")},
	} {
		nodes, err := Read(reply(strings.Join(lines, "\n")))
		if err != nil {
			t.Fatal(err)
		}
		if got := Judge(nodes).Troubles[0].Detail; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}
