package everything

import (
	"bufio"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// notData lists the commands that the benchmark of all commands need not measure, grouped by the reason.
var notData = map[string]string{
	"state of a connection": "asking auth client echo hello ping quit readonly readwrite reset select",
	"administration and monitoring": "acl bgrewriteaof bgsave cluster command commandlog config debug foxtail " +
		"hotkeys info json.debug lastsave latency lolwut module monitor pubsub raft role save shutdown slowlog time",
	"replication":                         "psync replicaof slaveof sync wait waitaof",
	"rare changes of whole databases":     "flushall flushdb swapdb",
	"deployment of scripts and libraries": "function script",
	"SCAN for cluster-mode clients":       "clusterscan",
	"definitions of search indexes": "ft._list ft.aliasadd ft.aliasdel ft.aliaslist ft.aliasupdate ft.alter " +
		"ft.config ft.create ft.drop ft.dropindex ft.explain ft.explaincli ft.info",
}

func startNode(t *testing.T) *runner {
	t.Helper()
	fleet, err := server.NewFleet(t.TempDir(), 18600) // Other tests use other ports.
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := fleet.Close(); err != nil {
			t.Error(err)
		}
	})
	fleet.Foxtail = harness.Binary(t)
	r := &runner{Options: Options{Fleet: fleet, Rounds: 1, Reading: time.Millisecond}, table: &Table{}}
	if r.ours, err = r.startOurs(t.Context()); err != nil {
		t.Fatal(err)
	}
	return r
}

func TestEveryDataCommandHasRows(t *testing.T) {
	rows, names := map[string]int{}, map[string]bool{}
	for _, w := range workloads() {
		if names[w.name] {
			t.Errorf("two rows are named %q", w.name)
		}
		names[w.name] = true
		for _, command := range compile(w.send+";"+w.waiter, size{n: 1}, "").commands {
			rows[strings.ToLower(command)]++
		}
	}
	exempt := map[string]bool{}
	for _, commands := range notData {
		for command := range strings.FieldsSeq(commands) {
			exempt[command] = true
		}
	}
	list, err := client.Ask(t.Context(), startNode(t).ours.Addr, nil, []string{"COMMAND", "LIST"})
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range list.Elems {
		if !strings.Contains(v.Str, "|") && !exempt[v.Str] && rows[v.Str] < 2 {
			t.Errorf("%s needs a row at a small and a large size, or a reason in notData", v.Str)
		}
		delete(exempt, v.Str)
	}
	for command := range exempt {
		t.Errorf("notData lists %s, which is not a command", command)
	}
}

// Each workload runs three times on one key, which reveals a workload that fails or that consumes its own data. The
// workloads with large values run only with TEST_LONG=1.
func TestEveryRowRuns(t *testing.T) {
	r := startNode(t)
	for i, w := range workloads() {
		if i%2 == 1 && !testmain.IsLong() {
			continue
		}
		w.keys = 1
		s := &session{workload: w, server: r.ours}
		err := s.open(t.Context(), 1)
		value := ""
		if err == nil {
			value, err = s.askValue()
		}
		s.compile(value)
		for pass := 0; pass < 3 && err == nil; pass++ {
			err = errors.Join(s.exchange(s.befores, 1, 1, true), s.measured(1), s.exchange(s.afters, 1, 1, true))
			s.serial++
		}
		s.close()
		if err != nil {
			t.Errorf("%s: %v", w.name, err)
		}
	}
	file, result := rdbFiles[1], Result{}
	file.keys = connections
	if err := r.loadRDB(t.Context(), file, &result); err != nil || result.Ours <= 0 {
		t.Errorf("%s: %+v, %v", file.name, result, err)
	}
}

func TestRowsWithoutDataOrWithErrorsFail(t *testing.T) {
	tier.Medium(t)
	r := startNode(t)
	for send, want := range map[string]string{"LPOP k%k": "LPOP found no data", "INCR k%k": "WRONGTYPE"} {
		w := workload{row{send: send, setup: listFill}, size{n: 2, keys: connections}}
		if err := r.compare(t.Context(), w, &Result{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", send, err, want)
		}
	}
}

func TestRepliesAreChecked(t *testing.T) {
	for reply, want := range map[string]bool{
		"+OK": false, ":1": false, "$1\r\na": false, "*1\r\n:0": false, "*2\r\n:1\r\n$-1": false,
		":0": true, "$-1": true, "*0": true, "*-1": true, "*1\r\n:-2": true, "*1\r\n$-1": true,
	} {
		length, empty, err := skipReply(bufio.NewReader(strings.NewReader(reply+"\r\n")), false)
		if err != nil || empty != want || length != len(reply)+2 {
			t.Errorf("%q: length %d, empty %v, %v", reply, length, empty, err)
		}
	}
	_, _, err := skipReply(bufio.NewReader(strings.NewReader("*2\r\n+OK\r\n-ERR inner\r\n")), false)
	if err != client.ReplyError("ERR inner") {
		t.Errorf("an error inside an array gives %v", err)
	}
}

func TestTemplateNotation(t *testing.T) {
	got := compile("A k%k %N*( m%i %o ) 'x; %k'; B %M %n:%j:%e %v", size{n: 2}, "value").
		append(nil, operation{key: 7, element: 1, inPass: 3, serial: 9})
	want := client.AppendCommand(nil, "A", "k7", "m0", "1", "m1", "2", "x; %k")
	if want = client.AppendCommand(want, "B", "1", "9:3:1", "value"); string(got) != string(want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestMeanCountsOnlyRowsComparedWithTheReference(t *testing.T) {
	table := Table{Reference: "Redis server v=7.0.15", Results: []Result{
		{Name: "slow", Ratio: 0.5}, {Name: "fast", Ratio: 8}, {Name: "own", Ours: 1, Lacking: true},
		{Name: "once", Ratio: 0.1, Plain: true}, {Name: "broken", Err: errors.New("no reply")},
	}}
	want := `(?s)NOT Redis 8\.8.*lacks.*own.*once.*fast.*slow.*broken +FAILED.*` +
		`geometric mean 2\.00 of 2 rows; 1 below 1\.00; worst 0\.50: slow\n$`
	if !regexp.MustCompile(want).MatchString(table.String()) || table.Err() == nil {
		t.Errorf("error %v, table:\n%s", table.Err(), &table)
	}
}
