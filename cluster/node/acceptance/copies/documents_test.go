package copies

import (
	"bufio"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/client"
)

func startOne(t *testing.T) *harness.Node { return harness.Start(t, 1).Nodes[0] }

// waitForText waits until something that is asked again and again has a text.
func waitForText(t *testing.T, text string, ask func() string) {
	t.Helper()
	within(t, harness.WaitMax, text, func() error {
		if got := ask(); !strings.Contains(got, text) {
			return fmt.Errorf("there is %q", got)
		}
		return nil
	})
}

// replyOf returns a function that asks a server, and returns all words of the reply.
func replyOf(addr string, args ...string) func() string {
	return func() string { return fmt.Sprint(harness.Ask(addr, args...)) }
}

func replicaOf(t *testing.T, replica, master string) {
	host, port, _ := net.SplitHostPort(master)
	ask(t, dial(t, replica), "REPLICAOF", host, port)
}

// Documents go from a cluster to another one by each way, and indexes by an import from the running one.
func TestDocumentsAreCopied(t *testing.T) {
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
	imports(1, `index "i" in database 0 is not there`, "--verify", address)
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

// A Redis without JSON keeps what it has, and its log says why it gets no more.
func TestReplicaWithoutJSON(t *testing.T) {
	t.Parallel()
	addr, dir := redisServer(t, "--logfile", "log", "--appendonly", "no") // no child writes after its end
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

// mockRedis serves commands by a function, which returns the bytes of the reply.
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

// The copy and the stream are those of a Redis 8 that has an index, and gets another one.
func TestFollowRedisWithDocuments(t *testing.T) {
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
