// Package node is one Foxtail node. It connects the sessions of package resp, the Raft groups of package cluster and
// the state of package engine, which do not know each other.
//
// Everything happens on one goroutine, the event loop. An iteration of the loop is called a turn, and Core.Turn defines
// the order of its work, so start reading there. Work on other goroutines (opening the log, writing a snapshot,
// dialling, joining, signals) posts its result to the loop.
//
//	clients      RESP, or HTTP that resp/rest turns into it
//	  |
//	resp         connections and sessions. It collects the writes of a turn in a batch, and its reads
//	  |
//	node         passes these on, and defines the order of all work
//	  |
//	cluster      Raft groups, the log, members. A batch is an entry of bytes that it does not understand
//	  |
//	engine       commands and keys. Its state depends on the entries alone
//
// # The path of a write
//
//  1. Package resp/reactor reports that a socket is readable, and resp/wire parses a request as soon as the request is
//     complete.
//  2. resp looks up the command, checks its arguments and permissions, and adds the request to the batch of this turn
//     (resp/batch.go). The connection remembers that it waits for a reply (resp/queue.go).
//  3. cluster proposes the batch as one entry, to which the leader adds the time and a seed for random numbers
//     (cluster/propose.go). A follower first forwards the batch to the leader.
//  4. One message brings the entry to each node, and one write and one fsync store it (cluster/turn.go). The entry is
//     committed when a majority has it.
//  5. Every node applies the entry: keys that are due expire, and the commands run (engine.Engine.Apply). The node that
//     the client is connected to keeps the reply.
//  6. Whatever waited for the changed keys is served: blocked calls, subscribers and client-side caches.
//  7. Each connection gets its replies in the order of its requests, with one write.
//
// These are the functions to read, in the order of the steps:
//
//	1  Node.turn (loop.go), and in resp Conn.Readable and Conn.runRequests
//	2  in resp, Conn.dispatch, Conn.admit and Conn.write
//	3  Core.Turn, in resp Server.ProposeBatch, and in cluster Node.Propose
//	4  in cluster, Node.Turn and Node.round
//	5  machine.applyNow, in engine/internal/core Engine.Apply and Engine.execute, and in resp Batch.Reply
//	6  in resp, Batch.Done
//	7  in resp, Conn.answerQueued and Server.Flush
//
// A read takes one round trip, which confirms that the leader still leads. All reads of a turn share that round trip.
// The command then runs on the state of this node, once the node has applied all entries up to the confirmed index
// (cluster/read.go). A cluster with one voter needs no round trip.
//
// # Tasks
//
// A node's work other than client requests is a list of tasks (tasks.go, package resp/turn). To add a task, write a
// struct in a file of its own, with its state, its few dependencies, and a method turn that returns when the task wants
// to run next. Then add the task in Core.addTasks. An idle task costs nothing, so code that gives a task work must ring
// the task's Bell, a wake-up signal. The type clusterWatch does that for a new leader and for changes in group 0. A
// task that waits for something that rings no Bell asks to run in every turn meanwhile.
//
// Core.Turn itself checks what any entry may change: the backlog, the memory, blocked calls, and whether the shard
// replicates from a source. The state machine keeps a pointer to the Core, because it is created before the Raft node
// and uses most of the Core.
//
// # Recovery
//
// recover.go checks the directory, probes the other members, prints the report and asks for confirmation. The rules on
// whether a recovery is needed and safe are in cluster/recover_quorum.go. foxtail recover reads no directives, so it
// builds a cluster.Config of its own, without what serve.go and core.go fill in. foxtail control recover (control.go)
// begins with a dry run at the running node. A durable node then restarts, and recovers its directory through
// recover.go, while an in-memory node recovers without a restart (operator.go).
//
// # Files
//
// The core, which the simulator drives too:
//
//	core.go            sessions, groups and state, and the order of a turn
//	tasks.go           the list of tasks, what wakes them, and the loop's clock
//	state_machine.go   the engine as the replicated state machine
//	backlog.go         the entries that wait while one entry takes long
//	index_build.go     the slices of an index build that can be suspended, and the pauses between them
//	expiry.go          the entries that expire keys, and reads of keys whose expiry cannot commit
//	memory_reserve.go  the memory for catching up and for snapshots, and dropping the state to make room for one
//	defragment.go      when the engine defragments the heap
//	replica.go         the node as the sessions see it: their writes, their reads, and the leader
//	status.go          the facts that the sessions report in INFO and in the status, and readiness
//	long_work.go       the progress of loading, receiving and replaying the data
//	operator.go        operators' requests to the cluster
//	shards.go          operators' requests about shards
//
// Its tasks:
//
//	long_scripts.go    decisions to keep or to end long scripts, commands and queries
//	pipes.go           sessions at nodes of other shards
//	move.go            moving databases to other shards
//	move_reconcile.go  a shard and group 0 agree on the placement of databases
//	partition.go       partitioning database 0 into slot ranges, which can be on several shards
//	replicaof.go       the network for internal/replicaof, which copies from a Redis primary or from another shard
//
// The process:
//
//	serve.go             startup: from the directives to ports, the Core and the configuration of package cluster
//	shutdown.go          the graceful shutdown
//	process.go           a node with a process of its own: signals, the garbage collector
//	container.go         the memory limit of the container, which can change
//	daemon.go            the directive daemonize
//	processors.go        the number of Go's processors on a small machine
//	huge_pages_linux.go  the directive disable-thp, with huge_pages_other.go
//	embed.go             a node in the process of another program, as package testserver starts it
//	loop.go              the event loop: sockets with events, then the turn
//	early_clients.go     the connections that wait while a single node starts
//	loop_takeover.go     the loop continues on another goroutine while the disk stalls
//	control.go           requests of foxtail control: permission to stop, recovery, refill, and restoring a backup
//	bootstrap_import.go  bootstrapping a cluster from the files of Redis, which internal/redisfiles finds and checks
//	savepoints.go        a directory with both a log and an RDB file
//	directory_owner.go   whose the files in a data directory are: the advice on chown, and the claim to a members file
//	home.go              what tells a data directory from its copies, with home_linux.go and home_other.go
//	join.go              the declared members, and how the cluster asks other nodes for their identity and address
//	tls.go               certificates, their renewal and their expiry
//	tls_refusal.go       whether other nodes would refuse this node's certificates
//	tls_handshakes.go    logging failed handshakes at a bounded rate
//	disk.go              the file system: its quota, its free space, and the duration of fsyncs
//	disk_delay.go        slow and stalled fsyncs for tests, with disk_delay_linux.go and disk_delay_other.go
//	log_files.go         log files that are removed while the node runs
//	systemd.go           notifications to systemd
//	watchdog.go          reports of entries that hang, panic or kill the process
//	entry_summary.go     the commands of entries, without their values
//	pprof.go             profiles for operators
//	http.go              how monitoring (package web) queries the loop
//	archive.go           how the archive (package backup) queries the loop, and the archive's status
//
// Commands for a stopped or a future node:
//
//	init_command.go  foxtail init, which package internal/setup implements
//	check_config.go  foxtail check-config
//	directory.go     foxtail check and foxtail refill
//	recover.go       foxtail recover: a surviving node continues without the others, or without the end of its log
//	                 (recover_owner.go returns the files that root creates to the user of the node)
//	user_reset.go    resetting the user default when its password is lost
package node
