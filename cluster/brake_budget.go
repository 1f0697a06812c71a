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

	attempt     *copyAttempt // the copy of the state that the work belongs to; nil for other work, and at other nodes
	isFinishing bool         // the copy has got one of the member's attempts
}

// copyAttempt identifies one copy of the state: a snapshot, a backup, an export, or the transfer of a snapshot together
// with the entries that were written meanwhile. Unlike a follower's lag, a copy has an end.
type copyAttempt struct{ isGranted bool }

// newDemand returns the demand of a member's work. attempt is nil if the work is not part of a copy.
func (b *backpressure) newDemand(member uint64, cause brakeCause, w progressWatch, attempt *copyAttempt) demand {
	return demand{member, cause, b.g.n.proc.ticks <= w.fastUntil, attempt, attempt != nil && attempt.isGranted}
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

// grant is the degree to which a background task may throttle client writes. The numeric values of the grants that
// have a price are sent to peers in fBrake messages.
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
	// finishing is like paced, for a copy that outlasts the member's throttling budget. Aborting such a copy would waste
	// all earlier throttling, and no later copy could end either. The copy is paced for as long as it stays fast, and
	// costs one of the member's attemptsPerHour instead of time.
	finishing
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
	// attemptsPerHour is how many copies for one member a node finishes in an hour beyond brakeTimePerHour.
	attemptsPerHour = 3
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
	case d.isFast && d.isFinishing:
		return finishing
	case b.accounts.spent(b.accountOf(d.member), b.g.n.proc.now.Mono) >= brakeTimePerHour:
		if d.isFast && d.attempt != nil && b.hasAttemptFor(d.member) {
			return finishing
		}
		return refused
	case d.isFast && !b.g.catchUp.keepsFailing(d.member):
		return paced
	}
	return shared
}

// spentAttempt records that a copy for the member with this account got the grant finishing.
type spentAttempt struct {
	account string
	at      time.Duration
}

// hasAttemptFor reports whether another copy for a member may be finished. A member whose transfers keep failing is too
// slow for any copy to end.
func (b *backpressure) hasAttemptFor(member uint64) bool {
	account := b.accountOf(member)
	now := b.g.n.proc.now.Mono
	isRecent := func(a spentAttempt) bool { return a.account == account && now-a.at <= time.Hour }
	return countOf(b.attempts, isRecent) < attemptsPerHour && !b.g.catchUp.keepsFailing(member)
}

// spendAttempts charges one attempt for each copy that gets the grant finishing for the first time.
func (b *backpressure) spendAttempts() {
	now := b.g.n.proc.now.Mono
	for i := range b.demands {
		d := &b.demands[i]
		if d.attempt != nil && !d.attempt.isGranted && b.grantFor(*d) == finishing {
			d.attempt.isGranted = true
			b.attempts = slices.DeleteFunc(b.attempts, func(a spentAttempt) bool { return now-a.at > time.Hour })
			b.attempts = append(b.attempts, spentAttempt{b.accountOf(d.member), now})
		}
		d.isFinishing = d.attempt != nil && d.attempt.isGranted
	}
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
		i = len(*a)
		*a = append(*a, brakeCharge{account: account, minuteEnd: minuteEnd})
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
