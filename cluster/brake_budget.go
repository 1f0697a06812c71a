package cluster

import (
	"slices"
	"time"
)

// demand is a request for slower writes, by work that holds more memory than its allowance (backpressure.go).
type demand struct {
	member uint64 // for which the work is done, and whose budget pays
	cause  brakeCause
	isFast bool // the work runs at the speed of a healthy machine (progressWatch)
}

// brakeCause is the kind of work for which writes are slowed. The numbers are part of fBrake.
type brakeCause byte

const (
	forNothing  brakeCause = iota
	forSnapshot            // a node writes the snapshot that lets it compact its log
	forCatchUp             // a member receives a snapshot or old entries
	forBackup              // a backup reads the state of an in-memory node
	forExport              // SAVE, a database move or a replica reads a frozen state (Serving.KeepView)
	brakeCauses
)

// String returns the name of the cause in status and metrics.
func (c brakeCause) String() string {
	return [brakeCauses]string{"none", "snapshot", "catch-up", "backup", "export"}[c]
}

// grant says how much a demand may slow the writers. The numbers are part of fBrake.
type grant byte

const (
	// refused work does not slow writes. It falls behind or fails when it has used its memory budget.
	refused grant = iota
	// shared work holds writes for brakeHold in each brakePeriod, so the writers keep more than half of their rate. It
	// still falls behind or fails if that is not enough.
	shared
	// paced work holds writes whenever it is above its allowance, and pays twice as much as shared work, so the writers
	// keep half of their rate on average over the member's minute. Without this grant, a node near maxmemory could
	// neither make a backup nor fill a new member under load, however fast the network is: its budget has room for
	// overwriting only a twentieth of the data while all data is copied.
	paced
	// needed work is paced without a time limit, because the quorum cannot continue without that work.
	needed
)

const (
	brakePeriod = 100 * time.Millisecond
	brakeHold   = 40 * time.Millisecond

	// brakeTimePerHour is each member's budget. It is a little below the documented minute, which also includes
	// the time until a fault begins to slow writes.
	brakeTimePerHour = 50 * time.Second
)

// price returns by how much one brakePeriod with this grant reduces a member's budget.
func (gr grant) price() time.Duration {
	switch gr {
	case shared:
		return brakePeriod
	case paced:
		return 2 * brakePeriod
	}
	return 0
}

// grantFor decides how much a demand may slow the writers. This is the only place that does so.
func (b *backpressure) grantFor(d demand) grant {
	switch {
	case d.cause == forSnapshot && b.quorumNeeds(d.member):
		// A member that the quorum needs for any other work needs no brake: no write is committed without it.
		return needed
	case b.accounts.spent(b.accountOf(d.member), b.g.n.proc.now.Mono) >= brakeTimePerHour:
		return refused
	case d.isFast && !b.g.catchUp.keepsFailing(d.member):
		return paced
	}
	return shared
}

// quorumNeeds reports whether a member is the leader, or a voter without which too few working voters are left.
func (b *backpressure) quorumNeeds(member uint64) bool {
	g := b.g
	works := func(v uint64) bool {
		return v != member && (v == g.n.Number || g.n.leadership.isAvailable(g.n.peers.byNumber[v]))
	}
	return member == g.lead || slices.Contains(g.conf.GetVoters(), member) && !g.hasQuorumOf(works)
}

// accountOf returns the name of a member's account. The member's number is unsuitable, because an in-memory node would
// get a new budget with each restart.
func (b *backpressure) accountOf(member uint64) string { return b.g.n.memberLog.address(member) }

// brakeAccounts records, oldest first, for how long each member has slowed writes in the last hour. The leader
// announces each charge, so that the next leader continues with the same accounts.
type brakeAccounts []brakeCharge

// brakeCharge is the sum of the charges to an account in one minute.
type brakeCharge struct {
	account   string
	minuteEnd time.Duration
	amount    time.Duration
}

func (c brakeCharge) hasExpired(now time.Duration) bool { return now-c.minuteEnd > time.Hour }

func (a *brakeAccounts) charge(account string, amount, now time.Duration) {
	minuteEnd := now.Truncate(time.Minute) + time.Minute
	*a = slices.DeleteFunc(*a, func(c brakeCharge) bool { return c.hasExpired(now) })
	i := slices.IndexFunc(*a, func(c brakeCharge) bool { return c.account == account && c.minuteEnd == minuteEnd })
	if i < 0 {
		i, *a = len(*a), append(*a, brakeCharge{account: account, minuteEnd: minuteEnd})
	}
	(*a)[i].amount += amount
}

func (a brakeAccounts) spent(account string, now time.Duration) (sum time.Duration) {
	for _, c := range a {
		if c.account == account && !c.hasExpired(now) {
			sum += c.amount
		}
	}
	return sum
}
