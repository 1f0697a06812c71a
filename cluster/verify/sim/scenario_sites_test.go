package sim

import (
	"errors"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// playWithSites is like playIn, with the first three machines at the main site, and the others at the site west.
func playWithSites(t *testing.T, w *world, script func(s scenario, x *twoSites)) {
	t.Helper()
	tier.Medium(t)
	x := newTwoSites(w, w.procs[3:]...)
	playIn(t, w, func(s scenario) {
		s.runFor(time.Second) // The nodes tell each other that they serve.
		script(s, x)
	})
}

// timeWrites starts clients that write at a node without a pause, and fails the scenario at the first error reply. The
// result holds the longest time that a write has taken.
func (s scenario) timeWrites(p *proc, clients int) (slowest *time.Duration) {
	slowest = new(time.Duration)
	var all []*scriptedClient
	for range clients {
		all = append(all, s.connect(p))
	}
	for _, c := range all {
		var sentAt time.Duration
		write := func() { sentAt = s.now; c.send([]string{"SET", "key", "value"}) }
		c.onDrop = func() { s.failf("node %d has closed a connection", p.i) }
		c.onReply = func(v respclient.Value) {
			if v.IsError() {
				s.failf("a write at node %d fails with %s", p.i, history.ReplyText(v))
			}
			*slowest = max(*slowest, s.now-sentAt)
			write()
		}
		write()
	}
	return slowest
}

func TestStandbyStandsInForNoVoter(t *testing.T) {
	w := newScenarioWorld(layout{mode: Always, nodes: 4})
	w.cfg.voteTimeout = time.Second
	playWithSites(t, w, func(s scenario, _ *twoSites) {
		_, follower, _ := s.voters(1)
		follower.crash(false)
		s.runFor(4 * time.Second)
	})
}

func TestLossOfTheStandbyDelaysNoWrite(t *testing.T) {
	playWithSites(t, newScenarioWorld(layout{mode: Always, nodes: 6}), func(s scenario, x *twoSites) {
		slowest := s.timeWrites(s.leader(1), 1)
		s.runFor(time.Second)
		x.stallLink(0)
		s.runFor(4 * time.Second)
		if *slowest >= siteRoundTrip {
			s.failf("C52: a write has taken %v", *slowest)
		}
	})
}

func TestSwitchoverToASilentSiteDelaysNoWrite(t *testing.T) {
	playWithSites(t, newScenarioWorld(layout{mode: Always, nodes: 6}), func(s scenario, x *twoSites) {
		c := s.connect(s.leader(1))
		x.stallLink(0)
		s.runFor(siteRoundTrip)
		x.askSwitchover(s.leader(1), westSite)
		s.runFor(time.Second)
		if got := c.do("SET", "key", "value"); got != history.OK {
			s.failf("C52: the main site replies %q", got)
		}
	})
}

// TestSlowMemberCostsAtMostHalfOfTheWriteRate shows that the leader throttles writes for such a learner at its site.
func TestSlowStandbyThrottlesNoWrite(t *testing.T) {
	playWithSites(t, newScenarioWorld(layout{mode: Memory, nodes: 4, isLarge: true}), func(s scenario, x *twoSites) {
		s.faults.slowLinks(x.at(westSite)[0], 0, 250_000)
		s.startWriters(strings.Repeat("x", 112<<10), x.at(mainSite)...)(4 * time.Second)
		for cause, held := range s.leader(1).of(1).BrakeTimes {
			if held > 0 && cause == "catch-up" {
				s.failf("C52: the leader has held writes for %v, so that the standby catches up", held)
			}
		}
	})
}

// The standby trails the leader by more entries than a learner at the leader's site may lack when it gets its vote.
func TestSwitchoverEndsUnderFullLoad(t *testing.T) {
	const lagMin = 1100
	w := newScenarioWorld(layout{mode: Memory, nodes: 6})
	w.cfg.netDelay, w.cfg.neverPauses = 20*time.Microsecond, true
	w.cfg.snapshotBytes, w.cfg.sendBuffer, w.cfg.partBytes = 64<<20, 4<<20, 1<<20
	playWithSites(t, w, func(s scenario, x *twoSites) {
		leader := s.leader(1)
		var slowest []*time.Duration
		for _, p := range x.at(mainSite) {
			slowest = append(slowest, s.timeWrites(p, 3))
		}
		s.runFor(400 * time.Millisecond)
		if lag := leader.of(1).Member(x.at(westSite)[0].stats.Number).Lag; lag < lagMin {
			s.failf("the standby lacks only %d entries: nothing was tested", lag)
		}

		began, asked := s.now, x.askSwitchover(leader, westSite)
		s.until("a reply to the switchover", healLimit, func() bool { return asked.hasArrived })
		if asked.err != nil {
			s.failf("C51: under load, the switchover ends with %v\n%s", asked.err, s.describe())
		}
		longest := *slices.MaxFunc(slowest, func(a, b *time.Duration) int { return int(*a - *b) })
		t.Logf("the switchover has taken %v, and the slowest write %v", s.now-began, longest)
		if longest > time.Second {
			s.failf("C51: the switchover has delayed a write for %v", longest)
		}
	})
}

// A new voter dies while the old leader still votes. That leader must not keep its vote as a stand-in.
func TestSwitchoverEndsWithoutOneNewVoter(t *testing.T) {
	playWithSites(t, newScenarioWorld(layout{mode: Always, nodes: 6}), func(s scenario, x *twoSites) {
		west := x.at(westSite)
		x.askSwitchover(west[0], westSite)
		s.until("the new site votes in both groups", healLimit, func() bool {
			west[2].look()
			return west[2].of(0).Role != "learner" && west[2].of(1).Role != "learner"
		})
		west[2].crash(false)
		x.switchOver(west[0], westSite)
	})
}

func TestFailedSiteReturnsAsTheStandby(t *testing.T) {
	w := newScenarioWorld(layout{mode: Always, nodes: 6})
	w.disaster = true
	playWithSites(t, w, func(s scenario, x *twoSites) {
		survivor := x.at(westSite)[0]
		s.connect(s.leader(1)).expect(history.OK, "SET", "key", "value")
		s.runFor(time.Second) // The write reaches the standby.
		s.faults.strikeAll(append(x.at(mainSite), survivor))
		s.runFor(2 * time.Second)

		x.voteless = mainSite
		survivor.recover()
		for _, p := range append([]*proc{survivor}, x.at(mainSite)...) {
			p.start("join")
			s.runFor(2 * time.Second)
		}
		s.until("all are members", settleLimit, s.settled)
		s.runFor(time.Second)

		x.switchOver(survivor, mainSite)
		s.connect(x.at(mainSite)[0]).expect("1", "EXISTS", "key")
	})
}

// movingSites is a cluster with one node of each shard at each site, in which a database leaves the first shard.
type movingSites struct {
	scenario
	source, sourceStandby, target, targetStandby *proc
}

const movingDB = 3

// playMoveWithSites runs a script once both sites have the value "old" in the database that will move.
func playMoveWithSites(t *testing.T, script func(m movingSites)) {
	t.Helper()
	tier.Medium(t)
	w := newScenarioWorld(layout{mode: Always, nodes: 2, shards: true})
	w.disaster = true
	secondShard := w.procs[len(w.procs)-2:]
	m := movingSites{scenario{w}, w.procs[0], w.procs[1], secondShard[0], secondShard[1]}
	x := newTwoSites(w, m.sourceStandby, m.targetStandby)
	playIn(t, w, func(s scenario) {
		x.voteless = ""
		m.clientAt(m.source).expect(history.OK, "SET", "key", "old")
		s.runFor(time.Second) // The write reaches the standby.
		script(m)
	})
}

func (m movingSites) clientAt(p *proc) *scriptedClient {
	c := m.connect(p)
	c.expect(history.OK, "SELECT", strconv.Itoa(movingDB))
	return c
}

func (m movingSites) requestMove() {
	if got := m.connect(m.source).do("FOXTAIL", "MOVE", "DB", strconv.Itoa(movingDB), "TO", "2"); got != history.OK {
		m.failf("the request for the move replies %q", got)
	}
}

// moveWhileCutApart cuts the link between two nodes when the copy begins, and writes "new" when the data has arrived.
func (m movingSites) moveWhileCutApart(a, b *proc) {
	m.requestMove()
	m.until("the copy begins", healLimit, func() bool { return m.target.core.State().Followed().Move != 0 })
	m.faults.cutPaths(a, true, true, b)
	m.until("the database arrives", healLimit, func() bool { return m.target.core.State().IsHere(movingDB) })
	m.clientAt(m.target).expect(history.OK, "SET", "key", "new")
	m.runFor(2 * time.Second) // The source deletes its copy, if it may.
}

// loseMainSite destroys the main site. The standby restarts, so that no packet of a cut link arrives late.
func (m movingSites) loseMainSite() {
	m.faults.strikeAll([]*proc{m.source, m.target, m.sourceStandby, m.targetStandby})
	m.source.replaceDisk()
	m.target.replaceDisk()
	m.sourceStandby.start("join")
	m.targetStandby.start("join")
	m.runFor(time.Second)
}

func (m movingSites) failOverTo(survivors ...*proc) {
	for _, p := range survivors {
		p.crash(false)
		p.recover()
		p.start("join")
		m.runFor(3 * time.Second) // The survivor loads its data, and corrects the placement.
	}
}

func TestFailoverKeepsADatabaseThatTheStandbyOfItsTargetLacks(t *testing.T) {
	playMoveWithSites(t, func(m movingSites) {
		m.moveWhileCutApart(m.target, m.targetStandby)
		m.loseMainSite()
		m.failOverTo(m.sourceStandby, m.targetStandby)
		m.clientAt(m.targetStandby).expect("old", "GET", "key")
	})
}

// The failover undoes the move, so the old target cannot keep the database, even if the operator chooses its side.
func TestChoiceOfASideIsRefusedIfItWouldLoseAMovedDatabase(t *testing.T) {
	playMoveWithSites(t, func(m movingSites) {
		for _, b := range m.checkers {
			b.isOff = true // The history of the target shard splits.
		}
		m.moveWhileCutApart(m.target, m.targetStandby)
		m.runFor(5 * time.Second) // A standby that lacks so many seconds of writes causes a conflict.
		c := m.clientAt(m.target)
		c.expect(history.OK, "SET", "key", "newer")
		c.expect(history.OK, "SELECT", "2") // The target has owned this database from the start.
		c.expect(history.OK, "SET", "key", "kept")

		m.faults.strikeAll([]*proc{m.source, m.target, m.sourceStandby, m.targetStandby})
		m.sourceStandby.start("join")
		m.targetStandby.start("join")
		m.runFor(time.Second)
		m.failOverTo(m.sourceStandby, m.targetStandby)
		m.source.start("join")
		m.target.start("join")
		m.until("the old target stands by, and has the new placement", healLimit, func() bool {
			return m.target.node.Status().IsRival && m.target.node.Places().ShardOf(movingDB) == 1
		})

		m.target.crash(false)
		m.targetStandby.crash(false)
		const risk = "may own database 3 by now"
		err := m.target.tryRecovery(cluster.OpenSurvivor)
		if !errors.Is(err, cluster.ErrRefused) || !strings.Contains(err.Error(), risk) {
			m.failf("the recovery of the old target ends with %v, want a refusal that names the database", err)
		}

		m.target.recoverWith(func(cfg cluster.Config) (*cluster.Node, cluster.SurvivorState, error) {
			cfg.Recovery.IgnoreShards = true
			n, report, err := cluster.OpenSurvivor(cfg)
			if !strings.Contains(strings.Join(report.Notes, "\n"), risk) {
				m.failf("the report has the notes %q, want one that names the database", report.Notes)
			}
			return n, report, err
		})
		m.target.start("join")
		m.runFor(3 * time.Second) // The node loads its data.
		c = m.clientAt(m.target)
		c.expect("old", "GET", "key")
		c.expect(history.OK, "SELECT", "2")
		c.expect("kept", "GET", "key")
	})
}

func TestFailoverServesAMoveThatTheStandbyOfItsSourceLacks(t *testing.T) {
	playMoveWithSites(t, func(m movingSites) {
		m.moveWhileCutApart(m.source, m.sourceStandby)
		m.loseMainSite()
		m.failOverTo(m.targetStandby, m.sourceStandby)
		m.clientAt(m.sourceStandby).expect("new", "GET", "key")
	})
}

// Only the log of the target shard reaches the standby site. If the database arrived there, the recovered source would
// accept writes to its old copy until the recovered target claims the database.
func TestNoMoveBeginsOfWhichTheStandbyHasNotHeard(t *testing.T) {
	playMoveWithSites(t, func(m movingSites) {
		m.faults.cutPaths(m.source, true, true, m.sourceStandby, m.targetStandby)
		m.requestMove()
		m.runFor(2 * time.Second)
		m.loseMainSite()
		m.failOverTo(m.sourceStandby)
		m.clientAt(m.sourceStandby).expect(history.OK, "SET", "key", "new")
		m.failOverTo(m.targetStandby)
		m.clientAt(m.sourceStandby).expect("new", "GET", "key")
	})
}

// The lost site is now an unreachable standby of the target, so the move cannot go on, and must return the database.
func TestFailoverServesADatabaseWhoseMoveWaits(t *testing.T) {
	playMoveWithSites(t, func(m movingSites) {
		m.faults.cutPaths(m.target, true, true, m.targetStandby)
		m.requestMove()
		m.runFor(time.Second)
		m.clientAt(m.source).expect(history.OK, "SET", "key", "new")
		m.runFor(time.Second) // The write reaches the standby.
		m.loseMainSite()
		m.failOverTo(m.sourceStandby, m.targetStandby)
		m.until("the database is back", healLimit, func() bool { return m.sourceStandby.core.State().IsHere(movingDB) })
		m.clientAt(m.targetStandby).expect("new", "GET", "key")
	})
}

func TestMoveEndsWhenTheStandbyCatchesUp(t *testing.T) {
	playMoveWithSites(t, func(m movingSites) {
		m.moveWhileCutApart(m.target, m.targetStandby)
		m.faults.endAll()
		places := m.source.node.Places()
		m.until("the move ends", healLimit, func() bool { return places.HasEnded(places.LastMove()) })
		m.loseMainSite()
		m.failOverTo(m.sourceStandby, m.targetStandby)
		m.clientAt(m.sourceStandby).expect("new", "GET", "key")
	})
}
