package deploy

import (
	"fmt"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// series maps a metric to its values, one per minute for three hours, in the notation of promtool: 5x9 is ten samples
// of 5, 5+1x9 counts up from 5, and _ is a missing sample. The prefix "@abc" in a name creates the series for each of
// the nodes a, b and c.
type series map[string]string

const source = `{master_host="redis1",master_port="6379"}`

// goodDay is the metrics of a healthy three-node cluster, for which no alert may fire.
var goodDay = series{
	"@abc up":                              "1x180",
	"@abc foxtail_raft_leader_known":       "1x180",
	"@abc foxtail_raft_term":               "2x180",
	"@abc foxtail_state_differs":           "0x180",
	"@abc foxtail_disk_free_bytes":         "900e9x180",
	"@abc foxtail_disk_size_bytes":         "1000e9x180",
	"@abc foxtail_disk_slow":               "0x180",
	"@abc foxtail_snapshot_ok":             "1x180",
	"@abc redis_aof_last_write_status":     "1x180",
	"@abc redis_connected_clients":         "100x180",
	"@abc redis_loading_dump_file":         "0x180",
	"@abc redis_max_clients":               "10000x180",
	"@abc redis_memory_max_bytes":          "0x180",
	"@abc redis_memory_used_bytes":         "1e9x180",
	"@abc redis_memory_used_dataset_bytes": "1e9x180",
	"@abc redis_uptime_in_seconds":         "86400+60x180",

	`@abc foxtail_build_info{version="1"}`:                    "1x180",
	`@abc redis_errors_total{err="OOM"}`:                      "0x180",
	`@abc redis_instance_info{maxmemory_policy="noeviction"}`: "1x180",
	`@ab foxtail_raft_peer_connected{peer="c"}`:               "1x180",
	`@a foxtail_raft_peer_lag{peer="c"}`:                      "3x180",
}

// days lists the test scenarios. Each has the series that differ from goodDay, and all alerts that must fire at some
// time, with the nodes that they name.
var days = []struct {
	name   string
	series series
	alerts string
}{
	{"nothing happens", nil, ""},
	{"an election", series{"@abc foxtail_raft_leader_known": "1x9 0 1x169"}, ""},
	{"data was lost", series{"@abc foxtail_unacknowledged_losses": "0x9 1x170"}, "LostData"},
	{"no majority", series{"@abc foxtail_raft_leader_known": "1x9 0x170"}, "HasNoLeader"},
	{"a node is far behind", series{
		`@c foxtail_not_serving_seconds{kind="reads",cause="behind"}`: "_x9 10+60x170",
	}, "RequestsFail@c"},
	{"a script blocks requests for 10 s", series{
		`@abc foxtail_not_serving_seconds{kind="writes",cause="busy"}`: "_x9 10 stale",
	}, ""},
	{"a node was removed", series{"@c foxtail_raft_leader_known": "1x9 0x170"}, "NodeHasNoLeader@c"},
	{"a shard has no majority", series{`@de foxtail_raft_leader_known{shard="2"}`: "1x9 0x170"}, "HasNoLeader"},
	{"a node reads a long log", series{
		"@c foxtail_raft_leader_known": "1x9 0x9 1x160", "@c redis_loading_dump_file": "0x9 1x9 0x160",
		"@c redis_uptime_in_seconds": "9000+60x9 0+60x170",
	}, ""},
	{"a new node is never let in", series{
		"@c foxtail_raft_leader_known": "0x180", "@c redis_loading_dump_file": "1x180",
		"@c redis_uptime_in_seconds": "0+60x180",
	}, "NodeHasNoLeader@c"},
	{"a shard is down", series{
		"@d up": "1x9 0x170", `@d foxtail_raft_leader_known{shard="2"}`: "1x9 stale",
	}, "ShardIsDown NodeIsDown@d"},
	{"a machine starts again", series{"@c up": "1x9 0x2 1x167"}, ""},
	{"a node is down", series{
		"@c up": "1x9 0x170", `@ab foxtail_raft_peer_connected{peer="c"}`: "1x9 0x170",
		`@a foxtail_raft_peer_lag{peer="c"}`: "0+100000x180", "@c foxtail_raft_leader_known": "1x9 stale",
	}, "NodeIsDown@c"},
	{"all are down", series{"@abc up": "1x9 0x170", "@abc foxtail_raft_leader_known": "1x9 stale"}, "IsDown"},
	{"a member was replaced, and not removed", series{`@abc foxtail_raft_peer_connected{peer="d"}`: "0x180"},
		"MemberIsMissing"},
	{"a node crashes again and again", series{"@c redis_uptime_in_seconds": strings.Repeat("10 70 ", 90)},
		"RestartsOften@c"},
	{"an update, with an election for each node", series{
		"@abc foxtail_raft_term": "2x9 3+1x6 9x163", "@a redis_uptime_in_seconds": "9000+60x9 0+60x170",
		`@a foxtail_build_info{version="1"}`: "1x9 stale", `@a foxtail_build_info{version="2"}`: "_x10 1x170",
	}, ""},
	{"elections without a reason", series{"@abc foxtail_raft_term": "2+1x180"}, "ElectsOften"},
	{"data differs", series{"@ab foxtail_state_differs": "0x9 1x170"}, "DataDiffers"},

	{"40 GB are loaded into 1000, for 3 hours", series{"@abc foxtail_disk_free_bytes": "1000e9-1e9x40 960e9x139"}, ""},
	{"10 GB are loaded into the last 150, for 2 hours", series{
		"@a foxtail_disk_free_bytes": "150e9-1e9x10 140e9x169",
	}, ""},
	{"snapshots come and go on a well filled disk, for 3 hours", series{
		"@a foxtail_disk_free_bytes": strings.Repeat("100e9-1e8x19 ", 9) + "100e9",
	}, ""},
	{"a disk is full in a month, for 2 hours", series{"@a foxtail_disk_free_bytes": "150e9-3e6x180"}, ""},
	{"a disk is full in a day, for 2 hours", series{"@a foxtail_disk_free_bytes": "150e9-2e8x180"}, "DiskIsFullSoon@a"},
	{"no room for a snapshot", series{"@a foxtail_disk_free_bytes": "1e9x180"}, "DiskIsNearlyFull@a"},
	{"a disk is full", series{"@a redis_aof_last_write_status": "1x9 0x170"}, "DiskIsFull@a"},
	{"a disk is slow for a moment", series{"@a foxtail_disk_slow": "0x9 1x2 0x167"}, ""},
	{"a disk is slow", series{"@a foxtail_disk_slow": "0x9 1x170"}, "DiskIsSlow@a"},
	{"one snapshot fails", series{"@a foxtail_snapshot_ok": "1x9 0x2 1x167"}, ""},
	{"snapshots fail", series{"@a foxtail_snapshot_ok": "1x9 0x170"}, "SnapshotFails@a"},

	{"a cache is full", series{
		"@abc redis_memory_max_bytes": "1e9x180", `@abc redis_instance_info{maxmemory_policy="noeviction"}`: "_",
		`@abc redis_instance_info{maxmemory_policy="allkeys-lru"}`: "1x180",
	}, ""},
	{"memory is nearly full", series{"@a redis_memory_max_bytes": "1.1e9x180"}, "MemoryIsNearlyFull@a"},
	{"a cache with its own policy fills the shard", series{
		"@abc redis_memory_max_bytes": "1e9x180", `@abc foxtail_database_bytes{db="1"}`: "9e8x180",
		`@abc foxtail_database_unevictable_bytes{db="1"}`: "0x180",
		`@abc foxtail_database_maxmemory_bytes{db="1"}`:   "9e8x180",
	}, ""},
	{"other keys have displaced that cache", series{
		"@a redis_memory_max_bytes": "1e9x180", `@a foxtail_database_bytes{db="1"}`: "1e7x180",
		`@a foxtail_database_unevictable_bytes{db="1"}`: "0x180", `@a foxtail_database_bytes{db="2"}`: "9e8x180",
	}, "MemoryIsNearlyFull@a"},
	{"a queue without a limit fills a shard that evicts", series{
		"@a redis_memory_max_bytes": "1e9x180", `@abc redis_instance_info{maxmemory_policy="noeviction"}`: "_",
		`@a foxtail_database_bytes{db="2"}`: "95e7x180", `@a foxtail_database_unevictable_bytes{db="2"}`: "95e7x180",
		`@a foxtail_database_maxmemory_bytes{db="2"}`: "0x180",
	}, "MemoryIsNearlyFull@a"},
	{"a queue is near its own limit", series{
		`@abc foxtail_database_unevictable_bytes{db="2"}`: "95e6x180", `@abc foxtail_database_full{db="2"}`: "0x180",
		`@abc foxtail_database_maxmemory_bytes{db="2"}`: "1e8x180",
	}, "DatabaseIsNearlyFull"},
	{"a queue is full for a moment", series{`@abc foxtail_database_full{db="2"}`: "0x9 1 0x169"}, "DatabaseIsFull"},
	{"a single burst is refused", series{`@ab redis_errors_total{err="OOM"}`: "0x9 500x170"}, "RefusesWrites"},
	{"writes were refused long ago", series{`@a redis_errors_total{err="OOM"}`: "500x90 0x89"}, ""},
	{"many clients for a moment", series{"@a redis_connected_clients": "9x9 9500x1 9x168"}, ""},
	{"many clients", series{"@a redis_connected_clients": "9500x180"}, "ClientsAreNearlyTooMany@a"},
	{"a new node catches up", series{`@a foxtail_raft_peer_lag{peer="c"}`: "5e6-1e6x5 0x174"}, ""},
	{"a node stays behind", series{`@a foxtail_raft_peer_lag{peer="c"}`: "5e6x180"}, "NodeIsBehind"},

	{"the first copy of a Redis", series{
		"@abc redis_master_link_up" + source: "0x20 1x159", "@a redis_master_sync_in_progress" + source: "1x20 0x159",
	}, ""},
	{"that copy never ends, for 2 hours", series{
		"@abc redis_master_link_up" + source: "0x180", "@a redis_master_sync_in_progress" + source: "1x180",
	}, "CopyDoesNotEnd"},
	{"that Redis is gone", series{
		"@abc redis_master_link_up" + source: "1x9 0x170", "@a redis_master_sync_in_progress" + source: "0x180",
	}, "SourceIsLost"},
	{"a replica gets its copy", series{`@a redis_connected_slave_lag_seconds{slave_state="send_bulk"}`: "0+60x20"}, ""},
	{"a replica is silent", series{`@a redis_connected_slave_lag_seconds{slave_state="online"}`: "0+60x20"},
		"ReplicaIsSilent@a"},
	{"a replica is refused for a minute", series{"@a foxtail_replica_refusals_total": "0x9 120x170"}, ""},
	{"a replica is refused for good", series{"@a foxtail_replica_refusals_total": "0+120x180"}, "ReplicaIsRefused@a"},
	{"the standby is cut off for a minute", series{"@a foxtail_standby_lag_seconds": "0x9 60 0x169"}, ""},
	{"the standby is cut off for good", series{"@a foxtail_standby_lag_seconds": "0+60x180"}, "StandbyIsBehind"},
	{"an archive begins", series{"@a foxtail_archive_lag_seconds": "0+60x4 0x175"}, ""},
	{"an archive gets nothing, at one leader after the other", series{
		"@a foxtail_archive_lag_seconds": "0+60x4 stale", "@b foxtail_archive_lag_seconds": "_x5 300+60x3 stale",
	}, "ArchiveIsBehind"},
	{"a snapshot of the archive is refused once", series{"@a foxtail_archive_failing": "0x9 1x5 0x164"}, ""},
	{"the archive gets the log, but no snapshot", series{
		"@a foxtail_archive_failing": "1x180", "@a foxtail_archive_lag_seconds": "0x180",
	}, "ArchiveIsFailing"},
	{"the archive is unreachable", series{
		"@a foxtail_archive_failing": "1x180", "@a foxtail_archive_lag_seconds": "0+60x180",
	}, "ArchiveIsBehind"},
	{"the archive is enabled by a rolling restart", series{
		"@a foxtail_archive_enabled": "1x180", "@bc foxtail_archive_enabled": "0x9 1x170",
	}, ""},
	{"a nightly backup runs", series{"@abc foxtail_backup_age_seconds": "86000+60x20 0+60x150"}, ""},
	{"a nightly backup has stopped", series{"@abc foxtail_backup_age_seconds": "93000+60x179"}, "BackupIsOld"},
	{"an archive has replaced the backups", series{
		"@abc foxtail_backup_age_seconds": "93000+60x179", "@abc foxtail_archive_enabled": "1x180",
	}, ""},
	{"no node has an archive", series{"@abc foxtail_archive_enabled": "0x180"}, ""},
	{"one node lacks the archive", series{
		"@ab foxtail_archive_enabled": "1x180", "@c foxtail_archive_enabled": "0x180",
	}, "ArchiveIsMissing@c"},
	{"a changed directive is rolled out", series{"@abc foxtail_config_differences": "1x20 0x159"}, ""},
	{"a file differs from the cluster", series{
		"@a foxtail_config_differences": "0x180", "@bc foxtail_config_differences": "1x180",
	}, "ConfigurationDiffers"},
	{"a short-lived certificate is renewed in time", series{
		"@a foxtail_tls_cert_renewal_due": "0x180",

		"@a foxtail_tls_server_cert_expires_in_seconds": "1800-60x9 3600x170",
	}, ""},
	{"a certificate is not renewed", series{
		"@a foxtail_tls_cert_renewal_due": "0x9 1x170", "@a foxtail_tls_server_cert_expires_in_seconds": "9e5-60x180",
	}, "CertificateExpiresSoon@a"},
	{"certificates expire", series{
		"@a foxtail_tls_server_cert_expires_in_seconds": "600-60x10 0x169",
		"@b foxtail_tls_client_cert_expires_in_seconds": "0x180", "@ac foxtail_tls_ca_cert_expires_in_seconds": "0x180",
	}, "CertificateHasExpired@a CertificateHasExpired@b CertificateHasExpired@c"},
	{"an update is forgotten, for 25 hours", series{
		`@ab foxtail_build_info{version="1"}`: "1x1500", `@c foxtail_build_info{version="2"}`: "1x1500",
	}, "UpdateIsUnfinished"},
	{"a Redis beside it is in trouble", series{
		`up{job="redis"}`: "0x180", `redis_aof_last_write_status{job="redis"}`: "0x180",
		`redis_errors_total{job="redis",err="OOM"}`: "0+9x180", `redis_master_link_up{job="redis"}`: "0x180",
		`redis_connected_clients{job="redis"}`: "9x180", `redis_max_clients{job="redis"}`: "9x180",
		`redis_connected_slave_lag_seconds{job="redis",slave_state="online"}`: "99x180",
	}, ""},
}

// length matches the optional end of a scenario's name that gives its duration in hours.
var length = regexp.MustCompile(`, for (\d+) hours$`)

// expand replaces each name with a prefix such as "@abc" by one series for each of those nodes.
func (s series) expand() series {
	out := series{}
	for name, values := range s {
		nodes, metric, ok := strings.Cut(name, " ")
		if !ok {
			out[name] = values
			continue
		}
		metric, labels, _ := strings.Cut(strings.TrimSuffix(metric, "}"), "{")
		for _, node := range nodes[1:] {
			out[fmt.Sprintf(`%s{job="foxtail",instance="%c",%s}`, metric, node, labels)] = values
		}
	}
	return out
}

func TestAlertsFireWhenSomebodyHasToAct(t *testing.T) {
	need(t, "promtool")
	tier.Slow(t)
	t.Parallel()
	type object = map[string]any
	var tests []object
	tested := map[string]bool{}
	for _, day := range days {
		all := goodDay.expand()
		maps.Copy(all, day.series.expand())
		var input, fired []object
		for _, name := range slices.Sorted(maps.Keys(all)) {
			input = append(input, object{"series": name, "values": all[name]})
		}
		for alert := range strings.FieldsSeq(day.alerts) {
			name, node, _ := strings.Cut(alert, "@")
			tested[name] = true
			labels := fmt.Sprintf(`{alertname="Foxtail%s",instance=%q}`, name, node)
			fired = append(fired, object{"labels": strings.Replace(labels, `,instance=""`, "", 1), "value": 1})
		}
		minutes := 35
		if m := length.FindStringSubmatch(day.name); m != nil {
			hours, _ := strconv.Atoi(m[1]) // The pattern matches only digits.
			minutes = 60 * hours
		}
		tests = append(tests, object{"interval": "1m", "input_series": input, "promql_expr_test": []object{{
			"eval_time": fmt.Sprint(minutes, "m"), "exp_samples": fired,
			// The PromQL comment makes the scenario's name appear in promtool's failure message.
			"expr": `count by (alertname, instance) (max_over_time(ALERTS{alertstate="firing"}[2d])) # ` + day.name,
		}}})
	}
	named := regexp.MustCompile(`alert: Foxtail(\w+)`)
	for _, m := range named.FindAllStringSubmatch(read(t, files+"alerts.yaml"), -1) {
		if !tested[m[1]] {
			t.Errorf("there is no day on which Foxtail%s fires", m[1])
		}
	}
	rules, err := filepath.Abs(files + "alerts.yaml")
	must(t, err)
	text, err := yaml.Marshal(object{"rule_files": []string{rules}, "evaluation_interval": "1m", "tests": tests})
	must(t, err)
	path := filepath.Join(t.TempDir(), "days.yaml")
	write(t, path, string(text))
	run(t, "promtool", "test", "rules", path)
}
