package planted

// inUsers are the mistakes in the check of permissions.
var inUsers = []row{
	{"batch-has-no-revision", []change{
		{core, "Gate.updateRecheckPermit", `a.revision != g.users.revision`, `false`},
	}, test(core, "TestWriteIsAuthorizedAtApply", "key, level .* EXISTS replies :1")},
	{"born-is-ignored", []change{
		{core, "Gate.Permit", `u == nil || u.createdRevision != id.Born`, `u == nil`},
	}, test(core, "TestWriteIsAuthorizedAtApply", "created again, .* EXISTS replies :1")},
	{"blocked-call-outlives-its-user", []change{
		{core, "Gate.onUsersChanged", `call.User == ""`, `true`},
	}, test(core, "TestChangeOfUsersEndsBlockedCalls", "want one refused call")},
	{"login-without-a-ticket", []change{
		{"resp", "authorizer.authorize", `cmd.proofRule.skipsProof || !mayLogIn`, `mayLogIn || true`},
		{"resp", "authorizer.authenticate", `a.proveRecency(&c.recency, true) == proofSucceeded`, `true`},
	}, test("resp", "TestLaggingNodeAuthorizesLikeCurrentNode/once", `password added:\s+got .reply:-NOAUTH`)},
	{"unconfirmed-session-is-not-checked-again", []change{
		{"resp", "authorizer.confirmLogin", `case a.acceptsCredentials(cr):`, `case true:`},
	}, test("resp", "TestUnconfirmedSessionIsJudgedAgainWhenTheNodeServes", "the revoked session is closed: false")},
	{"read-is-not-checked-again", []change{
		{"resp", "authorizer.hasOutdatedPermit", `op.permit != nil &&`, `false &&`},
	}, test("resp", "TestLaggingNodeAuthorizesLikeCurrentNode/forwarded", "want .reply:-NOPERM")},
}
