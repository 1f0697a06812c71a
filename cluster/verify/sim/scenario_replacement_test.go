package sim

import (
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/history"
)

// rollout describes how an orchestrator replaces all machines under new names.
type rollout struct {
	layout
	hasZones   bool
	isNewFirst bool // a new machine starts before an old machine ends
	kills      bool // the old machines get no SIGTERM
}

const defaultVoteTimeout = 10 * time.Second

// After SIGTERM the orchestrator waits only until the new node serves. The second round of replacements begins when
// dead members hold all five desired votes. In memory, the handover of a stopping voter then races with the loan, so
// that mode runs with several seeds.
func TestMachinesAreReplacedUnderNewNames(t *testing.T) {
	tier.Medium(t)
	rollouts := []rollout{
		{layout: layout{mode: Memory}, isNewFirst: true},
		{layout: layout{mode: Always}, hasZones: true},
		{layout: layout{mode: Always}, isNewFirst: true, kills: true},
		{layout: layout{mode: Always, shards: true}, hasZones: true, isNewFirst: true},
		{layout: layout{mode: EverySec, shards: true}, kills: true},
		{layout: layout{mode: No}, hasZones: true, isNewFirst: true},
		{layout: layout{mode: Memory}, kills: true},
		{layout: layout{mode: Memory, shards: true}, isNewFirst: true},
	}
	for offset := range 6 {
		rollouts = append(rollouts, rollout{layout: layout{mode: Memory, seedOffset: offset + 1}, isNewFirst: offset%2 == 0})
	}

	for _, r := range rollouts[:tier.Size(2, len(rollouts), len(rollouts))] {
		r.nodes = 3
		name := fmt.Sprintf("%v,shards=%v,new-first=%v,kills=%v,%d", r.mode, r.shards, r.isNewFirst, r.kills, r.seedOffset)
		t.Run(name, func(t *testing.T) {
			w := newScenarioWorld(r.layout)
			w.cfg.voteTimeout = defaultVoteTimeout
			if r.hasZones {
				w.assignZones()
			}
			playIn(t, w, r.play)
		})
	}
}

func (r rollout) play(s scenario) {
	if r.isNewFirst {
		s.startLearner()
	}
	machines := s.faults.others()
	writes := 0
	for _, p := range slices.Concat(machines, machines) {
		r.replace(s, p)
		writes++
		s.connect(p).expect(strconv.Itoa(writes), "INCR", "writes")
	}

	s.until("C38: no dead member has a vote", 2*defaultVoteTimeout, func() bool { return !s.retiredMemberVotes() })
	s.until("C38: the status says that one node may fail", healLimit, func() bool {
		s.runFor(lookEvery)
		said, _ := s.judge(machines[0])
		return said.MayFail == 1
	})
	s.leader(1).crash(false)
	s.requireService(s.load.procs()...)
	s.connect(s.leader(1)).expect(history.OK, "SET", "key", "value")
}

func (r rollout) replace(s scenario, p *proc) {
	if !r.kills {
		s.until("the node ends", 2*stopDelayMax, p.terminate())
	}
	p.retire()
	p.start("join")
	s.until("C38: the new node serves", healLimit, func() bool { return p.member() && p.core.Readiness() == nil })
	if r.kills { // A second kill within the timeout would end the quorum.
		s.until("C38: the dead member has no vote", 2*defaultVoteTimeout, func() bool { return !s.retiredMemberVotes() })
	}
}

// The voter that stops first misses the loan of its vote. When only that node and one other node run again, the old
// list of voters would suggest that a quorum runs, and that the network is at fault.
func TestStatusOfANodeThatHasMissedALoan(t *testing.T) {
	w := newScenarioWorld(layout{mode: Always, nodes: 3})
	w.cfg.voteTimeout = time.Second
	playIn(t, w, func(s scenario) {
		s.startLearner()
		leader, absent, follower := s.voters(1)
		standIn := s.spareMachine()
		absent.crash(false)
		s.until("C38: the status names the stand-in", healLimit, func() bool {
			s.runFor(lookEvery)
			_, nodes := s.judge(leader)
			return nodes[standIn.i-1].VotesOf == nodes[absent.i-1].Name
		})
		s.runFor(time.Second)

		leader.crash(false)
		standIn.crash(false)
		absent.start("join")
		s.runFor(5 * time.Second)
		for _, p := range []*proc{absent, follower} {
			if said, _ := s.judge(p); said.Troubles[0].Kind != "no-majority" {
				s.failf("C38: with one of three voters, the status of node %d reports %+v", p.i, said.Troubles)
			}
		}
	})
}
