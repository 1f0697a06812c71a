package cluster

import (
	"fmt"
	"slices"
	"strings"
)

// Any shard may lose most of its nodes, and go on with one that lacks the last entries, or begin anew. So a shard that
// a database has left keeps its copy until enough nodes of the other one have it (Kept). And the leader of each shard
// compares what group 0 says with its own state, and takes what is missing there, or lets go of what is elsewhere. The
// highest number of a move tells which of two is newer.

// settleLevel is the level from which on group 0 has Kept and the numbers of moves in Places, and knows the kinds
// "cancel", "settled", "has" and "back".
const settleLevel = 3

// Kept returns the moves whose database has arrived, and whose old shard still has its copy. The caller must not change
// them.
func (p Placement) Kept() []Move { return p.m.Kept }

// IsKept reports whether a database has arrived, and its old shard still has a copy, as far as this node knows.
func (p Placement) IsKept(db int) bool { return isOf(db, p.m.Kept) }

// IsMoving reports whether a database is to go to another shard, and has not arrived, as far as this node knows.
func (p Placement) IsMoving(db int) bool { return isOf(db, p.m.Moves) }

func isOf(db int, moves []Move) bool {
	return slices.ContainsFunc(moves, func(v Move) bool { return v.DB == db })
}

// HasEnded reports whether a move has ended, and no other shard keeps a copy for it, as far as this node knows.
func (p Placement) HasEnded(number uint64) bool {
	isIt := func(v Move) bool { return v.Number == number }
	return number <= p.m.LastMove && !slices.ContainsFunc(p.m.Moves, isIt) && !slices.ContainsFunc(p.m.Kept, isIt)
}

// MaySettle reports whether this node leads its shard, has applied all that its last leader has, and may use what is
// new in settleLevel.
func (n *Node) MaySettle() bool {
	g := n.groups.byID(n.DataGroup())
	return g != nil && g.leaderReady() && n.Level() >= settleLevel
}

// PlacedBy returns the last move that could change on which shard a database is, as far as this node knows.
func (p Placement) PlacedBy(db int) uint64 { return p.m.placedBy(db) }

// CancelMove notes that a database is to stay in its shard, or to return there, if it has not arrived. It may be
// repeated.
func (p Placement) CancelMove(number uint64, done func(error)) {
	p.n.changePlaces(metaOp{Kind: "cancel", Move: number}, func(_ uint64, err error) { done(err) })
}

// SettleMove notes that enough nodes have a database that has arrived: its old shard may forget it. It may be repeated.
func (p Placement) SettleMove(number uint64, done func(error)) {
	p.n.changePlaces(metaOp{Kind: "settled", Move: number}, func(_ uint64, err error) { done(err) })
}

// HasPlace notes that this node's shard has a database since a move, in case that group 0 does not know that. It may be
// repeated.
func (p Placement) HasPlace(db int, number uint64, done func(error)) {
	p.n.changePlaces(metaOp{Kind: "has", DB: db, Shard: p.n.DataGroup(), Move: number},
		func(_ uint64, err error) { done(err) })
}

// WantBack notes that a database has left this node's shard by a move that group 0 does not know. It is to return. It
// may be repeated.
func (p Placement) WantBack(db int, number uint64, done func(error)) {
	p.n.changePlaces(metaOp{Kind: "back", DB: db, Shard: p.n.DataGroup(), Move: number},
		func(_ uint64, err error) { done(err) })
}

// Awaits returns what a move waits for, as this node sees it, in words for an operator; "": it goes on. A database goes
// where at least as many nodes are up as have it, and its old shard keeps a copy until all that are to vote there have
// it.
func (n *Node) Awaits(v Move) string {
	g := n.meta.group(v.To)
	if g == nil {
		return ""
	}
	need, up, down := n.meta.neededFor(v), 0, []string(nil)
	for i := range n.meta.Nodes {
		if r := &n.meta.Nodes[i]; g.isFor(r) && n.peers.active(r.Number) {
			up++
		} else if g.isFor(r) && slices.Contains(g.Voters, r.Number) {
			down = append(down, r.Addr.Client())
		}
	}
	isKept := n.meta.move(v.Number) == nil
	switch {
	case up >= need && (!isKept || len(down) == 0):
		return ""
	case len(down) > 0:
		return fmt.Sprintf("waits for %s, which can't be reached: start it, or remove it with RAFT SERVER REMOVE",
			strings.Join(down, " and "))
	}
	return fmt.Sprintf("waits for another node in shard %d: it has %d and needs %d, as many as shard %d", v.To, up,
		need, v.From)
}

// EnoughHave reports whether so many nodes have a database that the old shard need not keep it. It has arrived in the
// shard that this node leads, up to an entry.
func (n *Node) EnoughHave(v Move, index uint64) bool {
	g := n.groups.byID(v.To)
	if g == nil || !g.leaderReady() || v.To != n.DataGroup() {
		return false
	}
	has := 0
	progress, wanted := g.rn.Status().Progress, n.meta.wanted(v.To)
	for _, number := range g.members() {
		switch pr := progress[number]; {
		case number == n.Number, pr.Match >= index:
			has++
		case slices.Contains(wanted, number):
			return false
		}
	}
	return has >= max(len(wanted), n.meta.neededFor(v))
}

// needed returns how many nodes another shard needs to survive as much as this one. An even number of voters survives
// no more failures than the odd one below it, and operators may give a vote while a database moves. But what two nodes
// have outlives one of them, and needs two.
func (m *meta) needed(shard uint32) int {
	voters := len(m.wanted(shard))
	if m.Level >= settleLevel && voters > 2 {
		voters -= 1 - voters%2
	}
	return voters
}

// neededFor returns how many nodes a database needs where it goes. Once it has arrived, its old shard may grow without
// keeping its copy for that.
func (m *meta) neededFor(v Move) int {
	need := m.needed(v.From)
	if v.Nodes > 0 && m.move(v.Number) == nil {
		need = min(need, v.Nodes)
	}
	return need
}

// keep notes that a database has arrived, and that its old shard still has a copy.
func (m *meta) keep(v Move) {
	if m.Level >= settleLevel {
		v.Cancelled = false
		m.Kept = append(slices.Clip(m.Kept), v)
	}
}

func (m *meta) cancel(number uint64) {
	m.Moves = slices.Clone(m.Moves)
	if v := m.move(number); v != nil {
		v.Cancelled = true
	}
}

func (m *meta) settle(number uint64) { m.Kept = without(m.Kept, number) }

// returnKept notes that the shard that had got a database has lost it, so that it returns to the one that still has a
// copy. The next move, which has not begun, leads from there, or has nothing to do.
func (m *meta) returnKept(number uint64) {
	i := slices.IndexFunc(m.Kept, func(v Move) bool { return v.Number == number })
	if i < 0 {
		return
	}
	kept := m.Kept[i]
	m.place(kept.DB, kept.From, number)
	m.settle(number)
	m.Moves = slices.DeleteFunc(slices.Clone(m.Moves),
		func(v Move) bool { return v.DB == kept.DB && v.To == kept.From })
	for i := range m.Moves {
		if m.Moves[i].DB == kept.DB {
			m.Moves[i].From = kept.From
		}
	}
}

// nextMove returns the number of a new move.
func (m *meta) nextMove() uint64 {
	m.LastMove++
	if m.FirstKept == 0 && m.Level >= settleLevel {
		m.FirstKept = m.LastMove
	}
	return m.LastMove
}

func (m *meta) placedBy(db int) uint64 {
	before := m.LastMove
	if m.FirstKept != 0 {
		before = m.FirstKept - 1
	}
	for _, p := range m.Places {
		if p.DB == db {
			return max(p.Move, before)
		}
	}
	if db >= maxDatabases {
		return m.placedBy(0)
	}
	return before
}

// hasPlace notes which shard has a database since a move, if group 0 knows of none that is later. It may lack its own
// last entries, after a recovery.
func (m *meta) hasPlace(db int, shard uint32, number uint64) error {
	v := m.move(number)
	switch {
	case db < 0 || db >= maxNumbers:
		return fmt.Errorf("%w: there is no database %d", ErrRefused, db)
	case v != nil && v.DB == db && v.To == shard:
		return m.endMove(number, true, shard)
	case number <= m.placedBy(db) || v != nil && v.DB == db:
		return nil
	}
	m.hearMove(number)
	isOld := func(v Move) bool { return v.DB == db && (v.Number < number || v.Returns) }
	m.Moves, m.Kept = slices.DeleteFunc(slices.Clone(m.Moves), isOld), slices.DeleteFunc(slices.Clone(m.Kept), isOld)
	m.place(db, shard, number)
	return nil
}

// hearMove notes that there was a move, which group 0 may have forgotten.
func (m *meta) hearMove(number uint64) {
	if m.FirstKept == 0 {
		m.FirstKept = m.LastMove + 1
	}
	m.LastMove = max(m.LastMove, number)
}

// wantBack returns a database to the shard where it is for group 0. It has left that by a move that group 0 has
// forgotten, as it goes on from an older copy. Any other shard may be about to get it, so that all let go of it first,
// one after the other. One that has got it says so (hasPlace).
func (m *meta) wantBack(db int, shard uint32, last uint64) error {
	switch {
	case db < 0 || db >= maxNumbers:
		return fmt.Errorf("%w: there is no database %d", ErrRefused, db)
	case m.shardOf(db) != shard || last <= m.placedBy(db) || isOf(db, m.Moves) || isOf(db, m.Kept):
		return nil
	}
	m.hearMove(last)
	v := Move{Number: m.nextMove(), DB: db, From: shard, Cancelled: true, Returns: true}
	if m.Moves = append(slices.Clip(m.Moves), v); !m.askNext(v.Number) {
		m.place(db, shard, v.Number)
		m.Moves = without(m.Moves, v.Number)
	}
	return nil
}

// askNext goes on to the next shard that is to let go of a database; false: there is none.
func (m *meta) askNext(number uint64) bool {
	m.Moves = slices.Clone(m.Moves)
	v, next := m.move(number), uint32(0)
	for _, g := range m.Groups {
		if (g.ID == homeShard || g.Shard) && g.ID != v.From && g.ID > v.To && len(g.Voters) > 0 &&
			(next == 0 || g.ID < next) {
			next = g.ID
		}
	}
	if next != 0 {
		v.To = next
	}
	return next != 0
}

// abandon notes that all nodes of a shard have lost their data. Its databases are where another copy is left, or at
// another shard, which takes them as they are there; the same shard, if that begins anew.
func (m *meta) abandon(shard, to uint32) {
	for _, v := range slices.Concat(m.Moves, m.Kept) {
		hasArrived := m.move(v.Number) == nil
		switch {
		case v.To == shard:
			m.place(v.DB, v.From, v.Number)
		case v.From == shard && !hasArrived:
			m.place(v.DB, v.To, v.Number) // with what has arrived
		case v.From != shard:
			continue
		}
		m.Moves, m.Kept = without(m.Moves, v.Number), without(m.Kept, v.Number)
	}
	if to == shard {
		return
	}
	for db := range maxNumbers {
		if m.shardOf(db) == shard && (db < maxDatabases || m.Divided) {
			m.place(db, to, m.nextMove())
		}
	}
}
