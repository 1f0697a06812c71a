package core

import (
	"bytes"
	"strings"
	"testing"
)

func (n *node) bloomPayload(key string) string {
	rec, _ := n.e.data.dbs[0].space.Get([]byte(key))
	return string(payloadForReplicas(rec))
}

func TestBloomFiltersStartAtLevel5(t *testing.T) {
	n := newNode(t)
	n.want("SET first 1", "+OK") // This write raises the feature level.
	n.want("BF.ADD k a", ":1")
	for _, test := range []struct {
		args []string
		want string
	}{
		{[]string{"RESTORE", "k", "0", n.bloomPayload("k")}, "-ERR Bad data format: there are no Bloom filters here"},
		{[]string{"BF.ADD", "k", "a"}, "-ERR unknown command"},
		{[]string{"CLUSTERSCAN", "0", "TYPE", "MBbloom--"}, "-ERR unknown type name"},
	} {
		if got := newNode(t).atLevel(4, test.args...); !strings.HasPrefix(got, test.want) {
			t.Errorf("%s replies %q", test.args[0], got)
		}
	}
}

func TestBloomDefaultsAreSettings(t *testing.T) {
	n := newNode(t)
	n.batch.SetSettings(map[string]string{"bf-error-rate": "0.1", "bf-initial-size": "7", "bf-expansion-factor": "0"})
	n.apply()
	n.e = mustRestore(t, snapshotBytes(t, n.e))
	n.want("BF.ADD k a", ":1")
	n.want("BF.DEBUG k", "*2 $6 size:1 $65 bytes:8 bits:64 hashes:4 hashwidth:64 capacity:7 size:1 ratio:0.1")
}

func TestBloomGrowthThatDoesNotFitChangesNothing(t *testing.T) {
	n := newNode(t)
	n.want("SET first 1", "+OK")
	n.want("BF.RESERVE k 0.01 2 EXPANSION 32768", "+OK")
	var fill strings.Builder
	for i := range int64(70_000) {
		fill.Write(appendInt([]byte(" "), i))
	}
	before, limit := n.bloomPayload("k"), MemoryLimit{Bytes: 8 << 20}
	n.want("BF.RESERVE large 0.01 2000 EXPANSION 32768", "+OK")
	for _, line := range []string{"BF.MADD large" + fill.String(), "BF.RESERVE new 0.01 100000000"} {
		if got := n.applyWithLimit(limit, pipelineOf(line)); !strings.HasPrefix(got, "-OOM") {
			t.Errorf("%.20s replies %.40q", line, got)
		}
	}
	n.applyWithLimit(limit, transactionOf("BF.ADD k a", "BF.RESERVE new 0.01 100000000"))
	n.want("BF.CARD large", ":0")
	n.want("EXISTS new", ":0")
	if n.bloomPayload("k") != before {
		t.Error("a transaction that does not fit has changed the filter")
	}
}

func TestSnapshotKeepsABloomFilterThatChanges(t *testing.T) {
	n := newNode(t)
	n.want("SET first 1", "+OK")
	n.want("BF.INSERT k CAPACITY 400000000 ITEMS a", "*1 :1")
	s := n.e.Snapshot()
	defer s.Release()
	n.want("BF.ADD k b", ":1")
	var written bytes.Buffer
	if _, err := s.WriteTo(&written); err != nil || written.Len() > 1<<20 {
		t.Fatalf("the snapshot has %d bytes: %v", written.Len(), err)
	}
	n.want("BF.MEXISTS k a b", "*2 :1 :1")
	n.e = mustRestore(t, written.Bytes())
	n.want("BF.MEXISTS k a b", "*2 :1 :0")
}

func TestFeedHasOnlyTheChangeOfABloomFilter(t *testing.T) {
	n := newNode(t)
	n.batch.Feed(FeedOn)
	n.apply()
	log := n.e.FeedLog()
	for _, step := range []struct {
		line string
		has  bool
	}{
		{"BF.INSERT k CAPACITY 1000000 ITEMS a", true}, {"BF.ADD k a", false}, {"BF.MADD k a b", true},
		{"BF.RESERVE other 0.01 1000000", true}, {"BF.LOADCHUNK k 2 x", true}, {"BF.CARD k", false},
	} {
		before := log.Last()
		n.do(args(step.line))
		if size := log.Last() - before; log.NeedsModuleAfter(ModuleBloom, before) != step.has || size > 300 {
			t.Errorf("%s sends %d bytes, and should need the module: %v", step.line, size, step.has)
		}
	}
}

// A Redis primary replicates BF.ADD even if its full filter refused the item, so that error must not stop replication.
func TestPrimaryAddsToAFullBloomFilter(t *testing.T) {
	n := newNode(t)
	n.becomeReplica("BF.RESERVE k 0.01 1 NONSCALING", "BF.ADD k a", "BF.ADD k b", "BF.MADD k c d", "SET after 1")
	n.want("BF.MEXISTS k a b", "*2 :1 :0")
	n.want("GET after", "$1 1")
}

func TestBloomFilterThatIsFullOnlyOnTheReplicaStopsReplication(t *testing.T) {
	type settings = map[string]string
	const add, insert = "BF.MADD k a b c", "BF.INSERT k NONSCALING ITEMS a b c"
	reported := settings{"primary:bf-initial-size": "1", "primary:bf-expansion-factor": "0"}
	for _, c := range []struct {
		level              int
		expansion, command string
		reported           settings
		stops              bool
	}{
		{5, "0", add, nil, false},
		{6, "0", add, nil, true},
		{6, "0", add, reported, false},
		{6, "0", add, settings{"primary:bf-initial-size": "9", "primary:bf-expansion-factor": "0"}, true},
		{6, "2", insert, nil, true},
		{6, "2", "BF.INSERT k NONSCALING CAPACITY 1 ITEMS a b c", nil, false},
	} {
		n := newNode(t)
		n.e = New(Options{Level: c.level})
		apply := func() { n.batch.SetLevel(c.level); n.apply() }
		n.batch.SetSettings(settings{"bf-initial-size": "1", "bf-expansion-factor": c.expansion})
		n.batch.SetSettings(c.reported)
		n.batch.Follow("redis", 6379)
		apply()
		n.batch.BeginCopy(n.e.Following().Began)
		apply()
		n.batch.FromSource()
		n.batch.Leads(n.e.Following().Began, 0, 1, 0)
		n.batch.Exec(0, nil, []Queued{{0, args(c.command)}})
		apply()
		if fault := n.e.Following().Fault; strings.Contains(fault, "filter is full") != c.stops {
			t.Errorf("%+v: the fault is %q", c, fault)
		}
	}
}

// Each added item allocates 4 MB of filter pages. That cost must count, so that the script becomes long and can be
// killed.
func TestBloomPageAllocationIsMeteredInScripts(t *testing.T) {
	for _, adds := range []string{
		"redis.call('BF.INSERT', 'k', 'CAPACITY', 200000, 'ERROR', '1e-300', 'ITEMS', 'a')",
		"redis.call('BF.RESERVE', 'k', '1e-300', 200000) redis.call('BF.ADD', 'k', 'a')",
	} {
		n, isLong := newNode(t), false
		n.want("SET first 1", "+OK")
		n.e.OnLong(50_000, func(LongScript, bool) Verdict { isLong = true; return Keep })
		script := "for i = 1, 5 do " + adds + " redis.call('DEL', 'k') end return 1"
		if got := n.atLevel(5, "EVAL", script, "0"); got != ":1\r\n" || !isLong {
			t.Errorf("%s replies %q, and is long: %v", adds, got, isLong)
		}
	}
}
