// Package engine is the database: a deterministic state machine over ordered keyspaces. The same log entries give the
// same state and the same replies on every node. The engine uses no network, disk, clock or Raft.
//
//	e := engine.New(engine.DefaultOptions())
//	var b engine.BatchWriter
//	b.Command(0, [][]byte{[]byte("SET"), []byte("a"), []byte("1")})
//	err := e.Apply(engine.Entry{Index: 1, UnixMs: now, Seed: seed, Data: b.Bytes()}, sink)
//	e.View(0, engine.Lookup([]byte("get")), args, now, reply, 0)
//
// One goroutine calls all methods of an Engine. Only a Snapshot and a ReadView may be read on other goroutines.
//
// This package is a façade. Its types are aliases, so the methods and the full descriptions are in package
// engine/internal/core. Importing the façade registers all commands. The code is in these packages, and each imports
// only those that are listed after it:
//
//	internal/commands/...   the commands of each data type: strings, hashes, lists, streams and so on
//	internal/core           log entries, state, snapshots, transactions, scripts, indexes, commands on any key
//	lua, search             the Lua interpreter, and search indexes
//	value                   the data types with their encodings, and the RDB format
//	jsondoc, vectors        JSON documents, and vector storage with its graph index
//	keyspace                the keys of one database: hash table, order, expiry times and snapshots
//	internal/feature        the name and feature level of every change of behaviour
//
// The other packages below internal are formats, data structures and algorithms that need no engine, such as eviction,
// blocking and rights. To change a command, edit its handler in internal/commands or in internal/core/cmd_*.go. If a
// reply or the state changes, add a constant to internal/feature and guard the change with it.
//
// testdata has the session scripts, which state how each command behaves, and package transcript runs them.
package engine
