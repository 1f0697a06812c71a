package reference

import (
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

type errorPrefix struct{ prefix, meaning, applied, retry string }

// errorSections documents every error prefix (the first word of an error reply), grouped by the sections of the
// generated page.
var errorSections = []struct {
	title    string
	prefixes []errorPrefix
}{
	{"Unknown outcome", []errorPrefix{
		{"UNCERTAIN", "The node lost the leader, or a disk stalled or filled up, while the write or the blocking " +
			"command was in progress. A command for several shards may also have missed a shard, or data in a move.",
			"**Unknown**",
			"Only if the write was sent with `ONCE`, or does no harm if it is applied twice or late. A read " +
				"[cannot prove](../concepts/guarantees.md#was-my-write-applied) that the write was not applied."},
	}},
	{"Temporary errors", []errorPrefix{
		{"MASTERDOWN", "The node found no leader or did not catch up within `failover-hold`, the shard has lost " +
			"all its data, a later request of the pipeline overtook the command while its database moved, " +
			"or a later write of the connection has an unknown outcome.", "No",
			"Yes, preferably on another node. If the error persists, run `foxtail status`."},
		{"NOMASTERLINK", "`SYNC` or `PSYNC` reached a node whose data may be stale.", "Not a write",
			"Yes, preferably on another node."},
		{"CLUSTERDOWN", "The node knows no leader to which it could redirect a cluster-mode client.", "No",
			"Yes, preferably on another node."},
		{"LOADING", "The node is starting or catching up, a new cluster waits for its voters, " +
			"a full synchronization from Redis is in progress, " +
			"or a search index is still being built.", "No", "Yes, after a delay or on another node."},
		{"TRYAGAIN", "A database or an index is changing shards, a long read was canceled for lack of memory, or " +
			"`REPLICAOF NO ONE` came before the full synchronization was complete.", "No",
			"Yes, after a delay. Repeat a transaction from `WATCH`."},
		{"BUSY", "A script or a long command has been running for longer than `busy-reply-threshold`.", "No",
			"Yes, after the command ends. `SCRIPT KILL` or `FUNCTION KILL` stops the command."},
		{"MOVED", "Another node serves the hash slot. Only cluster-mode clients get this redirect.", "No",
			"Yes, at the address in the error."},
		{"UNBLOCKED", "`CLIENT UNBLOCK` or `REPLICAOF` ended a blocking command.", "No", "Yes."},
		{"NOQUORUM", "`SENTINEL CKQUORUM` found that too few nodes are reachable.", "Not a write", "Yes."},
	}},
	{"Errors that need an operator", []errorPrefix{
		{"OOM", "The data has reached `maxmemory` or the limit derived from container memory, " +
			"and no key can be evicted. Or the database has reached " +
			"[its own limit](../develop/cache.md#limits-of-databases), whose directive the message names. " +
			"Or the result or the search index would not fit.", "No",
			"Yes, after you delete keys or raise the limit."},
		{"NOSPACE", "The disk is full, `dir-quota` is reached, or the data directory is gone. " +
			"Reads work until the node falls behind.", "No",
			"Yes, after you free disk space. `foxtail status` names the node."},
		{"READONLY", "The cluster replicates from a Redis primary.", "No", "Yes, after `REPLICAOF NO ONE`."},
		{"DENIED", "The node has no password, so protected mode refuses clients from other machines. The HTTP API " +
			"also refuses requests that a web page may have sent.", "No", "Yes, after you set `requirepass`."},
		{"NODE", "Follows `DENIED`, and identifies the node to other nodes. Clients can ignore the line.", "No",
			"See `DENIED`."},
		{"NOAUTH", "The connection is not authenticated.", "No", "Yes, after `AUTH`."},
		{"WRONGPASS", "The user name or password is wrong, or the user is disabled.", "No",
			"Only with other credentials."},
		{"NOPERM", "The user lacks the permission for the command, key, channel or database.", "No",
			"Yes, after `ACL SETUSER` grants the permission."},
	}},
	{"Errors in the request", []errorPrefix{
		{"ERR", "The command, an argument or the current value is invalid, or a limit is exceeded. " +
			"The text has the details.", "No", "Only after you correct the cause."},
		{"WRONGTYPE", "The key or the JSON path holds another type.", "No", "No: the retry fails again."},
		{"EXECABORT", "The transaction was discarded, usually because a queued command was refused.", "No",
			"Only after you correct the cause."},
		{"CROSSSLOT", "The request uses databases on different shards, " +
			"or several hash slots of a partitioned database 0.",
			"Not by this call; an earlier attempt of a `ONCE` call may have run.",
			"No. Split the request, or use hash tags."},
		{"NOSCRIPT", "No cached script has this SHA1.", "No", "Yes, with `EVAL` or after `SCRIPT LOAD`."},
		{"NOTBUSY", "`SCRIPT KILL`, `FUNCTION KILL` or `FOXTAIL KILL` found no running script.", "Not a write", "Yes."},
		{"UNKILLABLE", "`SCRIPT KILL` or `FUNCTION KILL` would leave the script half done.", "Not a write",
			"No. Wait, or send `FOXTAIL KILL`, which keeps the script's first writes."},
		{"BUSYKEY", "The key of `RESTORE` exists.", "No", "Yes, with `REPLACE`."},
		{"BUSYGROUP", "The consumer group exists.", "No", "Not needed."},
		{"NOGROUP", "The stream or the consumer group does not exist.", "No", "Yes, after `XGROUP CREATE`."},
		{"SEARCH_INDEX_NOT_FOUND", "The search index does not exist.", "No", "Yes, after `FT.CREATE`."},
		{"INVALIDOBJ", "The string is not a valid HyperLogLog.", "No", "No: the retry fails again."},
		{"NOPROTO", "`HELLO` asked for a protocol version other than 2 or 3.", "Not a write", "Yes, with 2 or 3."},
	}},
	{"Errors of ONCE, change streams and backups", []errorPrefix{
		{"NOREPLY", "`ONCE` no longer has the reply for this number, because the reply left `once-window` or " +
			"exceeded 64 KB. From `EXEC` without `ONCE`: the reply exceeded 64 MB.",
			"`EXEC`: **yes**. `ONCE`: not by this call; an earlier attempt may have been",
			"No. Read the data to find the outcome."},
		{"NOSESSION", "The `ONCE` session has expired or belongs to another user.", "Not by this call; an earlier " +
			"attempt may have been",
			"In a new session (`ONCE NEW`), but only if no earlier attempt has an unknown outcome."},
		{"NOONCE", "The command cannot run inside `ONCE`.", "No", "Yes, without `ONCE`."},
		{"TRIMMED", "The change stream no longer has all changes after the given ID, " +
			"or its recording has ended at that ID.", "No",
			"No. Copy the keys again, and continue at the ID that `FOXTAIL CHANGES` returns."},
		{"COMPACTED", "`RAFT BACKUP LOG` asked for entries that were compacted.", "Not a write",
			"No. `foxtail backup` reads a snapshot instead."},
	}},
}

func TestErrorsPageIsUpToDate(t *testing.T) {
	p := newPage("Errors", "cluster/verify/acceptance/reference/errors_test.go")
	p.block("This page lists the first word (prefix) of every error reply, whether the write was applied, and " +
		"whether a retry is safe. Match errors by prefix, because the rest of the text can change between versions.")
	p.block("Only `UNCERTAIN` and a lost connection leave the outcome of a write unknown. Send a write with " +
		"[ONCE](commands.md#once) to make the retry safe in those cases too. A read can always be retried. A client " +
		"library [gets a closed connection](edge-cases.md#when-a-node-cannot-serve) in place of some temporary errors.")
	for _, s := range errorSections {
		var rows [][]string
		for _, e := range s.prefixes {
			rows = append(rows, []string{quoted(e.prefix), e.meaning, e.applied, e.retry})
		}
		p.block("## %s", s.title)
		p.table([]string{"Prefix", "Meaning", "Write applied?", "Retry safe?"}, rows)
	}
	p.block("## Errors in transactions and scripts")
	p.block("The tables describe a single command. As in Redis, an error inside the reply of `EXEC` does not roll " +
		"back the other commands of the transaction. A script that fails with an error keeps the writes that it made " +
		"before the error, whatever the prefix is. A script can also return an error with any prefix.")
	p.block("## Errors without a prefix")
	p.block("Many errors of `FT.`, `JSON.` and `BF.` commands have no prefix, as in Redis: for example " +
		"`Index already exists` or `Timeout limit was reached`. Treat these errors like `ERR`.")
	p.check(t, "errors.md")
}

// notPrefixes lists uppercase words at the start of string literals that are not error prefixes, commands or options.
var notPrefixes = strings.Fields("EOF MISSING NOSORT POST SENTINEL TLS")

func TestEveryErrorPrefixIsDocumented(t *testing.T) {
	isOfCommand := map[string]bool{}
	for _, d := range engine.Docs() {
		for _, word := range regexp.MustCompile(`[A-Z]+`).FindAllString(d.Syntax, -1) {
			isOfCommand[word] = true
		}
	}
	start, places := regexp.MustCompile(`^-?([A-Z]{3,}|SEARCH_[A-Z_]+) `), map[string]string{}
	inspect(t, func(path string, n ast.Node) {
		text := literal(n)
		if spec, ok := n.(*ast.ValueSpec); ok && path == "cluster/node/backup/copy.go" && len(spec.Values) == 1 {
			// In this file, an error prefix is a separate constant, without the following space.
			text = literal(spec.Values[0]) + " "
		} else if strings.HasPrefix(path, "cluster/node/backup/") {
			return
		}
		if m := start.FindStringSubmatch(text); m != nil {
			places[m[1]] = path
		}
	}, "engine/internal/*/*.go", "engine/internal/commands/*/*.go", "engine/internal/jsondoc/*.go", "engine/lua/*.go",
		"resp/*.go", "resp/internal/acl/*.go",
		"resp/internal/pubsub/*.go",
		"resp/rest/*.go", "resp/internal/tracking/*.go", "resp/wire/*.go", "cluster/node/*.go", "cluster/node/backup/copy.go")
	for _, s := range errorSections {
		for _, e := range s.prefixes {
			if places[e.prefix] == "" {
				t.Errorf("no error in the code has the prefix %s", e.prefix)
			}
			delete(places, e.prefix)
		}
	}
	for word, path := range places {
		if !isOfCommand[word] && !slices.Contains(notPrefixes, word) {
			t.Errorf("%s: add the prefix %s to errorSections, or to notPrefixes if it starts no error", path, word)
		}
	}
}
