package node

import (
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// settle makes the shard agree with group 0 about what is here (engine/settle.go). The state of either may lack what it once had, as nodes were
// lost, so that all steps follow from what the two say now.
func (m *mover) settle(now time.Duration) (wake time.Duration) {
	c := m.core
	e, node := c.machine.engine, c.node
	if now < m.settleAt && node.MetaIndex() == m.settledAt {
		return m.settleWake
	}
	wake = now + quiescentWake
	for db := range e.Left {
		wake = now + moveLook
		if number := e.LastMove(db); node.Places().HasEnded(number) && !node.Places().IsMoving(db) && !node.Places().IsKept(db) && node.Places().ShardOf(db) != node.DataGroup() {
			m.propose(now, fmt.Sprint("forget ", number, " ", db), func(b *engine.BatchWriter) { b.Forget(number, db) })
		}
	}
	if node.MaySettle() {
		wake = min(wake, m.wantBack(now), m.keep(now), m.compare(now))
	}
	m.settleAt, m.settleWake, m.settledAt = min(wake, now+moveLook), wake, node.MetaIndex()
	return wake
}

// wantBack cancels the moves whose database has left this shard, and does not arrive at the other one.
func (m *mover) wantBack(now time.Duration) (wake time.Duration) {
	wake, left := now+quiescentWake, map[uint64]time.Duration{}
	for _, v := range m.core.node.Places().Moves() {
		if v.From != m.core.node.DataGroup() || m.core.machine.engine.IsHere(v.DB) {
			continue
		}
		since, known := m.left[v.Number]
		if !known {
			since = now
		}
		left[v.Number], wake = since, now+moveLook
		if now >= since+leftMax && !v.Cancelled {
			m.step(now, fmt.Sprint("want back ", v.Number), func() {
				m.core.follower.log.Warn("a database has left this shard, and does not arrive at the other one: it is to return", "database", v.DB, "shard", v.To)
				m.core.node.Places().CancelMove(v.Number, m.told)
			})
		}
	}
	m.left = left
	return wake
}

// told is called when group 0 has a step, or does not take it. Then that is tried again.
func (m *mover) told(err error) {
	if err != nil {
		m.core.follower.log.Warn("group 0 does not know yet where a database is", "error", err)
	}
}

// keepLook is how often the leader looks whether enough nodes have a database that has arrived.
const keepLook = 10 * time.Millisecond

// keep goes on with moves whose database has arrived, and whose old shard still has a copy.
func (m *mover) keep(now time.Duration) (wake time.Duration) {
	c := m.core
	e, node := c.machine.engine, c.node
	wake = now + quiescentWake
	arrived := map[uint64]uint64{}
	for _, v := range node.Places().Kept() {
		last, isHere := e.LastMove(v.DB), e.IsHere(v.DB)
		if arrived[v.Number] = e.Applied(); m.arrived[v.Number] != 0 {
			arrived[v.Number] = m.arrived[v.Number]
		}
		switch {
		case v.From == node.DataGroup() && !e.IsSpare(v.DB):
			m.propose(now, fmt.Sprint("spare ", v.Number), func(b *engine.BatchWriter) { b.Spare(v.Number, v.DB) })
		case v.To != node.DataGroup():
		case isHere && node.EnoughHave(v, arrived[v.Number]), !isHere && last > v.Number: // it has gone on from here
			m.step(now, fmt.Sprint("settle ", v.Number), func() { node.Places().SettleMove(v.Number, m.told) })
		case isHere && node.Awaits(v) == "":
			wake = now + keepLook
		case !isHere && last < v.Number: // the nodes that had it are lost
			m.propose(now, fmt.Sprint("cancel ", v.Number), func(b *engine.BatchWriter) { b.CancelMove(v.Number, v.DB) })
		case !isHere && last == v.Number:
			m.end(now, v, false)
		}
	}
	m.arrived = arrived
	return wake
}

// compare finds databases that only group 0 or only the shard's state has here.
func (m *mover) compare(now time.Duration) (wake time.Duration) {
	c := m.core
	e, node := c.machine.engine, c.node
	places, unserved := replica{c}.Places(), map[int]time.Duration(nil)
	wake = now + quiescentWake
	for db, of := range places.Of {
		isHere := e.IsHere(db)
		if isHere == (of == places.Own) || !c.isNumber(db) {
			continue
		}
		wake = now + moveLook
		if !isHere {
			since, known := m.unserved[db]
			if !known {
				since = now
			}
			if unserved == nil {
				unserved = map[int]time.Duration{}
			}
			unserved[db] = since
		}
		last, placed := e.LastMove(db), node.Places().PlacedBy(db)
		leaves := func(v cluster.Move) bool { return v.DB == db && v.Number <= max(last, placed) } // a later one has not begun here
		switch {
		case isHere && last > placed:
			m.step(now, fmt.Sprint("has ", db), func() { node.Places().HasPlace(db, last, m.told) })
		case !isHere && last <= placed && !node.Places().IsKept(db) && !slices.ContainsFunc(node.Places().Moves(), leaves):
			m.propose(now, fmt.Sprint("take ", db), func(b *engine.BatchWriter) {
				c.follower.log.Warn("a database is on no shard: this one takes it, with the keys that it has", "database", db)
				b.Take(placed, db)
			})
		case node.Places().IsMoving(db) || node.Places().IsKept(db):
		case isHere && last < placed:
			m.propose(now, fmt.Sprint("let go ", db), func(b *engine.BatchWriter) { b.Spare(placed, db) })
		case !isHere:
			m.step(now, fmt.Sprint("back ", db), func() { node.Places().WantBack(db, last, m.told) })
		}
	}
	m.unserved = unserved
	return wake
}

// unservedMin is for how long a database may be on its way before that is worth an alarm.
const unservedMin = 3 * time.Second

// Unserved returns the databases that should be on this node's shard, and have been on none for some seconds, by number. Only the leader of the
// shard knows of any.
func (c *Core) Unserved() (dbs []int) {
	for db, since := range c.mover.unserved {
		if c.follower.now >= since+unservedMin {
			dbs = append(dbs, db)
		}
	}
	slices.Sort(dbs)
	return dbs
}

// isNumber reports whether a database can be on a shard of its own: that is database 0, or its parts once it is divided.
func (c *Core) isNumber(db int) bool {
	_, divided := c.node.Places().Cut()
	return db != 0 && db < engine.PartsFrom || (db == 0) != divided
}
