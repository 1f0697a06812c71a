package sim

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
)

// operate does the work of operators and their scripts: it lets new nodes join, and starts
// removed nodes again as new ones.
func (w *world) operate() {
	for _, p := range w.procs {
		switch {
		case p.node == nil || p.paused > 0:
		case p.node.Joining() && w.refusesLevel(p):
			p.level = engine.Level
			p.crash(false)
			p.start("join")
		case p.node.Joining():
			if !w.lists {
				w.admit(p)
			} else if w.faults.stopped && !slices.Equal(p.list, w.addresses()) {
				w.excuse(joinListRenewed)
				p.crash(false) // the addresses have changed since the node was started
				p.start("join")
			}
		case w.lists && w.faults.stopped && p.hasLostAllAddresses():
			w.excuse(joinListRenewed)
			p.crash(false)
			p.start("join") // The node gets the current join list.
		case p.removed(), w.faults.stopped && p.missesNoticeOfRemoval():
			w.trace.add(p.i, "removed", "")
			p.wipe()
		}
	}

	switch f := w.faults; {
	case f.stopped:
		w.promote()
	case w.updates && f.soon > 0:
		w.update(w.rng("update", int(w.now/time.Millisecond)))
	}
	w.after(100*time.Millisecond, w.operate)
}

// removed reports whether the node has been removed from all groups.
func (p *proc) removed() bool {
	for _, g := range p.stats.Groups {
		if g.Role != "removed" {
			return false
		}
	}
	return len(p.stats.Groups) > 0
}

// admit asks some member to let a node join.
func (w *world) admit(p *proc) {
	via := w.member(p)
	if via == nil || w.deep.delaysJoins() {
		return
	}
	generation := p.generation
	req := p.node.JoinRequest(false)
	via.post(func() {
		via.node.Admit(req, func(t cluster.JoinTicket, err error) {
			w.trace.add(p.i, "admit", "through node %d: number %d err %v", via.i, t.Number, err)
			if err != nil {
				return
			}
			w.after(w.net.delay(via, p), func() {
				if p.generation == generation {
					p.post(func() { p.adopt(t) })
				}
			})
		})
	})
}

// adopt gives a joining node the ticket with which a member has admitted it. Only an injected disk fault may make this
// step fail.
func (p *proc) adopt(t cluster.JoinTicket) {
	if !p.node.Joining() {
		return
	}
	err := p.node.Adopt(t)
	p.w.trace.add(p.i, "adopt", "number %d err %v", t.Number, err)
	switch {
	case err == nil:
		p.w.stats.Joins++
		p.look()
	case errors.Is(err, wal.ErrPowerCut), errors.Is(err, errSync), p.disk.quota && errors.Is(err, wal.ErrNoSpace):
		p.crash(true)
		p.restartAfter(time.Second)
	default:
		p.w.failf("node %d cannot adopt its ticket: %v", p.i, err)
	}
}

// member returns a random running member other than the given node, or nil if there is none.
func (w *world) member(but *proc) *proc {
	var ms []*proc
	for _, p := range w.procs {
		if p != but && p.member() {
			ms = append(ms, p)
		}
	}
	if len(ms) == 0 {
		return nil
	}
	return ms[w.net.rand.IntN(len(ms))]
}

// promote repairs the membership after the faults. It removes members whose nodes no longer exist, and promotes
// demoted members. If a single-node cluster has gained a second voter, promote demotes that voter: with two voters the
// status reports that neither may fail, and no database could move to a shard of one node.
func (w *world) promote() {
	for _, p := range w.procs {
		if !p.member() {
			continue
		}
		for _, m := range p.stats.Members {
			switch {
			case w.isRetired(m.ID): // The cluster must first make progress with this dead member.
			case !slices.ContainsFunc(w.procs, func(q *proc) bool { return q.stats.NodeID == m.ID }):
				w.cleared = true
				// the member's disk and address are gone
				p.post(func() { p.node.RemoveMember(m.ID, func(error) {}) })
			case w.size == 1:
				if v := w.votersOf(1); len(v) == 2 && v[1] == m.Number {
					p.post(func() { p.node.Demote(m.ID, func(error) {}) })
				}
			case m.NonVoter:
				w.faults.changedAt = w.now // No fault may destroy a node whose vote the quorum is about to need.
				p.post(func() { p.node.Promote(m.ID, func(error) {}) })
			}
		}
		return
	}
}

// voters returns the member numbers of the voters of group 1, according to its leader.
func (w *world) voters() []uint64 { return w.votersOf(1) }

func (w *world) votersOf(group uint32) (numbers []uint64) {
	if l := w.leader(group); l != nil {
		for _, m := range l.of(group).Members {
			if m.Voter {
				numbers = append(numbers, m.Number)
			}
		}
	}
	return numbers
}

// leader returns the running leader of a group with the highest term, or nil.
func (w *world) leader(group uint32) (l *proc) {
	term := uint64(0)
	for _, p := range w.procs {
		if p.member() {
			if g := p.of(group); g.Role == "leader" && g.Term > term {
				l, term = p, g.Term
			}
		}
	}
	return l
}

// led reports whether all groups have leaders.
func (w *world) led() bool {
	for id := range w.groups + 1 {
		if w.leader(id) == nil {
			return false
		}
	}
	return true
}

// settled reports whether every node runs, is a member, votes if it should, and has applied
// the same entries.
func (w *world) settled() bool {
	for _, p := range w.procs {
		if p.used && (!p.ready() || p.node.Joining()) {
			return false
		}
	}
	for id := range w.groups + 1 {
		if id == otherShard && w.awaitsShard {
			continue
		}
		l := w.leader(id)
		var ids []string
		for _, p := range w.procs {
			if p.used && p.has(id) {
				ids = append(ids, p.stats.NodeID)
			}
		}
		slices.Sort(ids)
		if l == nil || !w.groupSettled(l, id, ids) {
			return false
		}
	}
	return true
}

// groupSettled reports whether a group, as its leader l sees it, has exactly the members with the sorted IDs ids and
// the right voters, and whether all its nodes have applied the same entries. Retired members may remain as learners.
func (w *world) groupSettled(l *proc, id uint32, ids []string) bool {
	g := l.of(id)
	var members []string
	nonVoter := map[uint64]bool{}
	want := 0
	for _, m := range l.stats.Members {
		if !w.isOf(m.ID, id) || w.isRetired(m.ID) {
			continue
		}
		members = append(members, m.ID)
		nonVoter[m.Number] = m.NonVoter
		if !m.NonVoter && !m.IsStandby {
			want++
		}
	}
	slices.Sort(members)

	// A group aims for an odd number of voters, and for at most five.
	if want = min(want, 5); want%2 == 0 {
		want--
	}

	voters, retired := 0, 0
	for _, m := range g.Members {
		if m.Voter {
			voters++
		}
		if w.isRetired(m.ID) {
			retired++
		}
		isDemotionPending := m.Voter && (nonVoter[m.Number] || w.isRetired(m.ID))
		isPromotionPending := m.Joins && len(w.retired) == 0 // a promotion can wait for a dead member
		if isDemotionPending || isPromotionPending {
			return false
		}
	}

	hasExactMembers := slices.Equal(members, ids) && len(g.Members)-retired == len(ids)
	if !hasExactMembers || voters < want {
		return false
	}
	if voters > want && !w.votesGiven() {
		return false
	}

	for _, p := range w.procs {
		if p.used && p.has(id) && p.of(id).Applied != g.Applied {
			return false
		}
	}
	return true
}

// votesGiven reports whether a group may have one voter more than it needs: operators have
// changed votes, and Foxtail takes no vote away to make their number odd.
func (w *world) votesGiven() bool {
	return w.cleared || w.faults.injected[faultVote]+w.faults.injected[faultRemove]+w.faults.injected[faultReturn]+w.faults.injected[faultEach] > 0
}

// describe returns the state of all nodes and of the network, for a failure message.
func (w *world) describe() string {
	var s strings.Builder
	for _, p := range w.procs {
		switch {
		case !p.used:
			continue
		case p.node == nil:
			fmt.Fprintf(&s, "node %d: down, off %v\n", p.i, p.off)
			continue
		}

		st := p.node.Status()
		fmt.Fprintf(&s, "node %d: id %.8s number %d paused %d joining %v removed %v ready %v full %v, %d members\n",
			p.i, st.NodeID, st.Number, p.paused, st.Joining, st.Removed, st.Ready, st.NoSpace, len(st.Members))
		if p.core != nil {
			e := p.core.State()
			at, _ := e.Deadline()
			fmt.Fprintf(&s, "  %d calls wait (%d of absent processes), next deadline %d, clock %d, %d batches in flight\n",
				e.Blocked(), e.BlockedAbsent(), at-epochMs, p.instant().UnixMs-epochMs, p.node.InFlight(p.group()))
			if w.shards {
				fmt.Fprintf(&s, "  database 0: here %v since move %d, on shard %d since %d; moves %+v, kept %+v, follows %+v\n",
					e.IsHere(0), e.LastMove(0), p.node.Places().ShardOf(0), p.node.Places().PlacedBy(0), p.node.Places().Moves(), p.node.Places().Kept(), e.Followed())
			}
		}

		for _, g := range st.Groups {
			fmt.Fprintf(&s, "  group %d: %s term %d leader %d commit %d applied %d log %d..%d snapshot %d:", g.Group, g.Role, g.Term, g.Leader, g.Commit, g.Applied, g.First, g.Last, g.SnapshotIndex)
			for _, m := range g.Members {
				fmt.Fprintf(&s, " %d", m.Number)
				if !m.Voter {
					s.WriteString("(learner)")
				}
				if g.Role == "leader" {
					fmt.Fprintf(&s, "[%d %s]", m.Match, m.State)
				}
			}
			s.WriteString("\n")
		}
	}

	s.WriteString(w.net.describe())
	return s.String()
}
