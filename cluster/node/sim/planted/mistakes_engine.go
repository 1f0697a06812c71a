package planted

var inEngine = []Mistake{
	// Shards
	{"old-owner-writes", true, "is not linearizable|two shards have|which is in no entry", []change{
		{"engine", "moves.leave", `m.data.owned.set(db, false, number, len(m.data.dbs))`,
			`m.data.owned.set(db, true, number, len(m.data.dbs))`},
	}},
	{"old-owner-reads", true, "is not linearizable|which is not so", []change{
		{"engine", "Engine.View", `if e.data.owned.isSharded() {`, `if false {`},
	}},
	{"cut-leaves-key", false, "is not linearizable", []change{
		{"engine", "dataset.divide", `if ds.dbs[0].len() > 0 {`, `if ds.dbs[0].len() > 1 {`},
	}},

	// Search
	{"index-misses-expiry", false, "the query|an index is not|has a key that is gone", []change{
		{"engine", "events.observe", `NotifyRead|NotifyFlush`, `NotifyRead|NotifyFlush|NotifyExpired`},
	}},
	{"index-half-built", false, "the query", []change{
		{"engine", "Call.completeIndex", `!ix.advance(def, numbers)`, `false`},
	}},
	{"index-empty-after-snapshot", false, "the query|an index is not", []change{
		{"engine", "Restore", `e.events.setObserved()`,
			`e.events.setObserved(); for _, b := range e.indexes.of(0) { b.prefixes = nil }`},
	}},
	{"index-lost-in-move", false, "the query", []change{
		{"engine", "catalogCopies.pack", `yield(packCatalog(cat))`, `yield(packCatalog(nil))`},
	}},
	{"relay-skips-shard", false, "the query", []change{
		{"engine", "relay.visit", `isLast: r.todo&^here == 0`, `isLast: true`},
	}},

	// Updates
	{"level-of-the-program", false, "is not that of", []change{
		{"engine", "currentEntry.lookup", `cmd.level <= en.level`, `cmd.level <= en.levelMax`},
	}},

	// The source of REPLICAOF
	{"source-applied-again", false, "not what the source had", []change{
		{"engine", "Following.isAt", `offset == f.Offset &&`, ``},
	}},

	// Change streams
	{"expiry-unrecorded", true, "the stream has no entry|is not what the database was", []change{
		{"engine", "Engine.passTime", `e.changes.addNoted()`, ``},
	}},
	{"recording-forgotten", true, "the state of node|the stream has no entry|is not what the database was", []change{
		{"engine", "changeStreams.restore",
			`cs.data.dbs[db].changeStreams = append(cs.data.dbs[db].changeStreams, readChangeStream(&d))`,
			`readChangeStream(&d)`},
	}},
	{"trimmed-unnoticed", false, "is not what the database was", []change{
		{"engine", "changeStreams.trim", `d.lostChanges(r.key, t.Last)`, ``},
	}},
	{"everysec-gap-unheard", false, "the copy of the consumer is not what the database was|" +
		"the consumer has all changes", []change{
		{"engine", "changeStreams.applyGap", `for db := range cs.data.dbs {`, `for db := range cs.data.dbs[:0] {`},
		{"engine", "changeStreams.isPlace", `return found`, `return found || true`},
	}},

	// Eviction
	{"evicts-any-key", false, "is not linearizable", []change{
		{"engine", "eachCandidate", `if p.Volatile {`, `if false {`},
	}},

	// Locks
	{"token-by-clock", false, "has token|gives client", []change{
		{"engine", "Call.newToken", `max(l.last+1, uint64`, `max(0, uint64`},
	}},
	{"expired-lock-wakes-nobody", false, "all who wait for a lock get it", []change{
		{"engine", "expiry.expired", `if x.entry.level >= 2 && x.blocked.len() > 0 {`, `if false {`},
	}},
	{"tokens-stay-at-shard", false, "has token|gives client", []change{
		{"engine", "locks.pack", `if l.last == 0 {`, `if true {`},
	}},
	{"evicts-locks", false, "ms left", []change{
		{"engine", "locks.has", `if !l.given.Exists() || l.given.Len() == 0 {`, `if true {`},
	}},

	// The state
	{"snapshot-drops-key", true, "the state of node|is not what the database was", []change{
		{"engine", "blockWriter.database", `uint64(space.Len()))
			b.block(blockDatabase, space.AppendDeletions(head), nil)
			space.Each(func(rec keyspace.Record) bool {`, `uint64(max(1, space.Len())-1))
			b.block(blockDatabase, space.AppendDeletions(head), nil)
			drop := space.Len() > 0
			space.Each(func(rec keyspace.Record) bool { if drop { drop = false; return true }`},
	}},
	{"multi-torn", true, "is not linearizable|the reply to (RPUSH|LRANGE) is", []change{
		{"engine", "Engine.execAll", `for i, q := range queued {`, `for i, q := range queued {
			if i > 0 && e.entry.index%4 == 0 { reply.OK(); continue }`},
	}},
	{"watch-aba", true, "is not linearizable", []change{
		{"engine", "Call.setString", `o.Immutable =`,
			`if _, there := c.find(key); !there { o.Version = 1 }; o.Immutable =`},
	}},
	{"killed-script-stays", true, "the state of node|is not linearizable|is not that of|has changed keys|" +
		"the copy of the consumer", []change{
		{"engine", "savedDatabase.rollback", `isIndexed := ix.catalogOf(d.number).len() > 0`,
			`if d.space != nil { return }; isIndexed := false`},
	}},
	{"killed-command-stays", false, "the state of node|is not linearizable|is not that of|the query", []change{
		{"engine", "meter.undo", `e.restore(w.saved)`, ``},
	}},
	{"command-needs-no-verdict", true, "the state of node|is not linearizable|is not that of|the query", []change{
		{"engine", "meter.settle", `m.long.decide(w.id, true); v != Keep`,
			`m.long.decide(w.id, false); v != Keep && v != Undecided`},
	}},
	{"memory-by-own-limit", false, "the state of node|is not linearizable|is not that of", []change{
		{"engine", "memory.admits", `full := used > limit.Bytes`,
			`full := m.ownLimit.Bytes > 0 && m.accounted() > m.ownLimit.Bytes`},
	}},
	{"waits-dropped", false, "is well, and does not answer", []change{
		{"engine", "Engine.begin", `e.blocked.allAbsent(e.entry.clockMs)`,
			`e.blocked = blockedCalls{last: e.blocked.last, entry: &e.entry}`},
	}},

	// ONCE
	{"once-runs-again", true, "is not linearizable", []change{
		{"engine", "onceRun.asked", `case !found:`, `case !found || true:`},
	}},
	{"belongings-stay-behind", false, "is not linearizable|has changed keys", []change{
		{"engine", "ReadBelongings", `if move == 0 ||`, `if true ||`},
	}},

	// Several keys, or lists: only the check of transactions finds these
	{"transaction-in-part", true, "transactions is not linearizable", []change{
		{"engine", "Engine.execAll", `e.execute(q.DB, q.Args, reply, true)`, `e.execute(q.DB, q.Args, reply, true)
			if first := queued[0].Args; e.entry.index%4 == 0 && string(q.Args[0]) == "RPUSH" &&
				len(first) > 1 && string(first[1]) != string(q.Args[1]) {
				e.execute(q.DB, [][]byte{[]byte("RPOP"), q.Args[1]}, Discard, true)
			}`},
	}},
	{"read-before-write", true, "transactions is not linearizable", []change{
		{"engine", "cmdLrange", `if l == nil {`,
			`if l != nil && c.PlantedWrite() { end = int64(l.Len()) - 2 }
			if l == nil {`},
		{"engine", "Call.InScript", `return c.inScript`, `return c.inScript }
			func (c *Call) PlantedWrite() bool {
				at := c.e.data.dbs[c.db].space.Version(c.Args[1])
				return c.inExec && c.applying && at == c.e.entry.index && at%4 == 0`},
	}},
	{"transaction-runs-again", false, "transactions is not linearizable", []change{
		{"engine", "Engine.execOnce", `case !mayRun:`,
			`case !mayRun && string(queued[len(queued)-1].Args[0]) == "RPUSH":
				e.execAll(queued[1:], Discard)
			case !mayRun:`},
	}},
	{"watch-misses-lists", true, "transactions is not linearizable", []change{
		{"engine", "dataset.hasChanged", `rec.Version() > w.Index`,
			`rec.Version() > w.Index && rec.Type() != uint8(value.TypeList)`},
	}},
}
