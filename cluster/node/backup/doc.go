// Package backup copies running clusters, and makes new ones of the copies: `foxtail backup`,
// `foxtail restore`, `foxtail log`, and `foxtail check` for backups.
//
// A backup is a snapshot and the log after it, both as nodes keep them. So any moment after the
// snapshot can be restored, and the next backup only copies the log that is new. If a node has no
// longer all of that, or the log has become long, another snapshot comes.
//
// The copier asks a node on its port for clients, in pieces (RAFT BACKUP). So memory is bounded,
// a broken connection costs a piece, and logins, rights and TLS are those of all clients.
//
// With the directive archive, the leader copies its log all the time. Small files are merged to larger
// ones. While a copier reads a node's log, the node keeps what follows, unless the log gets too long.
//
//	command.go  the command lines
//	nodes.go    which node of each shard is copied
//	copy_shards.go   all shards, while databases move
//	verify.go   whether a backup can be restored
//	copy.go     from a node into a store
//	archive.go  the same all the time
//	point_in_time.go   times as users type them
//	selection.go   which cluster, shards and moment a user wants
//	clusters.go several clusters in one store
//	merge_shards.go   one state of those of all shards
//	owner.go    who gets what root restores
//	restore.go  from a store into a directory
//	restore_keys.go     single keys into a running cluster
//	state.go    the data, without a node
//	decisions.go what became of long scripts
//	directory.go a stopped node as the source of a restore
//	check.go    verifies a backup
//	log.go      prints what was written
//	retention.go     removes what is old
//	files.go    what the names of files say
//	markers.go    those that say when a store had all
//	entries.go  log files
//	store.go    where files are kept: directories
//	s3.go       and buckets
//	remote.go   a node at the other end of a connection
//
// # Invariants
//
//	B1  A file has its name only when it is complete and durable. No file is changed after that.
//	B2  A log file begins after an entry that its name tells, by term and index. Two files
//	    follow each other only if these fit, so what a cluster has lost is never mixed with what
//	    came instead. Files may overlap: two backups may run at the same time.
//	B3  Names begin with the cluster's ID, which a restored or recovered cluster has anew. No cluster
//	    removes files of another one, unless it has replaced that.
//	B4  Only who writes a backup changes a store.
package backup
