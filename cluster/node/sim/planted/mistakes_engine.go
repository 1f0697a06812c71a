package planted

// core is the directory of the package that applies log entries.
const core = "engine/internal/core"

var inEngine = []Mistake{
	// Deliberate bugs in sharding.
	{"old-owner-writes", true, "is not linearizable|two shards have|which is in no entry", []change{
		{core, "shardMoves.leave", `m.data.owned.set(db, false, number, len(m.data.dbs))`,
			`m.data.owned.set(db, true, number, len(m.data.dbs))`},
	}},
	{"old-owner-reads", true, "is not linearizable|which is not so", []change{
		{core, "Engine.View", `if e.data.owned.isSharded() {`, `if false {`},
	}},
	{"cut-leaves-key", false, "is not linearizable", []change{
		{core, "dataset.divide", `if ds.dbs[0].len() > 0 {`, `if ds.dbs[0].len() > 1 {`},
	}},

	// Deliberate bugs in search indexes.
	{"index-misses-expiry", false, "the query|an index is not|has a key that is gone", []change{
		{core, "events.observe", `NotifyRead|NotifyFlush`, `NotifyRead|NotifyFlush|NotifyExpired`},
	}},
	{"index-half-built", false, "the query", []change{
		{core, "completeIndex", `!ix.advance(def, numbers)`, `false`},
	}},
	{"index-empty-after-snapshot", false, "the query|an index is not", []change{
		{core, "Restore", `e.events.setObserved()`,
			`e.events.setObserved(); e.indexes.of(0).isSwept = true`},
	}},
	{"index-lost-in-move", false, "the query", []change{
		{core, "catalogCopies.pack", `yield(packCatalog(cat))`, `yield(packCatalog(nil))`},
	}},
	{"relay-skips-shard", false, "the query", []change{
		{core, "relay.visit", `isLast: r.todo&^here == 0`, `isLast: true`},
	}},
	{"group-misses-row", false, "the query", []change{
		{"engine/internal/aggregate", "Run.Add", `r.collector.add(row)`,
			`if r.passed != 3 || r.p.stages[0].grouping == nil { r.collector.add(row) }`},
	}},
	{"aggregation-forgets-shards", false, "the query", []change{
		{"engine/internal/commands/aggregation", "aggregation.scan", `len(a.state.run) > 0`, `false`},
	}},

	// Deliberate bugs in rolling upgrades.
	{"level-of-the-program", false, "is not that of", []change{
		{core, "currentEntry.lookup", `cmd.level <= en.level`, `cmd.level <= en.levelMax`},
	}},

	// Deliberate bugs in replication from a Redis primary (REPLICAOF).
	{"source-applied-again", false, "not what the source had", []change{
		{core, "Following.isAt", `offset == f.Offset &&`, ``},
	}},

	// Deliberate bugs in change streams.
	{"expiry-unrecorded", true, "the stream has no entry|is not what the database was", []change{
		{core, "Engine.passTime", `e.changes.addNoted()`, ``},
	}},
	{"recording-forgotten", true, "the state of node|the stream has no entry|is not what the database was", []change{
		{core, "changeStreams.restore",
			`cs.data.dbs[db].changeStreams = append(cs.data.dbs[db].changeStreams, readChangeStream(&d))`,
			`readChangeStream(&d)`},
	}},
	{"trimmed-unnoticed", false, "is not what the database was", []change{
		{core, "changeStreams.trim", `d.lostChanges(r.key, t.Last)`, ``},
	}},
	{"everysec-gap-unheard", false, "the copy of the consumer is not what the database was|" +
		"the consumer has all changes", []change{
		{core, "changeStreams.applyGap", `for db := range cs.data.dbs {`, `for db := range cs.data.dbs[:0] {`},
		{core, "changeStreams.isPlace", `return found`, `return found || true`},
	}},

	// Deliberate bugs in eviction.
	{"evicts-any-key", false, "is not linearizable", []change{
		{"engine/internal/eviction", "eachCandidate", `onlyExpiring := p.Volatile`, `onlyExpiring := false`},
	}},

	// Deliberate bugs in locks.
	{"token-by-clock", false, "has token|gives client", []change{
		{core, "Call.newToken", `max(l.last+1, uint64`, `max(0, uint64`},
	}},
	{"expired-lock-wakes-nobody", false, "all who wait for a lock get it", []change{
		{core, "expiry.expired", `x.blocked.len() > 0`, `false`},
	}},
	{"tokens-stay-at-shard", false, "has token|gives client", []change{
		{core, "locks.pack", `if l.last == 0 {`, `if true {`},
	}},
	{"evicts-locks", false, "ms left", []change{
		{core, "locks.has", `if !l.given.WasUsed() || l.given.Len() == 0 {`, `if true {`},
	}},

	// Deliberate bugs in the replicated state machine.
	{"snapshot-drops-key", true, "the state of node|is not what the database was|the stream has no entry", []change{
		{core, "blockWriter.database", `uint64(space.Len()))
			b.block(blockDatabase, space.AppendDeletions(head), nil)
			space.Each(func(rec keyspace.Record) bool {`, `uint64(max(1, space.Len())-1))
			b.block(blockDatabase, space.AppendDeletions(head), nil)
			drop := space.Len() > 0
			space.Each(func(rec keyspace.Record) bool { if drop { drop = false; return true }`},
	}},
	{"multi-torn", true, "is not linearizable|the reply to (RPUSH|LRANGE) is", []change{
		{core, "Engine.execAll", `for i, q := range queued {`, `for i, q := range queued {
			if i > 0 && e.entry.index%4 == 0 { reply.OK(); continue }`},
	}},
	{"watch-aba", true, "is not linearizable", []change{
		{core, "Call.SetEncoded", `o.Immutable =`,
			`if _, there := c.Lookup(key); !there { o.Version = 1 }; o.Immutable =`},
	}},
	{"killed-script-stays", true, "the state of node|is not linearizable|is not that of|has changed keys|" +
		"the copy of the consumer", []change{
		{core, "savedDatabase.rollback", `isIndexed := ix.catalogOf(d.number).len() > 0`,
			`if d.space != nil { return }; isIndexed := false`},
	}},
	{"killed-command-stays", false, "the state of node|is not linearizable|is not that of|the query", []change{
		{core, "meter.undo", `e.restore(w.saved)`, ``},
	}},
	{"command-needs-no-verdict", true, "the state of node|is not linearizable|is not that of|the query", []change{
		{core, "meter.settle", `m.long.decide(w.id, true); v != Keep`,
			`m.long.decide(w.id, false); v != Keep && v != Undecided`},
	}},
	{"memory-by-own-limit", false, "the state of node|is not linearizable|is not that of", []change{
		{core, "memory.admits", `full := used > limit.Bytes`,
			`full := m.ownLimit.Bytes > 0 && m.accounted() > m.ownLimit.Bytes`},
	}},
	{"waits-dropped", false, "is well, and does not answer", []change{
		{core, "Engine.begin", `e.blocked.allAbsent(e.entry.clockMs)`,
			`e.blocked = blockedCalls{last: e.blocked.last, entry: &e.entry}`},
	}},

	// Deliberate bugs in the ONCE command.
	{"once-runs-again", true, "is not linearizable", []change{
		{core, "onceRun.asked", `case !found:`, `case !found || true:`},
	}},
	{"belongings-stay-behind", false, "is not linearizable|has changed keys", []change{
		{core, "ReadBelongings", `if move == 0 ||`, `if true ||`},
	}},

	// Deliberate bugs in multi-key or list operations, which only the transaction checker finds.
	{"transaction-in-part", true, "transactions is not linearizable", []change{
		{core, "Engine.execAll", `e.execute(q.DB, q.Args, reply, true)`, `e.execute(q.DB, q.Args, reply, true)
			if first := queued[0].Args; e.entry.index%4 == 0 && string(q.Args[0]) == "RPUSH" &&
				len(first) > 1 && string(first[1]) != string(q.Args[1]) {
				e.execute(q.DB, [][]byte{[]byte("RPOP"), q.Args[1]}, Discard, true)
			}`},
	}},
	{"read-before-write", true, "transactions is not linearizable", []change{
		{core, "Call.ReadList", `return c.ListOf(rec), true`,
			`l, at := c.ListOf(rec), c.e.data.dbs[c.db].space.Version(key)
			if c.cmd.Name == "lrange" && c.inExec && c.applying && at == c.e.entry.index && at%4 == 0 {
				l = l.Clone().(*value.List)
				l.Pop(false)
			}
			return l, true`},
	}},
	{"transaction-runs-again", false, "transactions is not linearizable", []change{
		{core, "Engine.execOnce", `case !mayRun:`,
			`case !mayRun && string(queued[len(queued)-1].Args[0]) == "RPUSH":
				e.execAll(queued[1:], Discard)
			case !mayRun:`},
	}},
	{"watch-misses-lists", true, "transactions is not linearizable", []change{
		{core, "dataset.hasChanged", `rec.Version() > w.Index`,
			`rec.Version() > w.Index && rec.Type() != uint8(value.TypeList)`},
	}},
}
