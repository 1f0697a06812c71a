package web

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/laurocaetano/foxtail/resp/client"
)

func TestMetricDefinitionsAreCompleteAndUnique(t *testing.T) {
	names := map[string]bool{}
	for _, r := range table {
		if r.field == "" || r.help == "" || r.kind != gauge && r.kind != counter {
			t.Errorf("%+v lacks a field, help or type", r)
		}
		if names[r.name] || !strings.HasPrefix(r.name, "redis_") && !strings.HasPrefix(r.name, "foxtail_") {
			t.Errorf("%q is there twice, or no name", r.name)
		}
		names[r.name] = true
	}
	if len(names) < 100 {
		t.Errorf("only %d metrics", len(names))
	}
}

// fakeNode returns canned replies to the commands of a scrape, or the error err.
type fakeNode struct {
	err       error
	isUnready bool
	refusal   string // the error reply to the first command, if any
	from      string
	asked     [][]string
}

func (n *fakeNode) Ready(context.Context) error { return n.err }

func (n *fakeNode) DiskBytes() int64 { return 4096 }

func (n *fakeNode) Ask(_ context.Context, from string, commands ...[]string) ([]client.Value, error) {
	n.from, n.asked = from, commands
	bulk := func(texts ...string) (v client.Value) {
		for _, s := range texts {
			v.Elems = append(v.Elems, client.Value{Kind: client.Bulk, Str: s})
		}
		return v
	}
	integer := func(i int64) client.Value { return client.Value{Kind: client.Integer, Int: i} }
	list := func(elems ...client.Value) client.Value { return client.Value{Kind: client.Array, Elems: elems} }
	replies := make([]client.Value, len(commands))
	for i, c := range commands {
		switch c[0] {
		case "INFO":
			replies[i].Str = strings.ReplaceAll(info, "\n", "\r\n")
			if n.isUnready {
				replies[i].Str = strings.Replace(replies[i].Str, "serving_ready:1", "serving_ready:0", 1)
			}
		case "CONFIG":
			replies[i] = bulk("maxclients", "99", "databases", "2", "client-output-buffer-limit", "pubsub 8 4 60")
		case "LATENCY":
			replies[i] = list(list(client.Value{Str: "command"}, integer(1700000000), integer(250), integer(300)))
		case "EXEC":
			replies[i] = list(integer(3), list(list(integer(7002), integer(1700000000), integer(1500))))
		}
	}
	if n.refusal != "" {
		replies[0] = client.Value{Kind: client.ErrorKind, Str: n.refusal}
	}
	return replies, n.err
}

// info is the reply to INFO. Its last peer has the address of a dead member, which must not make the scrape fail.
const info = `# Server
redis_version:7.2.4
server_time_usec:1700000100000000
uptime_in_seconds:100
# Clients
connected_clients:5
# Persistence
rdb_last_bgsave_status:err
# Stats
keyspace_hits:12
latest_fork_usec:2000000
# Commandstats
cmdstat_client|list:calls=4,usec=2500000,usec_per_call=625000.00,rejected_calls=1,failed_calls=2
# Errorstats
errorstat_ERR:count=6
# Latencystats
latency_percentiles_usec_client|list:p50=1.003,p99.9=7.500
reply_times_usec:count=9,sum=2500000,10=1,15=2,20=3,30=4,1000000=8,1500000=9
# Keyspace
db0:keys=10,expires=4,avg_ttl=1500
db9:keys=1,expires=0,avg_ttl=0
# Replication
role:slave
master_host:redis1
master_port:6379
master_link_status:up
master_last_io_seconds_ago:4
master_sync_in_progress:0
slave_read_repl_offset:700
slave_repl_offset:600
slave0:ip=10.0.0.9,port=6380,state=online,offset=1234,lag=2
# Raft
raft_role:leader
serving_ready:1
serving_reads:ok
serving_writes:memory-full
serving_writes_seconds:7
raft_shard:2
raft_leader:10.0.0.1:6379
raft_state_differs:aa,bb
raft_peer0:id=cc,addr=10.0.0.2:6379,role=follower,active=1,match=5,lag=3,fsync_mean_usec=1,level=2,memory=0
raft_peer1:id=dd,addr=10.0.0.3:6379,role=follower,active=0,match=0,lag=unknown,fsync_mean_usec=1,level=2,memory=0
raft_peer2:id=ee,addr=10.0.0.3:6379,role=follower,active=1,match=0,lag=unknown,fsync_mean_usec=1,level=2,memory=0
`

// metrics is the complete output that a scrape of fakeNode must produce.
const metrics = `
foxtail_build_info{go_version="",version=""} 1
foxtail_disk_size_bytes 4096
foxtail_not_serving_seconds{cause="memory-full",kind="writes"} 7
foxtail_ready 1
foxtail_serving{kind="reads"} 1
foxtail_serving{kind="writes"} 0
foxtail_raft_leader_known{shard="2"} 1
foxtail_raft_peer_connected{peer="10.0.0.2:6379"} 1
foxtail_raft_peer_connected{peer="10.0.0.3:6379"} 0
foxtail_raft_peer_lag{peer="10.0.0.2:6379"} 3
foxtail_raft_role{role="candidate"} 0
foxtail_raft_role{role="follower"} 0
foxtail_raft_role{role="leader"} 1
foxtail_raft_role{role="learner"} 0
foxtail_reply_duration_seconds_bucket{le="1"} 8
foxtail_reply_duration_seconds_bucket{le="1e-05"} 1
foxtail_reply_duration_seconds_bucket{le="2e-05"} 3
foxtail_reply_duration_seconds_bucket{le="+Inf"} 9
foxtail_reply_duration_seconds_sum 2.5
foxtail_reply_duration_seconds_count 9
foxtail_snapshot_ok 0
foxtail_state_differs 2
redis_commands_duration_seconds_total{cmd="client|list"} 2.5
redis_commands_failed_calls_total{cmd="client|list"} 2
redis_commands_rejected_calls_total{cmd="client|list"} 1
redis_commands_total{cmd="client|list"} 4
redis_config_client_output_buffer_limit_bytes{class="pubsub",limit="hard"} 8
redis_config_client_output_buffer_limit_bytes{class="pubsub",limit="soft"} 4
redis_config_client_output_buffer_limit_overcome_seconds{class="pubsub",limit="soft"} 60
redis_config_maxclients 99
redis_connected_clients 5
redis_connected_slave_lag_seconds{slave_ip="10.0.0.9",slave_port="6380",slave_state="online"} 2
redis_connected_slave_offset_bytes{slave_ip="10.0.0.9",slave_port="6380",slave_state="online"} 1234
redis_master_last_io_seconds_ago{master_host="redis1",master_port="6379"} 4
redis_master_link_up{master_host="redis1",master_port="6379"} 1
redis_master_sync_in_progress{master_host="redis1",master_port="6379"} 0
redis_slave_read_repl_offset{master_host="redis1",master_port="6379"} 700
redis_slave_repl_offset{master_host="redis1",master_port="6379"} 600
redis_db_avg_ttl_seconds{db="db0"} 1.5
redis_db_avg_ttl_seconds{db="db9"} 0
redis_db_keys{db="db0"} 10
redis_db_keys{db="db1"} 0
redis_db_keys{db="db9"} 1
redis_db_keys_expiring{db="db0"} 4
redis_db_keys_expiring{db="db1"} 0
redis_db_keys_expiring{db="db9"} 0
redis_errors_total{err="ERR"} 6
redis_errors_total{err="BUSY"} 0
redis_errors_total{err="CLUSTERDOWN"} 0
redis_errors_total{err="EXECABORT"} 0
redis_errors_total{err="LOADING"} 0
redis_errors_total{err="MASTERDOWN"} 0
redis_errors_total{err="NOAUTH"} 0
redis_errors_total{err="NOPERM"} 0
redis_errors_total{err="NOSCRIPT"} 0
redis_errors_total{err="NOSPACE"} 0
redis_errors_total{err="OOM"} 0
redis_errors_total{err="READONLY"} 0
redis_errors_total{err="TRYAGAIN"} 0
redis_errors_total{err="UNCERTAIN"} 0
redis_errors_total{err="WRONGPASS"} 0
redis_errors_total{err="WRONGTYPE"} 0
redis_instance_info{master_replid="",maxmemory_policy="",os="",process_id="",redis_build_id="",redis_mode="",redis_version="7.2.4",role="slave",run_id="",tcp_port=""} 1
redis_keyspace_hits_total 12
redis_last_slow_execution_duration_seconds 0.0015
redis_latency_percentiles_usec{cmd="client|list",quantile="50"} 1.003
redis_latency_percentiles_usec{cmd="client|list",quantile="99.9"} 7.5
redis_latency_percentiles_usec_sum{cmd="client|list"} 2.5e+06
redis_latency_percentiles_usec_count{cmd="client|list"} 4
redis_latency_spike_duration_seconds{event_name="command"} 0.25
redis_latency_spike_last{event_name="command"} 1.7e+09
redis_latest_fork_seconds 2
redis_rdb_last_bgsave_status 0
redis_slowlog_last_id 7
redis_slowlog_length 3
redis_start_time_seconds 1.7e+09
redis_up 1
redis_uptime_in_seconds 100
`

func get(n Node, path string, change func(*http.Request)) *httptest.ResponseRecorder {
	r, w := httptest.NewRequest("GET", path, nil), httptest.NewRecorder()
	if change != nil {
		change(r)
	}
	NewServer(n, slog.New(slog.DiscardHandler), nil).Handler.ServeHTTP(w, r)
	return w
}

func TestRepliesAreConvertedToMetrics(t *testing.T) {
	text := get(&fakeNode{}, "/metrics", nil).Body.String()
	var got []string
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "#") {
			got = append(got, strings.TrimSpace(line))
		}
	}
	want := strings.Split(strings.TrimSpace(metrics), "\n")
	for _, line := range got {
		if !slices.Contains(want, line) {
			t.Errorf("unexpected: %s", line)
		}
	}
	for _, line := range want {
		if !slices.Contains(got, line) {
			t.Errorf("missing: %s", line)
		}
	}
	if !strings.Contains(text, "# TYPE redis_keyspace_hits_total counter\n") || !strings.Contains(text, "# TYPE redis_connected_clients gauge\n") {
		t.Errorf("wrong types:\n%s", text)
	}
}

// A scrape must not fail if a command returns an error, or a reply of an unexpected type or format.
func TestMetricsTolerateUnexpectedReplies(t *testing.T) {
	for _, odd := range []client.Value{
		{}, {Kind: client.ErrorKind, Str: "NOPERM no"}, {Kind: client.Integer, Int: 1}, {Elems: []client.Value{{}}}, {Elems: make([]client.Value, 2)},
		{Str: "cmdstat_\xff:calls\r\nerrorstat_:\nerrorstat_\xfe:count=x\ndb0:\nlatency_percentiles_usec_\xff:p=1,px=2,p5=\nraft_peer0:\n:\n"},
	} {
		c := make(collector, len(questions))
		for i := range c {
			c[i] = odd
		}
		r := prometheus.NewRegistry()
		r.MustRegister(c)
		if _, err := r.Gather(); err != nil {
			t.Errorf("%+v: %v", odd, err)
		}
	}
}

func TestEndpointsReturnExpectedHTTPStatus(t *testing.T) {
	login := func(r *http.Request) { r.SetBasicAuth("", "secret") }
	for _, c := range []struct {
		path    string
		node    fakeNode
		change  func(*http.Request)
		status  int
		mention string
	}{
		{"/", fakeNode{}, nil, 200, "Foxtail"},
		{"/nosuch", fakeNode{}, nil, 404, ""},
		{"/livez", fakeNode{err: errors.New("no leader")}, nil, 200, "ok"},
		{"/readyz", fakeNode{}, nil, 200, "ok"},
		{"/readyz", fakeNode{err: errors.New("no leader")}, nil, 503, "no leader\n"},
		{"/readyz", fakeNode{err: context.DeadlineExceeded}, nil, 503, "overloaded"},
		{"/metrics", fakeNode{err: context.DeadlineExceeded}, nil, 503, "overloaded"},
		{"/metrics", fakeNode{}, login, 200, "redis_up 1\n"},
		{"/metrics", fakeNode{isUnready: true}, login, 200, "redis_up 0\n"},
		{"/metrics", fakeNode{refusal: "NOAUTH who?"}, nil, 401, "who?"},
		{"/metrics", fakeNode{refusal: "WRONGPASS no"}, login, 401, "no"},
		{"/metrics", fakeNode{refusal: "NOPERM no"}, login, 403, "no"},
		{"/metrics", fakeNode{refusal: "DENIED protected"}, nil, 403, "protected"},
		{"/metrics", fakeNode{refusal: "LOADING wait"}, nil, 503, "wait"},
		{"/metrics", fakeNode{}, func(r *http.Request) { r.Method = "POST" }, 405, ""},
	} {
		w := get(&c.node, c.path, c.change)
		if w.Code != c.status || !strings.Contains(w.Body.String(), c.mention) {
			t.Errorf("%s, %+v: got %d %q, want %d with %q", c.path, c.node, w.Code, w.Body, c.status, c.mention)
		}
		if login := w.Header().Get("WWW-Authenticate"); (login != "") != (w.Code == 401) {
			t.Errorf("%d with WWW-Authenticate %q", w.Code, login)
		}
	}
	n := &fakeNode{}
	get(n, "/metrics", login)
	if !slices.Equal(n.asked[0], []string{"AUTH", "default", "secret"}) || n.from == "" {
		t.Errorf("from %q it asks %q first", n.from, n.asked[0])
	}
}
