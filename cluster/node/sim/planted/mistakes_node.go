package planted

var inNode = []Mistake{
	// Deliberate bugs in the handling of proposals.
	{"session-unknown-as-failed", false, "is not linearizable", []change{
		{"cluster/node", "sessionError", `return resp.ErrUncertain`, `return resp.ErrDropped`},
	}},

	// Deliberate bugs in sharding.
	{"part-lacks-transactions", false, "is not linearizable", []change{
		{"cluster/node/internal/replicaof", "stream.isForOthers", `from.Move != 0 && (`,
			`from.Move != 0 && (from.Into >= engine.PartsFrom && s.inside || `},
	}},

	// Deliberate bugs in the replicated state machine.
	{"restore-ignored", true, `the state of node|entry \d+ is \(term`, []change{
		{"cluster/node", "machine.use", `m.engine = e`, `if m.opening { m.engine = e }`},
		{"cluster/node/sim", "machine.Restore", `take()`, `_ = take`},
	}},
	{"watch-ignored", true, "is not linearizable", []change{
		{"cluster/node/sim", "op.encode", `if o.Kind == history.Exec {`, `if false {`},
	}},
	{"read-while-suspended", false, "is not linearizable", []change{
		{"cluster/node", "machine.readsReady", `if m.isBehind() {`, `if false {`},
		{"resp", "Conn.drain", `if c.srv.busy.suspended {`, `if false {`},
	}},
}
