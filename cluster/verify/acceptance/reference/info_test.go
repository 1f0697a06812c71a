package reference

import (
	"go/ast"
	"os"
	"slices"
	"strings"
	"testing"
)

// infoFields describes the fields of INFO that Redis does not have. N stands for a number.
var infoFields = []struct{ section, name, text string }{
	{"server", "foxtail_version", "Version of Foxtail. `redis_version` is the Redis version that Foxtail emulates."},
	{"server", "go_version", "Version of the Go compiler that built the program."},
	{"server", "leader_priority", "Value of `leader-priority` at this node."},
	{"clients", "cluster_blocked_clients", "Clients of all nodes that wait in a blocking command such as `BLPOP`."},
	{"clients", "cluster_blocked_absent", "Blocked clients whose nodes do not respond."},
	{"memory", "mem_search_indexes", "Bytes of all search indexes, which count toward `maxmemory`."},
	{"memory", "mem_once_replies", "Bytes of the replies kept for `ONCE`, which do not count toward `maxmemory`."},
	{"persistence", "archive_enabled", "1 if the node has the directive `archive`."},
	{"persistence", "archive_lag_seconds",
		"Seconds for which the archive has lacked committed writes. Only the leader archives."},
	{"persistence", "archive_failing", "1 while the archive has an error, such as a refused snapshot."},
	{"persistence", "backup_age_seconds",
		"Seconds since the last successful run of `foxtail backup` began. Absent until the first run."},
	{"persistence", "archive_last_error", "Error of the last attempt to write to the archive, if the attempt failed."},
	{"stats", "source_sync_full", "Full synchronizations from the Redis primary that `REPLICAOF` names."},
	{"stats", "source_sync_partial", "Partial resynchronizations from that primary."},
	{"stats", "pop_copies", "Copies of popped elements that wait for a receipt (`pop-delivery`)."},
	{"stats", "pop_copies_bytes", "Bytes of the copies of popped elements, which count toward `maxmemory`."},
	{"stats", "pop_returned_elements", "Popped elements that have returned to their keys."},
	{"stats", "pop_dropped_elements", "Popped elements that could not return to their keys."},
	{"stats", "blessed_keys", "Keys that `BLESS SET` protects from eviction."},
	{"stats", "proposed_batches", "Batches of writes that this node has proposed to the Raft log."},
	{"stats", "vector_links_pending", "Vectors that wait for graph construction."},
	{"stats", "vector_link_edits", "Updates that graph construction has applied to vector sets."},
	{"replication", "master_link_error", "Reason why replication from the Redis primary has stopped."},
	{"replication", "master_upstream", "Address of the primary of the `REPLICAOF` source, if that source is a replica."},
	{"replication", "master_failed_over", "1 if `master_upstream` has changed since the migration began."},
	{"replication", "replica_refusals",
		"Full synchronizations refused because a Redis replica may be unable to load the data."},
	{"latencystats", "reply_times_usec", "Histogram of the time from the arrival of a command to its reply: " +
		"the count, the sum, and the number of replies within each bound, in microseconds."},
	{"cluster", "cluster_slots",
		"Hash slots of database 0 that the shard of this node owns, if database 0 is partitioned."},
	{"databases", "database_N", "A database on this node's shard: `keys`, `bytes`, its own limit `maxmemory`, the " +
		"`policy` that applies, `full` (1 if it refuses writes), `hits` and `misses` of this node's clients, " +
		"`evicted` keys, `rule` (1 if `dbN-maxmemory` is set), and the `unevictable` bytes under that rule."},
	{"tls", "tls_server_cert_expires_in_seconds",
		"Seconds until a certificate in `tls-cert-file` expires, or 0 if one has expired."},
	{"tls", "tls_server_cert_serial", "Serial number of that certificate, in hexadecimal."},
	{"tls", "tls_client_cert_expires_in_seconds",
		"Seconds until a certificate in `tls-client-cert-file` expires, or 0 if one has expired."},
	{"tls", "tls_client_cert_serial", "Serial number of that certificate, in hexadecimal."},
	{"tls", "tls_ca_cert_expires_in_seconds",
		"Seconds until the first CA certificate expires, or 0 if one has expired."},
	{"tls", "tls_ca_cert_serial", "Serial number of that certificate, in hexadecimal."},
	{"tls", "tls_cert_renewal_due",
		"1 if a certificate has expired, or has less than 30 days and less than a quarter of its lifetime left."},
	{"raft", "raft_node_id", "ID of this node, as `RAFT SERVER REMOVE` and `RAFT TRANSFER` take it."},
	{"raft", "raft_role", "Role of this node in its shard: `leader`, `follower`, `candidate` or `learner`."},
	{"raft", "raft_term", "Current Raft term. Every election increases the term."},
	{"raft", "raft_leader", "Client address of the leader of the shard. Empty if this node knows no leader."},
	{"raft", "raft_commit_index", "Index of the last log entry that this node knows to be committed."},
	{"raft", "raft_applied_index", "Index of the last log entry that this node has applied to its data."},
	{"raft", "raft_first_index", "Index of the oldest entry in the log of this node."},
	{"raft", "raft_last_index", "Index of the newest entry in the log of this node."},
	{"raft", "raft_shard", "Number of the shard of this node."},
	{"raft", "raft_shards", "Shards of the cluster."},
	{"raft", "raft_groups", "Raft groups that this node belongs to, including the metadata group."},
	{"raft", "raft_level", "Cluster feature level in use. The level rises when all members are upgraded."},
	{"raft", "raft_log_bytes", "Bytes of the log since the last snapshot."},
	{"raft", "raft_unacknowledged_losses", "Losses of data that no operator has acknowledged with RAFT ACKNOWLEDGE."},
	{"raft", "raft_peers", "Other members of the shard."},
	{"raft", "raft_voters", "Voting members of the shard."},
	{"raft", "raft_standby_lag_seconds", "Seconds of writes that a failover to the standby site would lose. " +
		"Only a leader with a standby has this field."},
	{"raft", "raft_fsyncs", "Calls of fsync on the log."},
	{"raft", "raft_fsync_usec", "Total duration of those calls, in microseconds."},
	{"raft", "raft_fsync_mean_usec", "Recent mean duration of an fsync, in microseconds."},
	{"raft", "raft_fsync_worst_usec", "Longest fsync of the last minute, in microseconds."},
	{"raft", "raft_brake_cause", "Why this leader slows writes: none, snapshot, catch-up, backup or export."},
	{"raft", "raft_brake_member", "ID of the node for which this leader slows writes."},
	{"raft", "raft_brake_snapshot_usec", "Microseconds for which writes were held for snapshots."},
	{"raft", "raft_brake_catch_up_usec", "Microseconds for which writes were held for members that catch up."},
	{"raft", "raft_brake_backup_usec", "Microseconds for which writes were held for backups."},
	{"raft", "raft_brake_export_usec", "Microseconds for which writes were held for SAVE, replicas and moves."},
	{"raft", "raft_outpaced_members", "Members that this leader sees unable to catch up at the present write rate."},
	{"raft", "raft_outpaced", "IDs of those members."},
	{"raft", "raft_unpaced", "Why the copies for those members are abandoned: `ID=slow`, `ID=load` or `ID=attempts`."},
	{"raft", "raft_disk_slow", "1 if fsync is so slow that another node should be the leader."},
	{"raft", "raft_disk_free_bytes", "Bytes that the node can still write to its data directory."},
	{"raft", "raft_state_unfinished_seconds", "Time for which consistency checks have begun, and none has completed."},
	{"raft", "raft_state_checks", "Consistency checks that have been completed."},
	{"raft", "raft_state_check_index", "Log index at which the last consistency check compared the data."},
	{"raft", "raft_state_differs", "IDs of the members whose data has diverged."},
	{"raft", "serving_ready", "1 if the node replies `PONG` to `PING`."},
	{"raft", "serving_reads", "`ok` if linearizable reads succeed at this node. Otherwise the cause: `loading`, " +
		"`removed`, `no-leader`, `no-quorum`, `behind`, `disk-stalled`, `disk-full`, `busy`, `paused`, `copying` or " +
		"`database-missing`."},
	{"raft", "serving_writes", "The same for writes, with the further causes `memory-full` and `read-only`."},
	{"raft", "serving_reads_seconds", "Time for which reads have failed."},
	{"raft", "serving_writes_seconds", "Time for which writes have failed."},
	{"raft", "serving_shard_N", "`reads` and `writes` of another shard, for the clients of this node. The cause " +
		"`unreachable` means that no node of that shard serves this node."},
	{"raft", "raft_peerN", "Another member: `id`, `addr`, `role`, `active` (1 if connected), `match` (last " +
		"replicated index), `lag` (in entries; only the leader knows), `fsync_mean_usec`, `level` (highest feature " +
		"level that the member supports) and `memory` (its container memory limit in bytes)."},
	{"raft", "raft_peerN_trouble", "Reason why this node cannot communicate with that member."},
	{"coverage", "uncounted_shards", "Shards whose keys the section `keyspace` may lack, because their leader does " +
		"not serve reads or has not replied within 100 ms. The section `coverage` appears only with such a shard."},
	{"coverage", "uncounted_databases", "Databases with a part on those shards."},
	{"config", "config_differences", "Cluster-wide directives that `foxtail status` names as different on this node."},
}

// ofSnapshotList lists the fields of RAFT SNAPSHOT LIST and RAFT BACKUP. The code builds them with the same type as
// INFO fields, so the search for INFO fields must skip them.
var ofSnapshotList = []string{"index", "term", "time", "bytes"}

// ofPages lists the fields that only the node's own HTTP pages get, so the manual omits them.
var ofPages = []string{"unanswered_nodes"}

// fieldConstants returns the values of the constants in package report, by their names.
func fieldConstants(t *testing.T) map[string]string {
	values := map[string]string{}
	inspect(t, func(_ string, n ast.Node) {
		if spec, ok := n.(*ast.ValueSpec); ok && len(spec.Values) == 1 {
			values[spec.Names[0].Name] = literal(spec.Values[0])
		}
	}, "cluster/nodestatus/report/report.go")
	return values
}

// Every field that package resp puts into INFO is either a field of Redis or Valkey, or described in infoFields.
func TestInfoFieldsAreDocumented(t *testing.T) {
	text, err := os.ReadFile("testdata/redis_info_fields.txt")
	if err != nil {
		t.Fatal(err)
	}
	ofRedis, inCode := strings.Fields(string(text)), map[string]bool{}
	constants := fieldConstants(t)
	note := func(field ast.Expr) {
		pair, ok := field.(*ast.CompositeLit)
		if !ok || len(pair.Elts) != 2 {
			return
		}
		name, suffix := pair.Elts[0], ""
		if call, ok := name.(*ast.CallExpr); ok && calledName(call) == "Sprintf" {
			name = call.Args[0]
		} else if ok && calledName(call) == "Sprint" { // A number follows a prefix.
			name, suffix = call.Args[0], "N"
		}
		text := literal(name)
		if constant, ok := name.(*ast.SelectorExpr); ok && lastName(constant.X) == "report" {
			text = constants[constant.Sel.Name]
		}
		if text != "" && !slices.Contains(ofSnapshotList, text) && !slices.Contains(ofPages, text) {
			inCode[strings.ReplaceAll(text, "%d", "N")+suffix] = true
		}
	}
	inspect(t, func(_ string, n ast.Node) {
		value, ok := n.(*ast.CompositeLit)
		if !ok {
			return
		}
		if list, ok := value.Type.(*ast.ArrayType); ok && lastName(list.Elt) == "infoField" {
			for _, e := range value.Elts {
				note(e)
			}
		} else if lastName(value.Type) == "infoField" {
			note(value)
		}
	}, "resp/*.go")
	inspect(t, func(_ string, n ast.Node) {
		if function, ok := n.(*ast.FuncDecl); ok && function.Name.Name == "Info" {
			for n := range ast.Preorder(function) {
				if value, ok := n.(*ast.CompositeLit); ok {
					note(value)
				}
			}
		}
	}, "resp/internal/memory/report.go")
	for _, f := range infoFields {
		if !inCode[f.name] {
			t.Errorf("infoFields describes %s, which INFO does not have", f.name)
		}
		delete(inCode, f.name)
	}
	for name := range inCode {
		if !slices.Contains(ofRedis, name) {
			t.Errorf("describe the INFO field %s in infoFields, or add it to testdata if Redis has it", name)
		}
	}
}
