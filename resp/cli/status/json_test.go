package status

import (
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/cli/access"
)

// askJSON returns the output of --json for some addresses, and the exit code.
func askJSON(t *testing.T, addresses ...string) (text string, code int) {
	t.Helper()
	a := asker{wantsUsage: true}
	for _, addr := range addresses {
		a.nodes = append(a.nodes, &access.Node{Addr: addr})
	}
	var out strings.Builder
	code = a.show(t.Context(), jsonLines{&out})
	if !json.Valid([]byte(out.String())) {
		t.Fatalf("the output is no JSON: %s", &out)
	}
	return out.String(), code
}

func replying(t *testing.T, reply string) (addr string) {
	return serve(t, func(string) string { return reply })
}

// closedPort is an address at which nothing listens, because no socket can have port 0.
const closedPort = "127.0.0.1:0"

func TestJSONNamesADeadNodeWhateverTheFirstAddressDoes(t *testing.T) {
	frozen := serve(t, func(string) string { return "" })
	isolated := replying(t, members(strings.ReplaceAll(first, " ok", " no-leader"),
		strings.Replace(second, "state up", "state down", 1), gone))
	led := replying(t, members(first, second, gone))
	got, code := askJSON(t, frozen, closedPort, isolated, led)
	for _, want := range []string{
		`{"asked":"` + led + `","report":{"level":"warning",`, `"mayFail":0,"outages":[],`,
		`{"kind":"node-down","level":"warning","headline":"10.0.0.3 is down",`, `"action":"start-node","nodes":["cc"]`,
		`"state":"up","role":"leader","version":"0.1.0","voter":true,"shard":1,"lag":0,"keys":7,` +
			`"dataBytes":9800000000,`,
		`"lag":null,"keys":null,"dataBytes":null,"maxmemoryBytes":null,"processBytes":null,"diskFreeBytes":null,` +
			`"fsyncMeanUsec":null,"clients":null,"opsPerSecond":null,"uptimeSeconds":null}`,
		`{"id":"cc","name":"10.0.0.3","address":"10.0.0.3:6379","state":"down","role":"",`,
	} {
		if code != exitWarning || !strings.Contains(got, want) {
			t.Errorf("exit code %d and %s, want %d and %s", code, got, exitWarning, want)
		}
	}
}

func TestMemberIsPreferredToAnEmptyNode(t *testing.T) {
	empty := replying(t, members("id dd state up serving_reads no-leader serving_writes no-leader"))
	survivor := replying(t, members(strings.ReplaceAll(first, " ok", " no-leader"),
		strings.Replace(second, "state up", "state down", 1), gone))
	if got, _ := askJSON(t, empty, survivor); !strings.Contains(got, `"asked":"`+survivor+`"`) {
		t.Errorf("want the status of %s, got %s", survivor, got)
	}
}

func TestNodeOfAnotherClusterIsReportedAndNotPreferred(t *testing.T) {
	stranger := replying(t, members(serves+"id dd address 10.0.0.3:6379 number 1 state up voter 1 role leader"))
	healthy := replying(t, members(first, second, third))
	survivor := replying(t, members(strings.ReplaceAll(first, " ok", " no-leader"),
		strings.Replace(second, "state up", "state down", 1), gone))
	for member, want := range map[string]int{healthy: exitWarning, survivor: exitFailure} {
		got, code := askJSON(t, stranger, member)
		if code != want || !strings.Contains(got, `"asked":"`+member+`"`) ||
			strings.Count(got, `"kind":"different-clusters"`) != 1 {
			t.Errorf("exit code %d, want %d, the status of %s and the other cluster: %s", code, want, member, got)
		}
	}
}

func TestJSONTellsARefusedLoginFromAnOutage(t *testing.T) {
	for reply, want := range map[string]int{
		"WRONGPASS \xff": exitLogin, "NOAUTH x": exitLogin, "NOPERM x": exitLogin, "DENIED x": exitLogin,
		"ERR AUTH <password> called": exitLogin, "ERR max number of clients reached": exitFailure,
	} {
		got, code := askJSON(t, closedPort, replying(t, "-"+reply+"\r\n"))
		isNamed := strings.Contains(got, `"kind":"login-refused"`)
		if code != want || isNamed != (want == exitLogin) || !strings.Contains(got, `"kind":"no-reply"`) ||
			!strings.HasPrefix(got, `{"asked":null,`) || !strings.HasSuffix(got, `"nodes":[],"usage":null}`+"\n") {
			t.Errorf("%s: exit code %d, want %d: %s", reply, code, want, got)
		}
	}
}

// keyPaths returns the path of each key in a JSON value, such as "nodes[].id".
func keyPaths(prefix string, value any) (paths []string) {
	switch value := value.(type) {
	case map[string]any:
		for key, inner := range value {
			path := strings.TrimPrefix(prefix+"."+key, ".")
			below := keyPaths(path, inner)
			if below == nil {
				below = []string{path}
			}
			paths = append(paths, below...)
		}
	case []any:
		for _, element := range value {
			paths = append(paths, keyPaths(prefix+"[]", element)...)
		}
	}
	slices.Sort(paths)
	return slices.Compact(paths)
}

// A key may be added to this list and to the manual, but never renamed or removed.
func TestJSONKeysAreStableAndDocumented(t *testing.T) {
	want := strings.Fields(`asked
		nodes[].address nodes[].clients nodes[].dataBytes nodes[].diskFreeBytes nodes[].fsyncMeanUsec nodes[].id
		nodes[].keys nodes[].lag nodes[].maxmemoryBytes nodes[].name nodes[].opsPerSecond nodes[].processBytes
		nodes[].role nodes[].shard nodes[].state nodes[].uptimeSeconds nodes[].version nodes[].voter
		nodes[].demoted nodes[].site nodes[].standby
		report.detail report.headline report.level report.mayFail
		report.outages[].nodes report.outages[].reads report.outages[].seconds report.outages[].shard
		report.outages[].writes
		report.troubles[].detail report.troubles[].headline report.troubles[].kind report.troubles[].level
		report.troubles[].nodes report.troubles[].runbook report.troubles[].seconds report.troubles[].steps[].action
		report.troubles[].steps[].command report.troubles[].steps[].nodes report.troubles[].steps[].text
		usage.databases[].bytes usage.databases[].db usage.databases[].evicted usage.databases[].full
		usage.databases[].hits usage.databases[].keys usage.databases[].maxmemoryBytes usage.databases[].misses
		usage.databases[].policy usage.historySeconds usage.uncounted usage.uncountedShards
		usage.users[].bytesIn usage.users[].bytesOut usage.users[].commands usage.users[].connections
		usage.users[].name usage.users[].passwords[].connections usage.users[].passwords[].lastLoginMs
		usage.users[].passwords[].lastLogoutMs`)

	text, _ := askJSON(t, replying(t, members(first+usageAt(0), second+" serving_writes paused",
		gone+" site west standby 1 demoted 1")))
	slices.Sort(want)
	var value any
	if err := json.Unmarshal([]byte(text), &value); err != nil {
		t.Fatal(err)
	}
	if got := keyPaths("", value); !slices.Equal(got, want) {
		t.Errorf("the keys are %q, want %q", got, want)
	}

	manual, err := os.ReadFile("../../../docs/reference/json.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range want {
		if key := path[strings.LastIndex(path, ".")+1:]; !strings.Contains(string(manual), "`"+key+"`") {
			t.Errorf("the manual lacks %s", path)
		}
	}
}
