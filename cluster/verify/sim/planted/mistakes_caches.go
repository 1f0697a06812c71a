package planted

// inCaches are the mistakes that leave a client-side cache stale, or a blocked call without its client.
var inCaches = []row{
	{"overtaking-invalidation-is-not-repeated", []change{
		{"resp", "Conn.repeatInvalidations", `case c.tracking == nil:`, `case true:`},
	}, test("resp", "TestInvalidationFollowsALateReply", "no invalidation follows")},
	{"rollback-discards-earlier-pushes", []change{
		{"resp", "foreignSink.Reply", `f.srv.pushes.pending.beginOp()`, ``},
	}, test("resp", "TestRefusedTransactionKeepsThePushesOfEarlierWrites", "the other node's client gets")},
	{"noloop-hides-served-call", []change{
		{"resp", "Batch.Unblock", `b.srv.execution.forgetCaller()`, ``},
	}, test("resp", "TestNoLoopReportsTheChangeOfAServedCall", "BLMOVE has changed the list")},
	{"call-of-a-closed-client-stays", []change{
		{"resp", "Batch.Blocked", `s.blocked.cancelAsTimedOut(id)`, ``},
	}, test("resp", "TestClientDisconnectedBeforeApplyDoesNotBlock", "1 calls wait")},
}
