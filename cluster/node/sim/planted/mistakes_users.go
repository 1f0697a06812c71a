package planted

// inUsers are the mistakes in the check of permissions.
var inUsers = []Mistake{
	{"batch-has-no-revision", false, "judged by outdated users", []change{
		{core, "Gate.renew", `a.revision != g.users.changed`, `false`},
	}},
	{"born-is-ignored", false, "judged by outdated users", []change{
		{core, "Gate.Permit", `u == nil || u.born != id.Born`, `u == nil`},
	}},
	{"blocked-call-outlives-its-user", false, "judged by outdated users.*BLPOP", []change{
		{core, "Gate.usersChanged", `call.User == ""`, `true`},
	}},
	{"login-without-a-ticket", false, "by a revoked password|cannot log in", []change{
		{"resp", "authorizer.authorize", `cmd.clearance.skipsRead || !mayLogIn`, `mayLogIn || true`},
		{"resp", "authorizer.authenticate", `a.prove(&c.recency, true) == proven`, `true`},
	}},
	{"unconfirmed-session-is-not-checked-again", false, "by a revoked password", []change{
		{"resp", "authorizer.confirm", `case a.accepts(cr):`, `case true:`},
	}},
	{"read-is-not-checked-again", false, "judged by outdated users.*LLEN", []change{
		{"resp", "authorizer.isOutdated", `op.permit != nil &&`, `false &&`},
	}},
}
