package planted

// inStopPermission are mistakes in the permission to stop. They are looked for in the runs of TestStopPermissions.
var inStopPermission = []Mistake{
	{"permission-ignores-competing-entry", true, "C27: nodes .* at the same time", []change{
		{"cluster", "meta.changeStopHolders", `op.Seen != holders.Changes`, `op.Seen > holders.Changes`},
	}},
	{"permission-counts-own-vote", true, "C27: the quorum depends", []change{
		{"cluster", "stopPermission.checkQuorum", `case number == s.id.Number:`,
			`case number == s.id.Number: present = append(present, number)`},
	}},
	{"permission-ignores-broken-links", true, "C27: ", []change{
		{"cluster", "stopPermission.reaches", `return r`, `return true || r`},
	}},
}
