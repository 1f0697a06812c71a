package planted

// inQueues are the mistakes in the delivery of jobs and messages.
var inQueues = []Mistake{
	{"overdue-pop-is-forgotten", false, "job[0-9]+ is lost", []change{
		{core, "poppedCopies.returnOverdue", `left -= p.giveBack(db, c) +`, `p.remove(db, c.Pop, c.Part); left -=`},
	}},
	{"pop-of-a-sorted-set-keeps-no-copy", false, "job[0-9]+ is lost", []change{
		{core, "BeginPop", `c.inExec ||`, `c.inExec || from == blocking.SortedSet ||`},
	}},
	{"move-forgets-unconfirmed-pops", false, "job[0-9]+ is lost", []change{
		{core, "shardMoves.leave", `m.data.popped.returnAllIn(db)`, `m.data.popped.flush(db)`},
	}},
	{"snapshot-omits-popped-copies", false, "job[0-9]+ is lost|state", []change{
		{core, "Engine.Snapshot", `e.data.popped.clone()`, `poppedState{last: e.data.popped.last}`},
	}},
	{"receipt-before-the-last-byte", false, "job[0-9]+ is lost", []change{
		{"resp", "receipts.collect", `r.conn.bytesOut >= r.end &&`, ``},
	}},
	{"receipt-by-the-forwarded-session", false, "job[0-9]+ is lost", []change{
		{"resp", "receipts.onPop", `case c.mode == Forwarded:`, `case false:`},
	}},
	{"receipt-is-never-proposed", false, "delivered twice without any fault", []change{
		{"resp", "receipts.addTo", `b.enc.Receipts(report.sent,`, `b.enc.Receipts(nil,`},
	}},
	{"departed-worker-keeps-waiting", false, "a later push was popped for that worker", []change{
		{"resp", "blockedCall.forget", `s.blocked.drop(call.id)`, ``},
	}},
}
