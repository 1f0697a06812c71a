// Package core applies log entries to the state of one shard. It holds the state, snapshots, transactions, scripts,
// search indexes, and the commands that work on any key. The commands of each data type are in the packages below
// engine/internal/commands, which reach the state only through Call. Package engine exports what other programs use.
//
// # Where things are
//
// Engine runs commands: engine.go applies entries, whose data has the form of batch.go; exec.go is MULTI/EXEC with
// WATCH; reads.go runs reads, and read_view.go those that take long; snapshot.go and restore.go write and read the
// whole state; level.go says what each version of the program has brought.
//
// gather.go makes one state of those of several shards, and lineage.go tells which states stem from the same one.
// relay.go takes a search command through all shards with parts of database 0.
//
// cmd_*.go are the commands: a row, then its handler. command.go and command_scope.go explain the rows, and table.go
// finds them. commands.txt says what each does, for COMMAND DOCS and HELP (docs.go). call.go is what a handler works
// with; collections.go reads and stores what keys hold, which is package value.
//
// All else is the work of components. Each is a struct with its own fields and, below these, pointers to the
// components that it needs. Engine.connect sets the pointers, and so shows who needs whom.
//
//	currentEntry   entry.go         index, time, level and randomness of the entry that is applied
//	dataset        db.go            the keys; which databases are here (ownership.go); parts of database 0 (cut.go)
//	events         event.go         takes changes of keys to the listener, the feed, change streams and indexes
//	expiry         expire.go        removes what is past its deadline
//	evictor        evict*.go        makes room in a full memory
//	Links          links.go         writes down the links that the leader has chosen for large vector sets
//	blockedCalls   blocked*.go      BLPOP and the like
//	changeStreams  changestream.go  adds the changes of keys to streams; changeplace.go has their IDs
//	indexes        indexes*.go      search indexes: their definitions, and what each node derives from the keys
//	feed           feed.go          the commands that replicas of the cluster get
//	source         follow.go        makes the cluster a replica of a running Redis
//	moves          move.go          takes a database to another shard, with its belongings.go; settle.go repairs
//	shared         shared.go        what is the same on all shards
//	users          users.go         the users of ACL
//	settings       settings.go      the directives that all nodes share
//	scriptStore    script_store.go  cached scripts and libraries
//	scripting      script_run.go    compiled programs and their machines
//	longScripts    long.go          asks the node for verdicts on long scripts and commands (verdicts.go)
//	meter          meter.go         adds up the prices of an entry, and lets a verdict end an expensive command
//	memory         memory.go        decides -OOM inside an entry by accounted memory
//	Builds         indexes_state.go says whether a pending search index fits, and builds large documents
//	locks          cmd_lock.go      locks whose tokens only rise
//	promises       promise.go       holds back the reply that gives a lock until that is on disk
//	once           once*.go         keeps replies, so that a command that comes again does not run again
//	transfers      transfers.go     holds the pieces of a payload of RESTORE that is too long for one entry
//	pauses         pause.go         lets the node do other work while an entry takes long
//	prefetched     prefetch.go      loads what the next commands will read into the CPU cache
//
// Only Call points to the whole engine, as a command may need anything; source runs commands through an interface.
// Serving blocked calls, transactions and the savepoint of a script are methods of Engine for the same reason.
//
// # Adding a command or a feature
//
// A new command takes four things; tests tell if one is missing:
//
//  1. a row in the cmd_ file of its family: name, arity, flags, handler, keys, and the level from
//     which on it exists (level.go);
//  2. the handler below it, func cmdName(c *Call), which replies exactly once, and calls Notify for each key that it
//     has changed. If its work or memory can exceed the size of its arguments, it also calls Charge, Did and Fits
//     (see below);
//  3. an entry in commands.txt: syntax line, a sentence, "since" line;
//  4. a few lines in a session script in testdata.
//
// Rights, shards, change streams and replicas then work without more. Replicas get the new values of its keys, unless
// the row knows a shorter way (feed.go). A command without keys says in its row what it concerns (command_scope.go).
//
// A feature with state beside the keys is a new component: a field of Engine, a line in connect, and a block of the
// snapshot (Engine.Snapshot, Snapshot.WriteTo, Restore). If the state goes with a database, the component implements
// belongings; if a script can change it, it is in the savepoint. Unused, it may cost a command one check at most.
//
// # Bounded work and memory
//
// Every node repeats the cost of an entry, and repeats it again at a restart. So no command may take unbounded time or
// memory, whatever its arguments and the data are:
//
//   - Call.Did counts steps, at least once a millisecond. The entry yields there, so that PING and heartbeats continue.
//   - Call.Charge, or Call.TooSlow in a read, states a price that bounds the work. An expensive command waits for a
//     verdict in the log, so SCRIPT KILL and a query's time limit can end it on all nodes alike (meter.go).
//   - Call.Fits prices memory before a command multiplies its input (memory.go).
//
// A test sends amplifying requests to every row of the table, and measures CPU time and heap from outside these meters.
//
// # Blocked calls
//
// A blocking command that finds nothing becomes a blocked call (blocked.go). Blocked
// calls are state like any other: they are in the snapshot and the same on every
// replica. Whatever puts a value under a key, or removes it, signals the key (Call.signal). After the
// command or transaction, the calls that are blocked on signalled keys run again, in the
// order in which they came (blocked_serve.go), and Sink.Unblock takes each reply to the
// client, on the one node that has it. A timeout takes effect by an entry: see Deadline.
//
// A new blocking command has the flag Blocking. Its handler looks at WaitKeys of its keys,
// replies from the first that has something, and else calls Block. If a key of the right
// type may still have nothing for the call (XREAD), or an absent one serves it (LOCK), its row says so by ReadyWhen.
//
// An element that is popped for a client that has gone is lost. So a session whose client
// goes, or whose node stops, ends the call by an Unblock operation. No element is popped
// for the clients of a process that may be dead (blocked_origin.go).
//
// # Search indexes
//
// The definitions of a database's indexes are state (indexes_catalog.go); the indexes are not. Each node derives them
// from its keys: Maintain in slices, and Apply when a command needs one. They follow the events of each command, so a
// handler does nothing for them but Notify. indexes.go has the invariants, and indexes_state.go those of memory.
//
// An index leaves out keys and fields that are past their deadline, even while they are still there. A query could
// skip them instead, but it would have to know deadlines for its total, for its scores and on a ReadView, which has no
// order of deadlines.
//
// How many steps a query takes depends on the history of its index. So steps decide only whether it runs on a ReadView,
// or when an entry is suspended. TIMEOUT uses the clock of a ReadView, or inside an entry a verdict of the leader.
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
//   - E2 Reads change no state: they treat a key past its deadline as absent, and an entry
//     removes it, or a command of the source that the cluster follows.
//   - E3 Nothing that a client sends makes Apply fail or panic: a command that can't run gets
//     an error and changes nothing. Apply fails only for data that this version can't decode.
//   - E4 A change of a key sets its version to the entry's index, and so do its deletion
//     and FLUSHDB: WATCH misses no change.
//   - E5 An element goes to the call that has been blocked longest, but never to one of a
//     process that may be dead (blocked_origin.go).
package core

//go:generate go run ../treegen
//treegen:tree blockedTree *blockedCall
//treegen:tree blockedKeyTree blockedOnKey
//treegen:tree lockTree givenLock
