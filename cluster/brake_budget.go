package cluster

import (
	"slices"
	"time"
)

// demand is a request to throttle client writes. It comes from background work, such as a snapshot or a follower's
// catch-up, that retains more memory than it is allowed (backpressure.go).
type demand struct {
	member uint64 // the member for which the work is done; its throttling budget is charged
	cause  brakeCause
	isFast bool // the work runs at the speed of a healthy machine (progressWatch)
}

// brakeCause is the kind of background work for which client writes are throttled. The numeric values are sent to
// peers in fBrake messages.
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

// grant is the degree to which a background task may throttle client writes. The numeric values are sent to peers in
// fBrake messages.
type grant byte

const (
	// refused means that the task may not throttle writes. The task falls behind or fails when it has used its memory
	// budget.
	refused grant = iota
	// shared means that the task pauses writes for brakeHold in each brakePeriod, so the writers keep more than half
	// of their rate. The task still falls behind or fails if that is not enough.
	shared
	// paced means that the task pauses writes whenever it retains more memory than it is allowed. This uses up the
	// member's throttling budget (brakeTimePerHour) twice as fast as shared does, so the writers keep half of their
	// rate on average over the budgeted minute.
	//
	// Without this grant, a node near maxmemory could neither make a backup nor fill a new member under load, however
	// fast the network is: its memory budget has room for overwriting only a twentieth of the data while all data is
	// copied.
	paced
	// needed means that the task pauses writes whenever it retains too much memory, without a time limit, because the
	// quorum cannot continue without the task.
	needed
)

const (
	brakePeriod = 100 * time.Millisecond
	brakeHold   = 40 * time.Millisecond

	// brakeTimePerHour is how long per hour writes may be throttled for the sake of one member. It is a little below
	// the documented minute, which also includes the time until a fault begins to slow writes.
	brakeTimePerHour = 50 * time.Second
)

// price returns the time that is charged to a member's hourly throttling budget for one brakePeriod under this grant.
func (gr grant) price() time.Duration {
	switch gr {
	case shared:
		return brakePeriod
	case paced:
		return 2 * brakePeriod
	}
	return 0
}

// grantFor decides how much a background task's request d may throttle client writes. This is the only place that
// makes this decision.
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

// quorumNeeds reports whether the group cannot commit without a member: the member is the leader, or the other
// available voters are not a majority.
func (b *backpressure) quorumNeeds(member uint64) bool {
	g := b.g
	works := func(v uint64) bool {
		return v != member && (v == g.n.Number || g.n.leadership.isAvailable(g.n.peers.byNumber[v]))
	}
	return member == g.lead || slices.Contains(g.conf.GetVoters(), member) && !g.hasQuorumOf(works)
}

// accountOf returns the key under which a member's write-throttling time is recorded, which is the member's address.
// The Raft ID is unsuitable, because an in-memory node gets a new ID, and would get a new budget, with each restart.
func (b *backpressure) accountOf(member uint64) string { return b.g.n.memberLog.address(member) }

// brakeAccounts records, oldest first, how long writes were throttled for each member in the last hour. The leader
// sends each addition to its peers, so that the next leader enforces the same hourly budgets.
type brakeAccounts []brakeCharge

// brakeCharge is the total write-throttling time that was charged to one member in one minute.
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
