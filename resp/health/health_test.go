package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// reply makes a reply to RAFT STATUS from lines of fields: one line for each member. The first one that is up in each
// shard leads it, and tells that all voters follow, unless its line has another view, or "old": it has an older version
// then.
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

// leads is what a leader tells if all is well.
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
	up   = "state=up raft_leader=fox1.example.org:6379 aof_enabled=1 appendfsync=always maxmemory_policy=noeviction memory_full=0 "
	down = "state=down "
)

func TestWords(t *testing.T) {
	sourceLost := up + "master_host=redis1 master_port=6379 master_link_status=down master_link_error=refused"
	const cannotFollow = "Working, but the cluster can't follow redis1:6379"
	lostAdvice := []string{"refused.", "REPLICAOF NO WAIT", "-READONLY"}
	lines := func(l ...string) string { return strings.Join(l, "\n") }
	for name, c := range map[string]struct {
		status   string
		level    Level
		headline string
		mentions []string // in details, votes and steps
	}{
		"healthy":          {lines(up, up, up), Well, "All is well", []string{"on the disks of a majority", "3 of 3 up, any one may fail"}},
		"five":             {lines(up, up, up, up, up), Well, "All is well", []string{"any 2 may fail"}},
		"alone":            {up, Well, "Nothing is wrong", []string{"on the disk.", "This node is alone", "1 of 1 up, none may fail"}},
		"in memory":        {lines(up+"aof_enabled=0", up+"aof_enabled=0", up+"aof_enabled=0"), Well, "All is well", []string{"in the memory of a majority"}},
		"every second":     {lines(up+"appendfsync=everysec", up+"appendfsync=everysec", up+"appendfsync=everysec"), Well, "All is well", []string{"reach the disks soon after: appendfsync is everysec."}},
		"one in memory":    {lines(up, up+"aof_enabled=0", up), Well, "All is well", []string{"may be on 1 disk only: appendonly is no at fox2."}},
		"one every second": {lines(up, up, up, up, up+"appendfsync=everysec"), Well, "All is well", []string{"may be on 2 disks only: appendfsync is everysec at fox5."}},
		"one always":       {lines(up+"appendfsync=everysec", up+"appendfsync=no", up), Well, "All is well", []string{"may be on no disk yet: appendfsync is no at fox2, and appendfsync is everysec at fox1."}},
		"two modes":        {lines(up+"shard=1", up+"shard=1", up+"shard=1", up+"shard=2 aof_enabled=0", up+"shard=2 aof_enabled=0", up+"shard=2 aof_enabled=0"), Well, "All is well", []string{"Shard 1: Every acknowledged write is on the disks of a majority. Shard 2: Every acknowledged write is in the memory of a majority."}},
		"shards":           {lines(up+"shard=1", up+"shard=1", up+"shard=1", up+"shard=10", up+"shard=2", up+"shard=2", up+"shard=2"), Well, "Nothing is wrong", []string{"shard 1: 3 of 3 up, any one may fail; shard 2: 3 of 3 up, any one may fail; shard 10: 1 of 1 up, none may fail", "disks of a majority. Shard 10: Every acknowledged write is on the disk. Shard 10 has one vote"}},
		"slots of shards":  {lines(up+"shard=1 slots=0-8191", up+"shard=2 slots=0-1,2-3,4-5,6-7"), Well, "Nothing is wrong", []string{"shard 1 with slots 0-8191: 1 of 1 up, none may fail; shard 2 with slots 0-1 and 3 more ranges: 1"}},
		"node of a shard":  {lines(up+"shard=1", up+"shard=1", up+"shard=1", up+"shard=2", up+"shard=2", down+"shard=2"), Warning, "Working, but fox6 is down (shard 2)", []string{"none may fail"}},
		"learner":          {lines(up, up, up, up+"voter=0 role=learner"), Well, "All is well", []string{"3 of 3 up"}},
		"silent":           {lines(up, up, "state=silent"), Well, "All is well", nil},
		"one of five":      {lines(up, up, up, up, down), Warning, "Working, but fox5 is down", []string{"Any one more may fail"}},
		"learner down":     {lines(up, up, up, down+"voter=0"), Warning, "Working, but fox4 is down", []string{"Any one more may fail"}},
		"no majority, RAM": {lines(up+"aof_enabled=0", down, down), Failure, "Reads and writes have stopped", []string{"redis-cli -h fox1.example.org RAFT RECOVER"}},
		"no leader":        {lines(up+"raft_leader=", up+"raft_leader= leader_seconds=8", down), Failure, "Reads and writes wait for a leader, and 1 more trouble", []string{"RAFT INFO"}},
		"election":         {lines(up+"raft_leader= leader_seconds=1", up+"raft_leader= leader_seconds=1", up+"raft_leader="), Well, "All is well", nil},
		"disk full":        {lines(up, up+"aof_last_write_status=err", up), Failure, "fox2 can't serve: its disk is full", []string{"The other nodes take both", "du -xh", "2 of 3 take writes, none may fail"}},
		"disks full":       {lines(up, up+"aof_last_write_status=err", up+"aof_last_write_status=err"), Failure, "Writes have stopped: disks are full", []string{"fox2 and fox3", "2 nodes of 3"}},
		"disk nearly full": {lines(up+"raft_disk_free_bytes=157286400 used_memory_dataset=52428800", up, up), Warning, "Working, but the disk of fox1 is nearly full", []string{"150 MB are free", "178 MB"}},
		"disk slow":        {lines(up, up, up+"raft_disk_slow=1 raft_fsync_mean_usec=38400"), Warning, "Working, but the disk of fox3 is slow", []string{"takes 38 ms"}},
		"memory nearly":    {lines(up+"memory_counted=950 maxmemory=1000", up, up), Warning, "Working, but memory is at 95 % of its limit", []string{"-OOM", "--memkeys"}},
		"cache":            {lines(up+"memory_counted=1000 maxmemory=1000 maxmemory_policy=allkeys-lru", up, up), Well, "All is well", nil},
		"memory full":      {lines(up+"memory_counted=2147483648 maxmemory=2147483648 memory_full=1", up, up), Failure, "Writes are refused: memory is full", []string{"maxmemory 3072mb"}},
		"nothing to evict": {lines(up+"memory_full=1 maxmemory_policy=volatile-lru", up, up), Failure, "Writes are refused: memory is full", []string{"volatile-lru finds none"}},
		"machine":          {lines(up+"used_memory_rss=95 total_system_memory=100", up, up), Warning, "Working, but the machine of fox1 is short of memory", []string{"95 bytes of 100 bytes"}},
		"container":        {lines(up+"used_memory_rss=95 total_system_memory=1000 container_memory=100", up, up), Warning, "Working, but the container of fox1 is short of memory", nil},
		"differs":          {lines(up+"raft_state_differs=id3", up, down), Warning, "Working, but fox3 stopped: its data differed", []string{"foxtail refill", "2 of 3 up"}},
		"snapshot":         {lines(up+"rdb_last_bgsave_status=err", up, up), Warning, "Working, but fox1 can't write a snapshot", []string{"df -h"}},
		"archive":          {lines(up+"archive_last_error=denied", up, up), Warning, "Working, but the archive does not get what is written", []string{"denied.", "foxtail backup"}},
		"zones":            {lines(up+"availability_zone=a", up+"availability_zone=b", up+"availability_zone=c"), Well, "All is well", nil},
		"one zone":         {lines(up+"availability_zone=a", up+"availability_zone=a", up+"availability_zone=a"), Well, "All is well", nil},
		"two zones":        {lines(up+"availability_zone=a", up+"availability_zone=b", up+"availability_zone=b"), Warning, "Working, but zone b has 2 of 3 votes", []string{"If the zone fails", "REMOVE id3"}},
		"clients":          {lines(up+"connected_clients=95 maxclients=100", up, up), Warning, "Working, but fox1 has nearly all the connections it takes", []string{"maxclients 200"}},
		"cut off":          {lines(up, up+"unreached=fox3.example.org:6379", up), Warning, "Working, but fox2 and fox3 can't reach each other", []string{"Other nodes reach both"}},
		"source lost":      {lines(sourceLost, up, up), Warning, cannotFollow, lostAdvice},
		"set aside":        {lines(up, up+"aside_dir=/data/history-1 aside_first=310 aside_last=457", up), Warning, "Working, but fox2 had writes that no other node has", []string{"entries 310 to 457", "foxtail log /data/history-1", "3 of 3 up, any one may fail"}},
		"on no shard":      {lines(up+"shard=1", up+"shard=2 databases_unserved=database~3"), Failure, "Database 3 is on no shard", []string{"FOXTAIL SHARDS"}},
		"shard lost":       {lines(up+"shard=1 shards_lost=2", up+"shard=2"), Failure, "Shard 2 has lost all its data", []string{"FOXTAIL ABANDON SHARD 2"}},
		"level waits":      {lines(up+"level_next=3 level_waits_for=2~3", up, up), Warning, "Working, but the update is not complete", []string{"waits for fox2 and fox3"}},
		"stopping":         {lines(up, up+"stopping=1", up), Warning, "Working, but fox2 is stopping", []string{"3 of 3 up, none may fail"}},
		"follows":          {lines(up+"master_host=redis1 master_port=6379 master_link_status=up", up, up), Well, "All is well", nil},
		"two slow disks":   {lines(up+"raft_disk_slow=1 raft_fsync_mean_usec=30000", up+"raft_disk_slow=1 raft_fsync_mean_usec=50000", up), Warning, "Working, but the disks of fox1 and fox2 are slow", []string{"takes 50 ms at fox2"}},
		"two warnings":     {lines(up+"raft_disk_slow=1", up, down), Warning, "Working, with 2 troubles", []string{"Reads and writes go on.", "fox3 is down", "The disk of fox1 is slow"}},
		"two troubles":     {lines(up+"raft_disk_slow=1", up+"aof_last_write_status=err", up), Failure, "fox2 can't serve: its disk is full, and 1 more trouble", []string{"is slow"}},

		"one down": {lines(up, up, down), Warning, "Working, but fox3 is down", []string{
			"If another node fails before this one is back, they stop", "2 of 3 up, none may fail", "Start fox3",
			"redis-cli -h fox1.example.org RAFT SERVER REMOVE id3"}},
		"two of five": {lines(up, up, up, down, down), Warning, "Working, but fox4 and fox5 are down", []string{
			"before one of these is back", "Start fox4 and fox5", "REMOVE id4", "REMOVE id5"}},
		"no majority": {lines(up+"raft_leader=", down, down), Failure, "Reads and writes have stopped", []string{
			"fox2 and fox3 do not run", "2 nodes of 3 are needed", "1 more needed", "foxtail recover DIR"}},
		"one shard down": {
			lines(up+"shard=1", up+"shard=1", up+"shard=1", up+"shard=2 raft_leader=", down+"shard=2", down+"shard=2"),
			Failure, "Reads and writes have stopped (shard 2)", []string{"2 nodes of 3 are needed", "fox5 and fox6"}},
	} {
		nodes, err := Read(reply(c.status))
		if err != nil {
			t.Fatal(err)
		}
		r := Judge(nodes)
		all := r.Detail + "\n" + r.Votes
		for _, trouble := range r.Troubles {
			all += fmt.Sprintf("\n%s %s %s", trouble.Headline, trouble.Detail, trouble.Steps)
			if len(trouble.Steps) == 0 || len(trouble.Nodes) == 0 || trouble.Kind == "" || trouble.Level == Well {
				t.Errorf("%s: %+v lacks something", name, trouble)
			}
		}
		if r.Level != c.level || r.Headline != c.headline {
			t.Errorf("%s: got %v, %q; want %v, %q", name, r.Level, r.Headline, c.level, c.headline)
		}
		for _, text := range c.mentions {
			if !strings.Contains(all, text) {
				t.Errorf("%s: %q is not in %q", name, text, all)
			}
		}
	}
}

func TestSince(t *testing.T) {
	for status, want := range map[string]int64{
		up + "\n" + up + "\n" + down + "down_seconds=720":                        720,
		up + "\n" + up + "\n" + down:                                             -1,
		up + "leader_seconds=0\n" + down + "down_seconds=9\n" + down:             1,
		up + "aof_last_write_status=err disk_full_seconds=60\n" + up + "\n" + up: 60,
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

func TestNames(t *testing.T) {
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
		for _, a := range strings.Fields(addresses) {
			nodes = append(nodes, Node{Address: a})
		}
		shorten(nodes)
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

func TestWhatIsSaidOfMissingNodes(t *testing.T) {
	for want, lines := range map[string][]string{
		"Acknowledged writes are safe.":     {up + "raft_leader=", down, down},
		"safe, but for the last ones":       {up + "raft_leader= appendfsync=everysec", down, down},
		"in memory only: do not stop fox1.": {up + "raft_leader= aof_enabled=0", down, down},
		"because older version: update it.": {up, up, down + "trouble=older~version:~update~it"},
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
