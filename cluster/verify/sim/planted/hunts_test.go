package planted

import (
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// hunt describes a search through simulator seeds with a deliberate bug enabled. The search proves that one of the
// simulator's checks can fail.
type hunt struct {
	check   string // the number of the check in sim/doc.go
	mistake string
	failure string // a pattern that matches only the messages of this check
	flags   flags  // the command-line flags for sim.TestHunt
}

type flags = []string

// hunts has one hunt for each check of the simulator, or several if the check has independent parts. The flags select
// runs in which the mistake shows often, so that no hunt depends on a lucky seed. The checks C30 to C33, C35,
// C37, C38 and C46 need no hunt, because TestEveryMistakeIsCaught makes them fail in scenario tests.
var hunts = []hunt{
	{"C1", "local-clock", `entry \d+ is \(term`, nil},
	{"C2", "clock-unagreed", "the time of a wrong clock",
		flags{"-runs=direct", "-only=set a leader's clock seconds ahead or back"}},
	{"C3", "vote-forgotten", "two leaders", flags{"-runs=direct", "-only=kill voters between two candidates"}},
	{"C4", "unknown-as-failed", "reported as not applied|and failed with: ", flags{"-runs=direct"}},
	{"C5", "owner-by-number", "is given to the owner", flags{"-runs=direct"}},
	{"C6", "snapshot-drops-key", "the state of node .* is not that of", flags{"-runs=direct"}},
	{"C7", "follower-read", "key .* is not linearizable", flags{"-runs=direct", "-faulty=3s"}},
	{"C7", "transaction-in-part", "transactions is not linearizable", flags{"-runs=sessions", "-faulty=3s"}},
	{"C7", "read-sees-later-write", "is not linearizable", flags{"-runs=sessions", "-faulty=3s"}},
	{"C7", "moved-request-is-overtaken", "runs out of order", flags{"-runs=windows", "-nodes=1", "-faulty=6s"}},
	{"C7", "call-overtakes-its-function", "behind the load", flags{"-runs=windows", "-nodes=1", "-faulty=3s"}},
	{"C8", "sync-error-ignored", "goes on after a failed sync", flags{"-runs=direct", "-only=fail a sync"}},
	{"C9", "learner-votes", "liveness: waited", flags{"-runs=direct", "-only=add a node"}},
	{"C10", "reply-order", "out of order|answers .* want", flags{"-runs=sessions"}},
	{"C11", "lost-end-is-ignored", `entry \d+ is \(term|QUARANTINED|is lost`,
		flags{"-runs=direct", "-only=damage the log of a write's holder"}},
	{"C12", "idle-node-spins", "asks for turns again and again", nil},
	{"C13", "everysec-gap-unsaid", "takes the place of a lost one",
		flags{"-runs=direct", "-mode=no", "-nodes=1", "-only=cut the power of a machine"}},
	{"C13", "everysec-durable-unnoticed", "everysec loses a second",
		flags{"-runs=direct", "-mode=everysec", "-only=let syncs hang, and then cut the power"}},
	{"C14", "everysec-durable-unnoticed", "all that is written is durable",
		flags{"-runs=direct", "-mode=everysec", "-faulty=3s"}},
	{"C15", "source-applied-again", "not what the source had", flags{"-runs=source"}},
	{"C16", "old-owner-writes", "two shards have", flags{"-runs=shards"}},
	{"C17", "expiry-unrecorded", "the stream has no entry", flags{"-runs=consumer"}},
	{"C18", "token-by-clock", "has token|gives client",
		flags{"-runs=locks", "-nodes=1", "-only=set all clocks back, take snapshots, and kill every process"}},
	{"C19", "range-out-of-order", "which is not so", flags{"-runs=parts", "-nodes=1"}},
	{"C19", "missing-slots-are-ignored", "does not see each of", flags{"-runs=parts", "-nodes=1"}},
	{"C20", "group-misses-row", "the query", flags{"-runs=sessions", "-nodes=1"}},
	{"C21", "removal-frees-its-slot", "links of a vector set are wrong", flags{"-runs=vectors", "-nodes=1"}},
	{"C22", "audit-readyz-always", "A1: .* PING and /readyz disagree", flags{"-audit"}},
	{"C22", "audit-verdict-ignores-followers", "A2: .* the result of GET", flags{"-audit"}},
	{"C22", "audit-useless-first-step", "A3: service does not return", flags{"-audit"}},
	{"C23", "gap-is-skipped", "has missed message|each subscriber has every message",
		flags{"-runs=pubsub", "-only=break connections", "-faulty=5s"}},
	{"C24", "priority-flaps-among-equals", "C24: ", flags{"-runs=direct", "-priorities", "-faulty=3s"}},
	{"C25", "login-without-a-ticket", "by a revoked password|cannot log in",
		flags{"-runs=users", "-only=hold up what a leader tells a follower"}},
	{"C26", "recovery-epoch-is-ignored", "two clusters serve", flags{"-runs=recoveries"}},
	{"C27", "permission-counts-own-vote", "C27: ", flags{"-runs=stops"}},
	{"C28", "stall-leader-keeps-full-disk", "C28: ", flags{"-runs=loans", "-deep", "-faulty=2s"}},
	{"C28", "failing-handover-never-pauses", "C28: ", flags{"-runs=loans", "-deep", "-faulty=2s"}},
	{"C29", "pods-name-is-no-identity", "two members have the name", flags{"-runs=pods"}},
	{"C34", "receipt-is-never-proposed", "delivered twice without any fault",
		flags{"-runs=receipts", "-nodes=1", "-faulty=3s"}},
	{"C34", "slow-reader-gets-no-receipt", "delivered twice without any fault",
		flags{"-runs=receipts", "-nodes=1", "-faulty=3s"}},
	{"C36", "detach-adopts-old-copy", "but its copy has", flags{"-runs=shards", "-nodes=1"}},
	{"C36", "handover-is-unreported", "in the copy of no shard", flags{"-runs=shards", "-nodes=1"}},
	{"C39", "overtaking-invalidation-is-not-repeated", "C39: every value",
		flags{"-runs=late", "-nodes=1", "-faulty=2s"}},
	{"C39", "idle-session-stops-reading", "C39: every value", flags{"-runs=split", "-nodes=1", "-faulty=6s"}},
	{"C39", "rollback-discards-earlier-pushes", "C39: node", flags{"-runs=undone"}},
	{"C39", "noloop-hides-served-call", "C39: node", flags{"-runs=caches", "-nodes=1"}},
	{"C40", "call-of-a-closed-client-stays", "C40: ", flags{"-runs=waiters", "-faulty=3s"}},
	{"C41", "change-precedes-its-commit", "C41: ", flags{"-runs=direct", "-deep"}},
	{"C42", "snapshot-omits-learners", "C42: ", flags{"-runs=direct", "-deep"}},
	{"C42", "restored-sole-voter-leads", "C42: ", flags{"-runs=copies", "-deep"}},
	{"C43", "removal-relies-on-a-full-disk", "C43: ", flags{"-runs=removals", "-deep", "-faulty=1s"}},
	{"C44", "move-restarts-the-timeout", "shifted the deadline", flags{"-runs=growth", "-nodes=1", "-faulty=3s"}},
	{"C44", "forwarded-call-forgets-its-position", "C44: ", flags{"-runs=growth", "-nodes=1", "-faulty=3s"}},
	{"C45", "flush-reply-survives-a-move", "C45: ", flags{"-runs=flushes", "-nodes=1", "-faulty=3s"}},
	{"C47", "late-expiry-is-readable", "C47: ", flags{"-runs=expiring", "-nodes=1", "-only=pause a process"}},
	{"C48", "evicts-from-noeviction-database", "C48: .* evicted", flags{"-runs=rules", "-nodes=1", "-faulty=3s"}},
	{"C52", "site-switchover-trusts-a-silent-site", "C52: ", flags{"-runs=sites"}},
}

//ci:all
func TestEveryCheckOfTheSimulatorFires(t *testing.T) {
	tier.Slow(t)
	runner := newRunner(t)

	for _, h := range hunts {
		t.Run(h.check+"-"+h.mistake, func(t *testing.T) {
			t.Parallel()
			c := test(simulator, "TestHunt", h.failure)
			c.flags = slices.Concat(flags{"-hunt", h.failure, "-test.v", "-nodes=3", "-mode=always"}, h.flags)
			runner.expectCaught(t, h.mistake, c)
		})
	}
}
