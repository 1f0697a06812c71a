package sim

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// faultsOfOneNode lists faults of a single node that must not ruin the write rate of the other nodes. The slow links
// are slow enough to make a leader transfer its leadership.
var faultsOfOneNode = []struct {
	name      string
	needsDisk bool
	inject    func(s scenario, p *proc)
}{
	{"narrow-link", false, func(s scenario, p *proc) { s.faults.slowLinks(p, 0, 4<<10) }},
	{"slow-link", false, func(s scenario, p *proc) { s.faults.slowLinks(p, 400*time.Millisecond, 0) }},
	{"frozen", false, func(_ scenario, p *proc) { p.pause(0) }},
	{"cut-off", false, scenario.cutOff},
	{"deaf", false, func(s scenario, p *proc) { s.faults.cutPaths(p, true, false, s.faults.others(p)...) }},
	{"slow-disk", true, func(s scenario, p *proc) { s.faults.slowSyncs(p, 400*time.Millisecond, 0) }},
	{"full-disk", true, func(s scenario, p *proc) { s.faults.fill(p, 0, 0) }},
}

// While one node has a lasting fault, the other nodes must keep half of their write rate, except during one election,
// and must reach 90 % after a minute. Only a soak run covers all durability modes.
func TestWriteRateSurvivesOneNode(t *testing.T) {
	tier.Slow(t)
	modes := []Mode{Always}
	if tier.IsSoak() {
		modes = []Mode{Always, EverySec, No, Memory}
	}
	for _, mode := range modes {
		for _, role := range []string{"leader", "follower", "learner"} {
			for _, f := range faultsOfOneNode {
				l := layout{mode: mode, nodes: 3}
				if role == "learner" {
					l.nodes++
				}
				if f.needsDisk && mode == Memory || role == "learner" && f.name != "narrow-link" {
					continue
				}
				t.Run(fmt.Sprint(mode, "-", role, "-", f.name), func(t *testing.T) {
					play(t, l, func(s scenario) {
						t.Logf("shares of the rate: %.2f", s.requireRate(s.nodesOf(1, role)[0], probeValue, f.inject))
					})
				})
			}
		}
	}
}

// Under a memory limit, the leader throttles writes so that a slow member can catch up. The throttling is limited, so
// the other nodes must keep at least half of their write rate.
func TestSlowMemberCostsAtMostHalfOfTheWriteRate(t *testing.T) {
	tier.Medium(t)
	for role, nodes := range map[string]int{"follower": 3, "learner": 4} {
		t.Run(role, func(t *testing.T) {
			play(t, layout{mode: Memory, nodes: nodes, isLarge: true}, func(s scenario) {
				narrow := func(s scenario, p *proc) { s.faults.slowLinks(p, 0, 250_000) }
				value := strings.Repeat("x", 112<<10)
				t.Logf("shares of the rate: %.2f", s.requireRate(s.nodesOf(1, role)[0], value, narrow))
				if s.leader(1).of(1).BrakeTimes["catch-up"] == 0 {
					s.failf("the leader never applied the brake: nothing was tested")
				}
			})
		})
	}
}

// A new member receives a snapshot for 100 seconds. There is little spare memory for the log, so the transfer succeeds
// only if the leader throttles writes throughout, for much longer than a slow member's hourly budget would allow.
func TestWritesAreThrottledUntilAFastTransferEnds(t *testing.T) {
	tier.Slow(t)
	const bytesPerS, seconds = 700 << 10, 100 // With the small log of a scenario, 512 KiB/s counts as fast.
	w := newScenarioWorld(layout{mode: Memory, nodes: 3})
	w.cfg.reserve, w.cfg.sendBuffer = 1<<20, 256<<10
	playIn(t, w, func(s scenario) {
		leader, _, replaced := s.voters(1)
		c := s.connect(leader)
		for i := range seconds {
			c.expect(strconv.Itoa(bytesPerS), "SETRANGE", "large"+strconv.Itoa(i), strconv.Itoa(bytesPerS-1), "x")
		}
		replaced.crash(false)
		s.faults.slowLinks(replaced, 0, bytesPerS)
		began, measure := s.now, s.startWriters(probeValue, leader)
		replaced.wipe()
		s.runFor(time.Minute)
		if measure(10*time.Second) == 0 {
			s.failf("C28: writes stand still during the copy")
		}
		s.until("C28: the replaced node serves after one copy", 45*time.Second, func() bool {
			return replaced.ready() && replaced.node.MayServe()
		})
		if paced := leader.of(1).BrakeTimes["catch-up"]; s.now-began < seconds*time.Second || paced < time.Minute {
			s.failf("the copy took %v, and was paced for %v: nothing was tested", s.now-began, paced)
		}
	})
}

// requireRate injects a fault, and fails if the write rate of the other nodes drops too far. It returns the rate in
// each period of ten seconds after the fault, as a fraction of the normal rate.
func (s scenario) requireRate(faulty *proc, value string, inject func(scenario, *proc)) (shares []float64) {
	const period, election = 10 * time.Second, time.Second
	measure := s.startWriters(value, s.faults.others(faulty)...)
	normal, leaders := measure(2*time.Second), len(s.checkers[0].leaders)
	inject(s, faulty)
	s.runFor(election)
	for since := time.Duration(0); since == 0 || testmain.IsLong() && since <= time.Minute; since += period {
		share, least := measure(period)/normal, 0.5
		if since == time.Minute {
			least = 0.9
		}
		shares = append(shares, share)
		if !(share >= least) {
			s.failf("C28: the other nodes have %.2f of their %.0f writes per second in periods of %v, want %.1f\n%s",
				shares, normal, period, least, s.describe())
		}
	}
	if elections := len(s.checkers[0].leaders) - leaders; elections > 1 {
		s.failf("C28: one fault has caused %d changes of leader", elections)
	}
	return shares
}
