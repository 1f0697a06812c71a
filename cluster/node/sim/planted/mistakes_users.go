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
}
