package health

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestMaintenanceFindings(t *testing.T) {
	const (
		has, lacks = up + "archive_enabled=1 archive=s3://b/fox ", up + "archive_enabled=0 "
		keyed      = has + "archive_key=1a"
		caDue      = up + "tls_ca_cert_due=/ca.crt tls_ca_cert_expires_in_seconds="
		unreached  = down + "voter=0 role=learner never_reached=fox2:16379 "
		stuck      = up + "stuck_seconds=9 stuck_failures=3 stuck_reason=SET~failed~for~big:~OOM~x stuck_cause=memory "
		primary    = "master_host=redis1 master_port=6379 master_link_status=down "
	)
	for name, c := range map[string]struct {
		lines    []string
		kinds    string
		mentions string // expected substrings, separated by |
	}{
		"valid certificate": {[]string{up + "tls_server_cert_expires_in_seconds=9000000"}, "", ""},
		"certificates": {
			[]string{caDue + "900000", caDue + "260000",
				up + "tls_server_cert_due=/a.crt tls_server_cert_expires_in_seconds=0"},
			"certificate-expired certificate-expiring",
			"server certificate of fox3 has expired|/a.crt|CA certificate of fox1 and fox2 expires in 3 days|/ca.crt"},

		"no archive":        {[]string{lacks, lacks, lacks}, "", ""},
		"no report":         {[]string{has, up, up}, "", ""},
		"learner lacks it":  {[]string{has, lacks + "voter=0 role=learner"}, "", ""},
		"follower lacks it": {[]string{has, lacks, has}, "archive-missing", "configured on fox2|s3://b/fox"},
		"leader lacks it": {[]string{lacks, has, lacks + "role=leader"}, "archive-missing",
			"on fox1 and fox3|not being updated, because fox3 is the leader"},
		"shard lacks it": {[]string{has + "shard=1", lacks + "shard=2 role=leader"}, "archive-missing",
			"not configured on shard 2|Give fox2 the directive archive s3://b/fox"},
		"one key": {[]string{keyed, keyed, keyed}, "", ""},
		"keys differ": {[]string{keyed, has + "archive_key=2b", has}, "archive-key-differs",
			"fox1 has 1a, fox2 has 2b, fox3 has no key"},
		"key rotates":    {[]string{keyed, keyed, has + "archive=s3://b/new archive_key=2b"}, "", ""},
		"first snapshot": {[]string{has + "archive_lag_seconds=100"}, "", ""},
		"archive hangs":  {[]string{has + "archive_lag_seconds=600"}, "archive-behind", "10 minutes behind"},
		"archive fails":  {[]string{has + "archive_lag_seconds=600 archive_last_error=x"}, "archive-failed", ""},

		"key file is overwritten": {[]string{keyed, keyed + " archive_key_error=/k~has~only~other~keys", keyed},
			"archive-key-gone", "key file of fox2|key 1a|do not restart fox2 yet|/k has only other keys|" +
				"keep the other lines|check --backup-key|foxtail backup --from"},
		"two keys are gone": {[]string{keyed + " archive_key_error=x", keyed + " archive_key_error=y",
			has + "archive=s3://b/new archive_key=2b archive_key_error=z"}, "archive-key-gone archive-key-gone",
			`key 1a|restart fox1 and fox2 yet|key 2b|"${KEY_FILE:?}" s3://b/new`},

		"firewall": {[]string{up, unreached + "trouble=connection~refused trouble_cause=port-closed"}, "never-reached",
			"fox2 has joined, but was never reachable|Open fox2:16379 in the firewall|REMOVE id2"},
		"other CA": {[]string{up, unreached + "trouble=its~certificate~is~not~signed trouble_cause=certificate"},
			"never-reached", "one CA"},

		"move": {[]string{up + "shard=1", stuck + "shard=2 stuck_move=slots~0-255 stuck_move_from=1"}, "move-stuck",
			"slots 0-255 from shard 1 is stuck|3 attempts|failed for big|MOVE SLOTS 0-255 TO 1"},
		"move beside a dead node": {[]string{stuck + "shard=1 stuck_move=database~0 stuck_move_from=2",
			up + "shard=2", up + "shard=2", down + "shard=2"}, "node-down move-stuck", "fox4 is down"},
		"partitioning": {[]string{up + `shard=1 partitioning_awaits_stream="log"`, up + "shard=2"},
			"partitioning-stuck", `waits for a change stream|records them in "log"|DEL log`},
		"import":      {[]string{stuck + primary}, "import-stuck", "from redis1:6379 is stuck|failed for big"},
		"same reason": {[]string{stuck + primary + "master_link_error=x"}, "source-lost", ""},
	} {
		r := judged(t, c.lines...)
		var kinds []string
		for _, trouble := range r.Troubles {
			kinds = append(kinds, string(trouble.Kind))
		}
		kinds = slices.DeleteFunc(kinds, func(kind string) bool { return kind == "replica-syncing" })
		text := fmt.Sprint(r.Troubles)
		if strings.Join(kinds, " ") != c.kinds || (r.Level == Warning) != (c.kinds != "") {
			t.Errorf("%s: level %v, %s, want %q", name, r.Level, text, c.kinds)
		}
		for part := range strings.SplitSeq(c.mentions, "|") {
			if !strings.Contains(text, part) {
				t.Errorf("%s: %q is missing in %s", name, part, text)
			}
		}
	}
}

func TestNoHarmfulStepOnResources(t *testing.T) {
	const gone, twoLogs = up + "data_dir_trouble=gone ", up + "dir_used=/data dir_ignored=/ssd"
	const archives = up + "archive_enabled=1 archive=/a "
	const fails = archives + "archive_last_error=x "
	for name, c := range map[string]struct {
		lines      []string
		has, lacks string
	}{
		"backup of the newest data": {[]string{gone + "raft_applied_index=5", gone + "raft_applied_index=9", down},
			"backup --from fox2", "backup --from fox1"},
		"one member with an older log": {[]string{up, twoLogs, up}, "remove the directive dir", "To return"},
		"all members with older logs":  {[]string{twoLogs, twoLogs}, "directory on fox1 and fox2", "fox1 uses"},
		"only node of an in-memory shard": {
			[]string{archives + "shard=1", up + "shard=2 archive_enabled=0 aof_enabled=0"},
			"not configured on shard 2", "Restart"},
		"archive of two shards": {[]string{fails + "shard=1", fails + "shard=2 archive_lag_seconds=120"},
			"not been updated for 2 minutes", "On fox1, make"},
		"last copy of a key": {[]string{archives + "archive_key=1a archive_key_error=x", archives + "archive_key=2b"},
			"do not restart fox1", "Restart one"},
		"backpressure without maxmemory": {[]string{up + "raft_brake_cause=snapshot raft_brake_member=id2", up},
			"applies backpressure", "CONFIG SET"},
		"removed learner": {[]string{up, up, down, up + "voter=0 role=learner former=removed"},
			"start an empty node", "can take its place"},
		"node without an address": {[]string{up + "address= users_without_password=default"},
			`-p "${NODE_PORT:?}" CONFIG SET`, "redis-cli CONFIG SET"},
		"archive in a bucket": {[]string{fails + "archive=s3://b/fox"}, "BACKUP_DIR", "mounted"},
	} {
		got := fmt.Sprint(judged(t, c.lines...).Troubles)
		if !strings.Contains(got, c.has) || strings.Contains(got, c.lacks) {
			t.Errorf("%s: want %q and not %q in: %s", name, c.has, c.lacks, got)
		}
	}
}

func TestReportHasTheAgeOfTheLastBackup(t *testing.T) {
	const want = "The last backup was taken 3 hours ago."
	r := judged(t, up+"backup_age_seconds=90000", up+"backup_age_seconds=10800", up)
	if !strings.HasSuffix(r.Detail, want) || r.Level != Well {
		t.Errorf("the level is %v and the detail is %q, want %q", r.Level, r.Detail, want)
	}
}
