package planted

// inStopPermission are mistakes in the permission to stop. They are looked for in the runs of TestStopPermissions.
var inStopPermission = []Mistake{
	{"permission-ignores-competing-entry", true, "C27: nodes .* at the same time", []change{
		{"cluster", "meta.changeStopHolders", `op.Seen != holders.Changes`, `op.Seen > holders.Changes`},
	}},
	{"permission-counts-own-vote", true, "C27: the quorum depends", []change{
		{"cluster", "stopPermission.checkQuorum", `len(voters)-1-len(absent)`, `len(voters)-len(absent)`},
	}},
}
