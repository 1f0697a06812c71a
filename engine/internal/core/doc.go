// Package core applies log entries to the state of one shard. It holds the state, snapshots, transactions, scripts,
// search indexes, and the commands that work on any key. The commands of each data type are in the packages below
// engine/internal/commands, which reach the state only through Call. Package engine exports what other programs use.
//
// # Files
//
//	engine.go, transaction.go           apply a log entry, and run MULTI/EXEC with WATCH
//	batch*.go, admin.go, large_args.go  encode and decode the operations of an entry
//	reads.go                            run reads: short ones at once, and long ones on a frozen view (ReadView)
//	snapshot*.go                        write and restore the whole state
//	rdb.go, loading.go                  write RDB files, and load the data of another server
//	level.go                            raise the feature level; package feature names the changes of each level
//	errors.go                           shared error replies, and their texts at older feature levels
//	clock.go, stats.go                  the time of scripts and of old entries, and the figures of INFO
//	idle_time.go                        the time since a key's last use
//	call*.go                            everything that a command handler may use
//	command*.go                         the rows of the command table, their keys, and the replies of COMMAND
//	cmd_*.go                            commands on any key, and those of scripts, locks, change streams and search
//	scan_cursor.go, name_list.go        cursors and steps of scans, and long lists of keys for a reply
//	scan_whole.go                       scans whose COUNT covers the database or the key
//	acl.go                              the permissions of one user; package rights parses and matches the rules
//	script_*.go                         compile, store, price and run scripts and functions
//	savepoint.go                        undo a script, a command or a transaction
//	slots.go, partition.go, shard_*.go  hash slots, and the placement, moves, merging and repair of shards
//	search_relay.go                     take a search command through all shards that hold a part of database 0
//	vector_packer.go                    shorten VADD before it enters the log
//
// The next section has the other files. A test file has the name of its subject. family_*_test.go test the command
// families that need access to the engine's state, and amplify_*_test.go send amplifying requests to every command.
// property_*_test.go check with random logs that all nodes replay alike, and that every state loads again.
//
// # Components
//
// Each component is a struct with its own fields, followed by pointers to the components that it needs.
// Engine.connectComponents sets those pointers, and so shows all dependencies.
//
//	currentEntry     entry.go             index, time, level and randomness of the entry that is being applied
//	dataset          dataset.go           the keys, and which databases and slot ranges are on this shard
//	events           event.go             delivers key changes to the listener, replicas, change streams and indexes
//	expiry           expire*.go           removes expired keys and elements, and schedules the entries for that
//	evictor          evict*.go            evicts keys when memory is full; package eviction chooses them
//	blockedCalls     blocked*.go          commands that wait for data, such as BLPOP
//	poppedCopies     popped.go            keeps what blocking pops have taken until their replies are sent
//	changeStreams    changestream.go      change data capture: appends key changes to streams
//	indexes          indexes*.go          definitions of search indexes, and the indexes that each node derives
//	Builds           indexes_state.go     decides whether a pending index fits in memory, and indexes slow documents
//	Links            vector_graph.go      stores the graph edges that the leader has chosen for large vector sets
//	replicationFeed  replication*.go      "the feed": the replication stream that Redis replicas receive
//	primaryLink      replicaof.go         "the source": makes the cluster a replica of a Redis primary
//	shardMoves       shard_move.go        moves a database to another shard, with its dbMetadata
//	clusterMetadata  cluster_metadata.go  the state that is the same on all shards
//	users            user*.go             ACL users, their former definitions, and the proposals of requirepass
//	Gate             gate.go, permit.go   checks writes and blocked calls again after the users have changed
//	settings         settings.go          the directives that all nodes share
//	lineHistory      config_lines.go      the values that settings and users have lost, which no stale file may restore
//	scriptStore      script_store.go      cached scripts and function libraries
//	scripting        script_run.go        compiled scripts and their Lua machines
//	longScripts      long_scripts.go      asks the node for verdicts, which keep or kill long scripts and commands
//	meter            meter.go             adds up the prices of an entry, so that a verdict can end a long command
//	memory           memory*.go           decides by accounted memory whether a write is refused or postponed
//	locks            cmd_lock.go          locks with fencing tokens
//	lockDurability   lock_durability.go   holds back the reply that grants a lock until the entry is on disk
//	once             once*.go             keeps replies, so that a retried command does not run twice
//	chunkedRestores  restore_chunks.go    collects the chunks of a RESTORE payload that is too long for one entry
//	pauses           yield.go             lets the node do other work during a long entry
//	prefetched       prefetch.go          loads the keys of the next commands into the CPU cache
//
// Only Call points to the whole engine, because a command may need any component. Serving blocked calls, transactions
// and savepoints are methods of Engine for the same reason.
//
// # Adding a command or a feature
//
// docs/contributing.md has the steps for a command. Permissions, sharding, change streams and replication derive from
// the command's row. Replicas get the new values of the changed keys, unless the row has an Effect. A command without
// keys states its scope in its row (Traits in command.go).
//
// A changed reply or result needs a constant in package feature, and a branch on that constant in the handler. A
// changed error text needs the constant and a row in rewordings (errors.go). A row matches the text, whichever command
// sends it, so a change to a text that other commands already use needs a branch in the handler instead.
//
// Three places check a write before its handler runs, each on its own: Engine.execute (engine.go) for entries and
// transactions, scriptHost.run (script_run.go) for scripts, and the command inside ONCE (once.go). A rule for all
// writes belongs in all three, and needs a constant in package feature. A blocked call that is served (blocked.go) runs
// again without these checks. A directive that such a rule reads is listed in EngineSettings (settings.go).
//
// A new eviction policy is an Order in package eviction (choose.go), which evict.go applies and package engine exports.
// Its name is in resp/config/check.go and in eviction.ParsePolicy. db_limits.go has the rules of single databases.
//
// A feature with state beside the keys is a new component: a field of Engine, a line in connectComponents, and a block
// of the snapshot (Engine.Snapshot, Snapshot.WriteTo, Restore). If that state belongs to a database, the component
// implements dbMetadata. If a script can change that state, the savepoint must cover the state. An unused feature may
// cost each command one check at most.
//
// # Bounded work and memory
//
// Every node repeats the cost of an entry, and repeats it again at a restart. So no command may take unbounded time or
// memory, whatever its arguments and the data are:
//
//   - Call.CountSteps reports work, at least once a millisecond. The entry yields there, so that PING and heartbeats
//     continue.
//   - Call.Charge, or Call.TooSlow in a read, states a price that bounds the work. An expensive command waits for a
//     verdict in the log, so SCRIPT KILL and a query's time limit can end it on all nodes alike (meter.go).
//   - Call.Fits prices memory before a command multiplies its input (memory.go).
//
// A test sends amplifying requests to every row of the table, and measures CPU time and heap from outside these meters.
//
// # Blocked calls
//
// A blocking command that finds no data becomes a blocked call (blocked.go). Blocked calls are replicated state: they
// are in the snapshot, and are the same on every node. Every operation that stores or removes a value signals the key
// (Call.Signal). After the command or transaction, the calls that are blocked on signalled keys run again in arrival
// order (Engine.serveBlockedCalls). On the node to which the client is connected, Sink.Unblock delivers the reply. A
// timeout takes effect only when a log entry advances the clock: see Engine.Deadline.
//
// A new blocking command needs the flag Blocking. Its handler examines the keys that Call.WaitKeys returns, replies
// from the first key that has data, and otherwise calls Block. By default, any key of the right type can serve the
// call. The row defines another condition with ReadyWhen if such a key may have nothing new (XREAD), or if an absent
// key serves the call (LOCK).
//
// An element that is popped for a disconnected client is lost. So when a client disconnects or its node stops, the
// session ends the call with an Unblock operation. No element is popped for the clients of a process that may be dead
// (blocked_origin.go). With "pop-delivery at-least-once", an element whose reply was not sent returns to its key: a
// handler that removes elements calls BeginPop, ReplyPopped and EndPop (popped.go).
//
// # Search indexes
//
// The definitions of a database's indexes are replicated state (indexes_catalog.go), but the indexes themselves are
// not. Each node builds its indexes from its keys: incrementally in Maintain, and in Apply when a command needs an
// index. Keyspace events keep the indexes up to date, so a handler only has to call Notify. indexes.go lists the
// invariants of indexes, and indexes_state.go the invariants of their memory accounting. A replicated estimate of their
// size (indexes_estimate.go) lets a node apply writes under a memory limit before it has built its indexes.
//
// An index leaves out expired keys and fields, even before they are removed from the keyspace. A query could skip them
// instead, but would then need their expiry times to compute its total and its scores, also on a ReadView, which does
// not keep keys sorted by expiry time.
//
// The number of steps that a query takes depends on the history of its index, which differs between nodes. So steps
// decide only whether the query runs on a ReadView, and when an entry is suspended. On a ReadView, TIMEOUT uses the
// view's clock. Inside an entry, the leader enforces TIMEOUT by proposing a verdict.
//
// # Threads
//
// One goroutine calls all methods, with two exceptions: a Snapshot is written and a
// ReadView is read on other goroutines while later entries are applied. The engine starts no goroutine.
//
// # Invariants
//
//   - E1 The state after an entry depends on nothing but the entries up to it:
//     no clock, no global randomness, no order of a Go map, no address, no rounding that
//     a processor or a version of Go chooses (package exactmath).
//   - E2 Reads change no state: they treat an expired key as absent, and also a hash or set whose elements have all
//     expired (isAbsent). A log entry removes the key or, while the cluster replicates a Redis primary, a command
//     from that primary does.
//   - E3 Nothing that a client sends makes Apply fail or panic: a command that can't run gets
//     an error and changes nothing. Apply fails only for data that this version can't decode.
//   - E4 A change of a key sets its version to the entry's index, and so do its deletion
//     and FLUSHDB: WATCH misses no change.
//   - E5 An element goes to the call that has been blocked longest, but never to a call from a process that may be dead
//     (blocked_origin.go).
package core
