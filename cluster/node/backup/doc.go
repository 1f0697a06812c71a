// Package backup backs up running clusters, and restores new clusters from the backups. It implements `foxtail backup`,
// `foxtail restore`, `foxtail log`, and `foxtail check` for backups.
//
// A backup is a snapshot and the log after it, both in the format of the nodes. Any point in time after the snapshot
// can therefore be restored, and the next backup copies only the new part of the log. The first backup begins with the
// oldest snapshot of the node, and so does a later one if the node no longer has all of the new part. A backup has the
// node write a new snapshot only if the copied log has become long or old, or if the node has no snapshot.
//
// The copier reads from a node's client port, in pieces (RAFT BACKUP). So memory is bounded, a broken connection costs
// one piece, and authentication, permissions and TLS work as for all clients.
//
// With the directive archive, the leader copies its log continuously, and merges small files into larger ones. While a
// copier reads a node's log, the node keeps the entries that follow, unless the log gets too long. Durable nodes also
// keep the entries that the archive lacks, so that a new leader can continue after an outage of the store.
//
//	command.go        the command lines
//	nodes.go          choosing the node of each shard that is copied
//	copy_shards.go    copying all shards while databases move
//	verify.go         whether a backup can be restored
//	copy.go           copying from a node into a store
//	copy_base.go      copying the history that a node has
//	keep_open.go      keeping a snapshot open while a store pauses
//	archive.go        continuous log archiving
//	archive_merge.go  merging the small log files of an archive
//	archive_frames.go  merging compressed files without compressing them again
//	listing.go        listing a store that a running archive changes
//	point_in_time.go  times as users type them
//	coverage.go       the points in time that a backup covers
//	wrong_clocks.go   the entry that a time selects after a clock was wrong
//	selection.go      the cluster, shards and point in time that a user selects
//	plan.go           the plan of a restore, and its comparison with the request
//	plan_entry.go     refusing an entry that a running cluster has replaced
//	inventory.go      the keys, indexes and functions that a plan lists
//	clusters.go       several clusters in one store
//	arrivals.go       refusing the restore of one shard to a time at which the shard was taking data over
//	merge_shards.go   merging the states of all shards into one
//	owner.go          the owner of a directory that root restores
//	restore.go        restoring from a store into a directory
//	restore_keys.go   restoring single keys into a running cluster
//	restore_keys_plan.go  the plan for that cluster; missing indexes
//	restore_keys_compare.go  the keys that the cluster already has
//	restore_keys_documents.go  the documents of each index that the patterns select
//	state.go          the data, without a node
//	loadable.go       whether a node can load a state
//	decisions.go      the outcomes of long scripts
//	directory.go      a stopped node as the source of a restore
//	running.go        a running cluster as the source of a restore
//	check.go          verifying a backup
//	log.go            printing the logged writes
//	log_filter.go     the logged writes that may have changed a key
//	retention.go      removing old files
//	files.go          the names of files
//	markers.go        empty files that record when a store was complete
//	entries.go        log files
//	store.go          stores in directories
//	store_s3.go       stores in S3 buckets, through internal/s3
//	store_keyed.go    the files of one key in a store, through internal/seal
//	key_watch.go      whether a node's key file still has the key of its archive
//	remote.go         a node at the other end of a connection
//
// # Invariants
//
//	B1  A file gets its name only when it is complete and durable. No file is changed after that.
//	B2  The name of a log file has the term and the index of the entry before its first one. Two files follow each
//	    other only if these match, so entries that a cluster has lost are never mixed with those that replaced
//	    them. Files may overlap, because two backups may run at the same time.
//	B3  Names begin with the cluster's ID. A restored cluster has a new ID. A recovered cluster keeps its ID, but
//	    uses a new ID for its backups if it has only one shard. No cluster removes the files of another cluster,
//	    unless it has replaced that cluster.
//	B4  Only a process that writes a backup changes a store.
//	B5  A listing is not taken for instant or complete. A file is deleted only if a listed snapshot or a merged file
//	    replaces it, and a reader that lists again still reads up to the entry that it has planned.
//	B6  One destination has one key, or none. A writer lists the store before its first write or deletion, and stops if
//	    any backup file has another key.
package backup
