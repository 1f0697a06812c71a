package cluster

import (
	"slices"
	"testing"
	"time"
)

// demandFor makes the follower from request write throttling every 50 ms for the given time. It returns the fraction of
// that time in which the node at held back writes.
func (c *testCluster) demandFor(span time.Duration, from *testNode, d demand, at *testNode) (heldShare float64) {
	held := time.Duration(0)
	for end := c.net.now + span; c.net.now < end; c.step() {
		if c.net.now%(50*time.Millisecond) == 0 {
			b := &from.n.groups.all[1].backpressure
			b.sent = d
			b.send()
			b.sent = demand{}
			from.n.Flush()
		}
		if at.n.InFlight(1) == WritesHeld {
			held += time.Millisecond
		}
	}
	return held.Seconds() / span.Seconds()
}

func TestThrottlingForAMemberCostsAtMostHalfForAMinute(t *testing.T) {
	for _, isFast := range []bool{false, true} {
		c := newPreferring(t, 821, 3, nil)
		d := demand{cause: forSnapshot, isFast: isFast}
		first := c.demandFor(10*time.Second, c.node(3), d, c.node(2))
		if first < 0.3 || first > 0.5 && !isFast {
			t.Errorf("fast %v: writes have waited for %.2f of the first 10 s", isFast, first)
		}
		s := c.leader().n.Status().Groups[1]
		if s.BrakeCause != "snapshot" || s.BrakeMember != c.node(3).n.Number ||
			s.BrakeTimes["snapshot"] < 3*time.Second {
			t.Errorf("fast %v: the status of the brake is %+v", isFast, s)
		}
		c.transfer(1, 2) // The new leader must not give the member a new throttling budget.
		if share := (first*10 + c.demandFor(42*time.Second, c.node(3), d, c.node(1))*42) / 52; share > 0.5 {
			t.Errorf("fast %v: writes have waited for %.2f of the time", isFast, share)
		}
		if share := c.demandFor(2*time.Second, c.node(3), d, c.node(1)); share != 0 {
			t.Errorf("fast %v: writes still wait for %.2f of the time after the budget is spent", isFast, share)
		}
		c.kill(1)
		if share := c.demandFor(2*time.Second, c.node(3), d, c.node(2)); share < 0.9 {
			t.Errorf("fast %v: writes wait for only %.2f of the time for a member that the quorum needs", isFast, share)
		}
	}
}

func TestThrottlingBeyondTheBudgetAllowsThreeFastCopiesPerHour(t *testing.T) {
	c := newPreferring(t, 823, 3, nil)
	g := c.leader().n.groups.all[1]
	member := c.node(3).n.Number
	b := &g.backpressure
	now := &g.n.proc.now.Mono
	grantFor := func(w progressWatch, attempt *copyAttempt) grant {
		b.accounts.charge(b.accountOf(member), brakeTimePerHour, *now)
		b.demands = []demand{b.newDemand(member, forCatchUp, w, attempt), b.newDemand(member, forCatchUp, w, attempt)}
		b.spendAttempts()
		return b.grantFor(b.demands[1])
	}
	fast := b.newProgressWatch(g.n.proc.ticks)
	slow := progressWatch{}
	first := &copyAttempt{}
	got := []grant{
		grantFor(fast, nil), grantFor(slow, first), // Neither request uses up one of the three attempts.
		grantFor(fast, first), grantFor(fast, &copyAttempt{}), grantFor(fast, &copyAttempt{}),
		grantFor(fast, &copyAttempt{}), grantFor(fast, first), grantFor(slow, first),
	}
	*now += time.Hour + time.Second
	got = append(got, grantFor(fast, &copyAttempt{}))
	want := []grant{refused, refused, finishing, finishing, finishing, refused, finishing, refused, finishing}
	if !slices.Equal(got, want) {
		t.Errorf("the grants are %v, want %v", got, want)
	}
}

func TestLeaderThrottlesBeyondTheBudgetUntilAFollowersCopyEnds(t *testing.T) {
	c := newPreferring(t, 824, 3, nil)
	b := &c.leader().n.groups.all[1].backpressure
	b.accounts.charge(b.accountOf(c.node(3).n.Number), brakeTimePerHour, c.net.now)
	d := demand{cause: forBackup, isFast: true, isFinishing: true}
	if share := c.demandFor(2*time.Second, c.node(3), d, c.node(2)); share < 0.9 {
		t.Errorf("writes wait for only %.2f of the time", share)
	}
}

func TestSpentThrottlingBudgetIsRenewedAfterAnHour(t *testing.T) {
	var a brakeAccounts
	a.charge("a", time.Second, 30*time.Second)
	a.charge("b", 4*time.Second, 30*time.Second)
	a.charge("a", 2*time.Second, 30*time.Minute)
	for now, want := range map[time.Duration]time.Duration{
		time.Hour + 30*time.Second: 3 * time.Second, time.Hour + 2*time.Minute: 2 * time.Second, 2 * time.Hour: 0,
	} {
		if got := a.spent("a", now); got != want {
			t.Errorf("at %v, the account has spent %v, want %v", now, got, want)
		}
	}
}

// A member has failed to catch up for an hour. When its throttling budget is renewed, the leader must forget the failed
// snapshot transfers and throttle writes again, because the member could otherwise never catch up under load.
func TestRenewedBudgetForgetsFailedTransfers(t *testing.T) {
	c := newPreferring(t, 822, 3, nil)
	g := c.leader().n.groups.all[1]
	member := c.node(3).n.Number
	b := &g.backpressure
	fast := demand{member: member, cause: forCatchUp, isFast: true}
	g.catchUp.follower(member).transfers = transfersMax + 1
	now := &g.n.proc.now.Mono
	for _, step := range []struct {
		span time.Duration
		want grant
	}{{time.Second, shared}, {time.Minute, refused}, {time.Hour + time.Minute, paced}} {
		for end := *now + step.span; *now < end; *now += brakePeriod {
			b.decide()
		}
		if got := b.grantFor(fast); got != step.want {
			t.Errorf("after another %v, the grant is %d, want %d", step.span, got, step.want)
		}
	}
}

// awaitSpare waits until all nodes know that the other voters form a quorum without the given follower.
func (c *testCluster) awaitSpare(follower *testNode) {
	c.t.Helper()
	needs := func(d *testNode) bool { return d.n.groups.all[1].backpressure.quorumNeeds(follower.n.Number) }
	c.until("the other voters are known to serve", 5*time.Second, func() bool {
		return !slices.ContainsFunc(c.nodes, needs)
	})
}

func TestModerateSpeedIsFullyThrottledOnlyForTransfersAndSnapshots(t *testing.T) {
	c := newPreferring(t, 825, 3, nil)
	g := c.leader().n.groups.all[1]
	b := &g.backpressure
	c.awaitSpare(c.node(3))
	moderate := progressWatch{moderateUntil: g.n.proc.ticks}

	for name, work := range map[string]struct {
		cause   brakeCause
		attempt *copyAttempt
		want    grant
	}{
		"transfer": {forCatchUp, &copyAttempt{}, paced},
		"snapshot": {forSnapshot, &copyAttempt{}, paced},
		"lag":      {forCatchUp, nil, shared},
		"backup":   {forBackup, &copyAttempt{}, shared},
		"export":   {forExport, &copyAttempt{}, shared},
	} {
		if got := b.grantFor(b.newDemand(c.node(3).n.Number, work.cause, moderate, work.attempt)); got != work.want {
			t.Errorf("%s: the grant is %d, want %d", name, got, work.want)
		}
	}
}

func TestFastSnapshotIsExemptFromTheAttemptLimitOnlyAfterAPause(t *testing.T) {
	c := newPreferring(t, 826, 3, nil)
	views := &c.node(3).n.groups.all[1].views

	var got []bool
	for _, rest := range []time.Duration{time.Second, time.Second / 2, 3 * time.Second / 2} {
		c.run(rest)
		v, err := views.open(nil)
		if err != nil {
			t.Fatal(err)
		}
		d, _ := v.demand()
		got = append(got, d.isFinishing)

		c.run(time.Second)
		v.Release()
	}

	if want := []bool{true, false, true}; !slices.Equal(got, want) {
		t.Errorf("the snapshots need no attempt: %v, want %v", got, want)
	}
}
