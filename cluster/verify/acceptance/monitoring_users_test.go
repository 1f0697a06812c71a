package acceptance

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// These are the ACL rules that docs/operate/monitoring.md gives.
const (
	prometheusRules = "+info"
	slowLogRules    = "+slowlog|len +slowlog|get +multi +exec"
	watcherRules    = "+raft|status +raft|history +info"
)

// monitoredNode is a node with an HTTP port, at which every new session must log in.
type monitoredNode struct {
	t        *testing.T
	admin    *harness.Conn
	httpAddr string
}

func startMonitoredNode(t *testing.T, args ...string) monitoredNode {
	t.Helper()
	port := fmt.Sprint(harness.FreePort(t))
	c := harness.Start(t, 1, append(args, "--http-port", port)...)
	admin, err := harness.Dial(c.Nodes[0].Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { admin.Close() })

	n := monitoredNode{t, admin, "127.0.0.1:" + port}
	n.do("CONFIG SET requirepass node-secret")
	n.do("CONFIG RESETSTAT")
	return n
}

func (n monitoredNode) do(line string) client.Value {
	n.t.Helper()
	reply, err := n.admin.Do(strings.Fields(line)...)
	if err != nil || reply.IsError() {
		n.t.Fatalf("%s: %v, %v", line, reply, err)
	}
	return reply
}

// setRules replaces the permissions of the user ann, whose password is "secret".
func (n monitoredNode) setRules(rules string) {
	n.t.Helper()
	n.do("ACL SETUSER ann on >secret -@all " + rules)
}

func (n monitoredNode) expectPage(url string, status int, mention string) {
	n.t.Helper()
	if err := page("http://"+url, nil, status, mention); err != nil {
		n.t.Error(err)
	}
}

// errorCounter matches the counters of errors in INFO that are not zero.
var errorCounter = regexp.MustCompile(`(total_error_replies:|errorstat_\w+:count=|(rejected|failed)_calls=)[1-9]\d*`)

// expectErrors checks that the entries of ACL LOG and the nonzero error counters of INFO equal the sorted list want. It
// then resets the log and the counters.
func (n monitoredNode) expectErrors(after string, want ...string) {
	n.t.Helper()
	got := errorCounter.FindAllString(n.do("INFO everything").Str, -1)
	for _, entry := range n.do("ACL LOG").Elems {
		i := slices.IndexFunc(entry.Elems, func(field client.Value) bool { return field.Str == "object" })
		got = append(got, "denied "+entry.Elems[i+1].Str)
	}

	slices.Sort(got)
	if !slices.Equal(got, want) {
		n.t.Errorf("after %s, the node has recorded %q, want %q", after, got, want)
	}

	n.do("CONFIG RESETSTAT")
	n.do("ACL LOG RESET")
}

func TestMonitoringDoesNotRaiseErrorCounters(t *testing.T) {
	t.Parallel()
	n := startMonitoredNode(t)

	for rules, metric := range map[string]string{
		prometheusRules:                      "redis_up 1",
		prometheusRules + " +multi":          "redis_up 1",
		prometheusRules + " +multi +exec":    "redis_up 1",
		prometheusRules + " " + slowLogRules: "redis_slowlog_length ",
		watcherRules:                         "redis_up 1",
	} {
		n.setRules(rules)
		n.expectPage("ann:secret@"+n.httpAddr+"/metrics", 200, metric)
		n.expectErrors("a scrape with " + rules)
	}

	n.expectPage(n.httpAddr+"/console.json?details=1", 401, "NOAUTH")
	n.expectErrors("a poll of the login page")

	n.do("ACL SETUSER default nopass -@all +raft|status +info +config|resetstat +acl|log")
	n.expectPage(n.httpAddr+"/console.json?details=1", 200, `"hasHistory":false`)
	n.expectErrors("a poll of the console without its optional parts")
}

func TestRefusalsOverHTTPAreRecorded(t *testing.T) {
	t.Parallel()
	restPort := fmt.Sprint(harness.FreePort(t))
	n := startMonitoredNode(t, "--rest-port", restPort)
	n.setRules("+ping")

	n.expectPage("ann:wrong@"+n.httpAddr+"/metrics", 401, "WRONGPASS")
	n.expectErrors("a wrong password",
		"denied AUTH", "errorstat_WRONGPASS:count=1", "failed_calls=1", "total_error_replies:1")

	n.expectPage("ann:secret@"+n.httpAddr+"/metrics", 403, "NOPERM")
	n.expectErrors("a refused scrape", "denied info")

	n.expectPage("ann:secret@127.0.0.1:"+restPort+"/kv/greeting", 403, "NOPERM")
	n.expectErrors("a refused request of the HTTP API",
		"denied getmeta", "errorstat_NOPERM:count=1", "rejected_calls=1", "total_error_replies:1")
}

func TestStatusSuggestsAnotherUserToAWatcher(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	c := harness.Start(t, 1)
	do(t, c.Nodes[0], append([]string{"ACL", "SETUSER", "ann", "on", ">secret"}, strings.Fields(watcherRules)...)...)
	do(t, c.Nodes[0], "SET", "large", strings.Repeat("x", 1<<20))
	do(t, c.Nodes[0], "CONFIG", "SET", "maxmemory", "1")
	statusSays(t, 2, `redis-cli --user "\$\{ADMIN_USER:\?\}" --askpass .*CONFIG SET`, "secret", "--user", "ann",
		c.Nodes[0].Addr())
}

func TestMetricsHaveTheUsageThatTheirUserMaySee(t *testing.T) {
	t.Parallel()
	n := startMonitoredNode(t)
	n.do("SET k v")
	n.do("GET k")
	metrics := "ann:secret@" + n.httpAddr + "/metrics"

	n.setRules(prometheusRules)
	n.expectPage(metrics, 200, `foxtail_database_hits_total{db="0"} 1`)
	if _, err := n.admin.Do("CONFIG", "SET", "db0-maxmemory", "1mb noeviction"); err != nil {
		t.Fatal(err)
	}
	n.expectPage(metrics, 200, `foxtail_database_unevictable_bytes{db="0"} `)
	if page("http://"+metrics, nil, 200, `foxtail_database_unevictable_bytes{db="0"} 0`) == nil {
		t.Error("the key of a database without eviction counts as evictable")
	}
	if page("http://"+metrics, nil, 200, "foxtail_user_") == nil {
		t.Error("a user with only INFO sees the figures of other users")
	}

	n.setRules(prometheusRules + " +raft|status")
	n.expectPage(metrics, 200, `foxtail_user_commands_total{user="default"} `)
	n.expectErrors("scrapes with and without the figures of users")
}
