// Package node is one Foxtail node: it joins the sessions of package resp, the
// replicated groups of package cluster and the state of package engine, which
// don't know each other.
//
// Everything happens on one goroutine, the loop, in turns: Core.Turn says their
// order: begin reading there. Work on other goroutines (opening the log, writing a
// snapshot, dialling, joining, signals) posts its result to the loop.
//
//	clients      RESP, or HTTP that resp/rest turns into it
//	  |
//	resp         connections and sessions. It collects the writes of a turn in a batch, and its reads
//	  |
//	node         hands them on, and says in which order everything happens
//	  |
//	cluster      Raft groups, the log, members. A batch is an entry of bytes that it does not understand
//	  |
//	engine       commands and keys. Its state depends on the entries alone
//
// # The way of a write
//
//  1. Package resp/reactor finds that a socket has something to read, and resp/wire takes a request from it, as soon
//     as all of it is there.
//  2. resp looks up the command, checks arguments and rights, and adds the request to the batch of this turn
//     (resp/batch.go). The connection remembers that it waits for a reply (resp/queue.go).
//  3. cluster proposes the batch as one entry, to which the leader adds the time and a seed for random numbers
//     (cluster/propose.go). At another node, the batch first travels to the leader.
//  4. One message brings the entry to each node, and one write and one sync put it on the disk (cluster/turn.go). When
//     a majority has it, it is committed.
//  5. Every node applies it: due keys expire, and the commands run (engine.Engine.Apply). The node that the client is
//     connected to keeps the reply.
//  6. What waited for these keys goes on: blocked calls, subscribers, caches of clients.
//  7. Each connection gets its replies in the order of its requests, with one write.
//
// A read is as quick as a round of messages, which shows that the leader still is one: one round for all reads of a
// turn. Then the command runs on the state of this node, once that has all entries up to there (cluster/read.go). A
// cluster of one voter needs no round.
//
// # Tasks
//
// What a node does beside the requests of clients is a list of tasks (tasks.go, package resp/turn). To add one, write a
// struct in a file of its own, with its state, the few things that it needs, and a method turn that says when it wants
// the next one. Give it a place in Core.addTasks. A task that is idle costs nothing, so whatever gives it work must
// ring its bell: the view does that for a new leader and for changes in group 0. A task that waits for something
// without a bell asks for each turn meanwhile.
//
// Core.Turn itself looks at what any entry may change: the backlog, the memory, blocked calls, and whether the shard
// follows a source. The machine keeps a pointer to the Core, as it is there before the node and uses most of it.
//
// # Files
//
// The core, which the simulator drives, too:
//
//	core.go           sessions, groups and state, and the order of a turn
//	tasks.go          the list of tasks, and what wakes them
//	state_machine.go        the engine as the replicated state machine
//	backlog.go        what waits while an entry takes long
//	unload.go         the machine drops its state to make room for a snapshot
//	memory_reserve.go          the memory reserve for catching up and for snapshots
//	overdue_keys.go        reads of keys whose expiry cannot commit
//	replica.go        the node for the sessions
//	serving.go        the facts from which the sessions derive the serving state
//	operator.go       what operators ask of the cluster
//	shards.go         what they ask of shards
//
// Its tasks:
//
//	verdict.go        verdicts on long scripts, commands and queries
//	pipes.go          sessions at nodes of other shards
//	move.go           databases go to other shards
//	move_reconcile.go         a shard and group 0 agree where databases are
//	move_steps.go     what these two propose
//	partition.go            database 0 is cut into parts, which can be on several shards
//	replicaof.go         the cluster as a replica of a Redis
//	replicaof_link.go    its connection
//	replicaof_fullsync.go    the full copy
//	replicaof_errors.go  why connections fail
//	replicaof_stream.go  operations from what it receives
//	replicaof_shard.go   another shard in the place of that Redis
//	shardconn.go      a pipe as the net.Conn to that shard
//
// The process:
//
//	serve.go          ports, opening, shutting down
//	process.go        a node with a process of its own: signals, the garbage collector
//	embed.go          a node in the process of another program, as package testserver starts it
//	embed_wait.go     what that program waits for
//	embed_disk.go     files that it must not be left with
//	loop.go           the loop: sockets with events, then the turn
//	loop_takeover.go       the loop continues on another goroutine while the disk stalls
//	fsync_stall.go          a disk that stalls on request, for tests
//	bootstrap_import.go          a cluster begins with what Redis has left
//	savepoints.go     the log beside an RDB file
//	join.go           how the cluster asks other nodes who and where they are
//	tls.go            certificates
//	tls_expiry.go     certificates that are due for renewal
//	copy_progress.go          moves and REPLICAOF that make no progress
//	maintenance.go    the status of these, and of the archive
//	file_limit.go          the limit of open files
//	disk.go           the file system, with a quota
//	disk_space.go          its free space
//	synctime.go       how long its syncs take
//	log_files.go          files of the log that are removed under the node
//	systemd.go        what systemd is told
//	watchdog.go       reports entries that hang, panic or kill the process
//	entry_marker.go         the file that names such an entry for the next process
//	entry_summary.go        the commands of entries, without their values
//	pprof.go          profiles for operators
//	http.go           how monitoring (package web) asks the loop
//	archive.go        how the archive (package backup) asks it
//
// Commands for a stopped node:
//
//	directory.go      check and refill
//	recover.go        a survivor goes on without the others
//	recover_before.go a recovery that drops an entry and all later ones
//	recover_probe.go     it asks them first who is there
package node
