package planted

// inExpiry are the mistakes that let a read return data long after its deadline.
var inExpiry = []row{
	{"late-expiry-is-readable", []change{
		{"resp", "expiryGuard.Held", `max(lastMs, g.LateMs(g.srv.now.UnixMs))`, `lastMs`},
	}, scenario("TestKeyThatExpiredDuringAPauseIsNotRead", "C47: ")},
}
