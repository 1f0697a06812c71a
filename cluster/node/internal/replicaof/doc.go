// Package replicaof makes a shard the replica of a source: a running Redis after REPLICAOF, or the shard that owns a
// database that is moving to this shard (cluster/node/move.go). The replicated side, which applies the entries, is in
// engine/internal/core/replicaof.go.
//
// A shard has one connection to its source. The connection's goroutine receives commands. The event loop proposes them,
// batching all commands that arrived while the previous entries were in flight.
//
// The shard's leader opens the connection, and keeps it after losing leadership, since any node can propose.
// Reconnecting would be risky: a busy source soon overwrites its replication backlog, and a full synchronization can
// itself slow the disk so much that leadership moves.
//
// A failed entry is proposed again. If an entry has no effect because another node has proposed the same data, the
// connection is closed, and the next connection resumes from the replicated offset.
//
// # Files
//
//	replicator.go  the task of the event loop, which opens and closes connections, and its needs (Host)
//	link.go        one connection: its goroutine, its queue, and acknowledgements
//	cutover.go     REPLICAOF NO ONE: the proof that all writes have arrived
//	fullsync.go    the full synchronization from an RDB file
//	spool.go       the disk space for the writes that arrive while that file is loaded
//	stream.go      the translation of the replication stream into log operations, and the handover of a database
//	proposals.go   the log entries of a connection: their sizes, pacing and retries
//	settings.go    adopting the primary's settings that change replicated commands
//	role.go        the detection of a failover, which makes the Redis primary a replica of another server
//	source.go      the interfaces that the simulator replaces, and a Redis server as the source
//	shard.go       another shard as the source
//	shard_conn.go  a session at that shard as a net.Conn
//	failures.go    the last error of the connection, as INFO shows it
//	progress.go    the current step of a copy, for the log and the status
//	stalls.go      the detection of a move or a REPLICAOF that makes no progress
package replicaof
