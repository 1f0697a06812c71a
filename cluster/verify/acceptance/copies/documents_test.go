package copies

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

func startOne(t *testing.T) *harness.Node { return harness.Start(t, 1).Nodes[0] }

// waitForText calls ask repeatedly until its result contains text.
func waitForText(t *testing.T, text string, ask func() string) {
	t.Helper()
	within(t, harness.WaitMax, text, func() error {
		if got := ask(); !strings.Contains(got, text) {
			return fmt.Errorf("there is %q", got)
		}
		return nil
	})
}

// replyOf returns a function that sends a command to a server, and returns the reply and the error formatted as one
// string.
func replyOf(addr string, args ...string) func() string {
	return func() string { return fmt.Sprint(harness.Ask(addr, args...)) }
}

func replicaOf(t *testing.T, replica, master string) {
	host, port, _ := net.SplitHostPort(master)
	ask(t, dial(t, replica), "REPLICAOF", host, port)
}

// JSON documents are copied between clusters by every supported method. An exported RDB file has no search indexes, so
// only an import from the running cluster brings the index.
//
//ci:race
func TestDocumentsAreCopied(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, to := startOne(t), startOne(t)
	long := `{"n":2,"list":[` + strings.Repeat(`{"a":1.50},`, 2000) + `null]}`
	do(t, from, "JSON.SET", "d:1", "$", `{"n":1,"tag":"Ü"}`)
	do(t, from, "JSON.SET", "d:2", "$", long)
	do(t, from, strings.Fields(`FT.CREATE i ON JSON PREFIX 2 d: e: LANGUAGE german SCORE 0.5 STOPWORDS 0 SCHEMA
		$.n AS n NUMERIC SORTABLE $.tag AS tag TAG CASESENSITIVE INDEXMISSING $.t AS t TEXT WEIGHT 2 NOSTEM SORTABLE UNF
		$.v AS v VECTOR HNSW 8 TYPE FLOAT32 DIM 4 DISTANCE_METRIC L2 M 8 $.g AS g GEO NOINDEX`)...)
	do(t, from, "FT.ALIASADD", "other", "i")
	imports := func(code int, want string, args ...string) {
		t.Helper()
		out := foxtail(t, code, append([]string{"import", "--to", to.Addr()}, args...)...)
		if !strings.Contains(out, want) {
			t.Errorf("import %s: %s", args, out)
		}
	}
	file, address := filepath.Join(t.TempDir(), "dump.rdb"), "redis://"+from.Addr()
	foxtail(t, 0, "export", "--from", from.Addr(), file)
	imports(0, "keys: 2", file)
	imports(1, `index "i" in database 0 is missing`, "--verify", address)
	imports(0, "keys: 0; indexes: 1 (", "--indexes-only", address)
	imports(0, "the same: 3", "--verify", address)
	waitForText(t, "d:2", replyOf(to.Addr(), "FT.SEARCH", "other", "@n:[2 2]", "NOCONTENT"))
	do(t, to, "JSON.SET", "d:1", "$.n", "7")
	do(t, to, "FT.ALTER", "i", "SCHEMA", "ADD", "$.x", "TAG")
	imports(1, "the same: 1; different: 2", "--verify", address)
	imports(0, "keys: 2; indexes: 1 (", "--replace", address)
	imports(0, "the same: 3", "--verify", address)

	replicaOf(t, to.Addr(), from.Addr())
	waitForText(t, "master_link_status:up", replyOf(to.Addr(), "INFO", "replication"))
	do(t, from, "JSON.NUMINCRBY", "d:1", "$.n", "10")
	do(t, from, "RENAME", "d:2", "d:3")
	waitForText(t, long, replyOf(to.Addr(), "JSON.GET", "d:3"))
	waitForText(t, "[11]", replyOf(to.Addr(), "JSON.GET", "d:1", "$.n"))
}

func TestSuggestionsAndSynonymsAreCopied(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	from, to := startOne(t), startOne(t)
	doAll(t, from, "FT.CREATE i SCHEMA t TEXT n NUMERIC", "FT.SYNUPDATE i g fox vixen", "FT.ADD i d 1 FIELDS t fox",
		"FT.SUGADD s Lamp 1 PAYLOAD first")
	foxtail(t, 0, "import", "--to", to.Addr(), "redis://"+from.Addr())
	wantKeys(t, to, "i", "vixen", "d")
	wantTexts(t, foxtail(t, 0, "import", "--to", to.Addr(), "--verify", "redis://"+from.Addr()), "the same: 3")

	do(t, to, "FLUSHALL")
	replicaOf(t, to.Addr(), from.Addr())
	waitForText(t, "first", replyOf(to.Addr(), "FT.SUGGET", "s", "la", "WITHPAYLOADS"))
	doAll(t, from, "FT.SUGADD s Ladder 1", "FT.ADD i d 1 REPLACE FIELDS t owl")
	waitForText(t, "Ladder", replyOf(to.Addr(), "FT.SUGGET", "s", "la"))
	waitForText(t, "owl", replyOf(to.Addr(), "HGET", "d", "t"))
}

// wantKeys checks the keys that a query finds, sorted by the field n.
func wantKeys(t *testing.T, n *harness.Node, index, query, want string) {
	t.Helper()
	v, err := harness.Ask(n.Addr(), "FT.SEARCH", index, query, "NOCONTENT", "SORTBY", "n")
	if err != nil || len(v.Elems) == 0 {
		t.Fatalf("%s in %s: %v, %v", query, index, v, err)
	}
	var keys []string
	for _, key := range v.Elems[1:] {
		keys = append(keys, key.Str)
	}
	if got := strings.Join(keys, " "); got != want {
		t.Errorf("%s in %s: %q, want %q", query, index, got, want)
	}
}

// An operator drops an index and its documents by mistake. foxtail log finds that entry in the backup, and a restore to
// the previous entry must bring back everything, both from the backup's snapshot and from its log.
func TestDroppedIndexIsRestoredFromBackup(t *testing.T) {
	t.Parallel()
	n, restored, dest := startOne(t), harness.NewNode(t, "restored"), filepath.Join(t.TempDir(), "backup")
	backUpAfter := func(lines ...string) {
		for _, line := range lines {
			do(t, n, strings.Fields(line)...)
		}
		foxtail(t, 0, "backup", "--from", n.Addr(), dest)
	}
	backUpAfter("FT.CREATE j ON JSON PREFIX 1 j: SCHEMA $.n AS n NUMERIC", "FT.ALIASADD alias j",
		`JSON.MSET j:1 $ {"n":1,"t":"a"} j:2 $ {"n":2,"t":"a"} j:3 $ {"n":3}`)
	backUpAfter("FT.ALTER j SCHEMA ADD $.t AS t TAG", "JSON.NUMINCRBY j:1 $.n 10",
		"FT.CREATE h PREFIX 1 h: SCHEMA n NUMERIC w TEXT", "HSET h:1 n 1 w foxes", "FT.DROPINDEX j DD")

	lines := strings.Split(strings.TrimSpace(foxtail(t, 0, "log", dest, "--keys", "j:2")), "\n")
	log := lines[len(lines)-1]
	var entry int
	if _, err := fmt.Sscan(log, new(string), new(string), &entry); err != nil || !strings.Contains(log, "DROPINDEX") {
		t.Fatalf("the log has %q, %v", log, err)
	}
	before := fmt.Sprint(entry - 1)
	foxtail(t, 0, "restore", dest, "--at", before, "--dir", restored.Dir)
	restored.Start()
	restored.WaitReady()
	wantKeys(t, restored, "alias", "@t:{a}", "j:2 j:1")
	wantKeys(t, restored, "h", "fox", "h:1")

	do(t, n, strings.Fields("FT.CREATE again ON JSON SCHEMA $.n AS n NUMERIC")...)
	foxtail(t, 0, "restore", dest, "--at", before, "--keys", "j:[13]", "--to", n.Addr(), "--replace")
	wantKeys(t, n, "again", "*", "j:3 j:1")
}

// Replication to a Redis without the JSON module stops at the first JSON document. The replica must keep its data, and
// its log must give the reason.
func TestReplicaWithoutJSONModuleKeepsItsData(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	// Without an AOF, no child process writes into the directory after Redis exits.
	addr, dir := redisServer(t, "--logfile", "log", "--appendonly", "no")
	if !canFollow(t, dial(t, addr)) || !strings.Contains(replyOf(addr, "JSON.GET", "a")(), "unknown command") {
		t.Skip("the server is too old, or knows JSON")
	}
	n := startOne(t)
	replicaOf(t, addr, n.Addr())
	waitForText(t, "master_link_status:up", replyOf(addr, "INFO", "replication"))
	do(t, n, "SET", "a", "before")
	waitForText(t, "before", replyOf(addr, "GET", "a"))
	do(t, n, "JSON.SET", "doc", "$", "{}")
	do(t, n, "SET", "a", "after")
	const why = `in database 0 is a JSON document`
	waitForText(t, why, func() string {
		log, err := os.ReadFile(filepath.Join(dir, "log"))
		return fmt.Sprint(string(log), err)
	})
	waitForText(t, why, n.Log)
	if got := replyOf(addr, "GET", "a")(); !strings.Contains(got, "before") {
		t.Errorf("the replica has %s", got)
	}
	do(t, n, "DEL", "doc")
	waitForText(t, "after", replyOf(addr, "GET", "a"))
}

// A replica that does not announce support for JSON receives documents if repl-json is set to yes.
func TestReplJSONEnablesReplicationOfDocuments(t *testing.T) {
	t.Parallel()
	n := startOne(t)
	do(t, n, "JSON.SET", "doc", "$", `{"n":1}`)
	do(t, n, "CONFIG", "SET", "repl-json", "yes")
	conn, err := net.Dial("tcp", n.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	conn.SetDeadline(time.Now().Add(harness.WaitMax))
	fmt.Fprint(conn, "SYNC\r\n")
	var got []byte
	readUntil := func(text string) {
		t.Helper()
		for piece := make([]byte, 4096); !strings.Contains(string(got), text); {
			size, err := conn.Read(piece)
			got = append(got, piece[:size]...)
			if err != nil {
				t.Fatalf("no %q in %q: %v", text, got, err)
			}
		}
	}
	readUntil(`{"n":1}`)
	do(t, n, "JSON.NUMINCRBY", "doc", "$.n", "2")
	readUntil(string(client.AppendCommand(nil, "JSON.NUMINCRBY", "doc", "$.n", "2")))
}

// mockRedis starts a fake Redis server, which answers each command with the raw RESP bytes that reply returns.
func mockRedis(t *testing.T, reply func(args []client.Value) string) (addr string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go func() {
				defer conn.Close()
				in := bufio.NewReader(conn)
				for v, err := client.ReadReply(in, 0); err == nil; v, err = client.ReadReply(in, 0) {
					conn.Write([]byte(reply(v.Elems)))
				}
			}()
		}
	}()
	return l.Addr().String()
}

// A fake primary sends an RDB file and a replication stream like those of Redis 8. The file has JSON documents and one
// search index, and the stream creates a second index.
func TestDocumentsAndIndexesReplicateFromRedis(t *testing.T) {
	t.Parallel()
	const file = "REDIS0012" + "\xf7\x81\x7e\xdf\xe2\x9d\xd7\xb1\xd0\x18\x02\x01\x02\x01\x05\x03old\x00" +
		"\x07\x03d:1\x81\x45\xe2\x52\x38\xdf\x91\x2c\x03\x05\x07{\"n\":1}\x00" +
		"\x07\x03d:2\x81\x45\xe2\x52\x38\xdf\x91\x2c\x04\x05\x04\xa1\x61n\x02\x00" +
		"\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	stream := fmt.Appendf(nil, "+FULLRESYNC %s 0\r\n$%d\r\n%s", strings.Repeat("a", 40), len(file), file)
	for line := range strings.Lines(`SELECT 0
		FT._CREATEIFNX new ON JSON SCHEMA $.n AS n NUMERIC
		_FT._ALIASADDIFNX other new
		FT._ALTERIFNX old SCHEMA ADD b TAG
		FT.NOSUCH x
		MULTI
		JSON.NUMINCRBY d:1 $.n 4
		FT._DROPINDEXIFX old _FORCEKEEPDOCS
		EXEC
		JSON.SET d:3 . {"n":6}`) {
		stream = client.AppendCommand(stream, strings.Fields(line)...)
	}
	n := startOne(t)
	replicaOf(t, n.Addr(), mockRedis(t, func(args []client.Value) string {
		switch {
		case args[0].Str == "PSYNC":
			return string(stream)
		case len(args) > 1 && strings.EqualFold(args[1].Str, "ack"):
			return ""
		}
		return "+OK\r\n"
	}))
	waitForText(t, "d:3", replyOf(n.Addr(), "FT.SEARCH", "other", "@n:[6 6]"))
	if v, err := harness.Ask(n.Addr(), "FT.SEARCH", "new", "@n:[2 5]"); err != nil || len(v.Elems) != 5 {
		t.Errorf("the documents of the copy are %v, %v", v, err)
	}
	waitForText(t, "search indexes (1) were not read", n.Log)
	waitForText(t, "there is no FT.NOSUCH here", n.Log)
}
