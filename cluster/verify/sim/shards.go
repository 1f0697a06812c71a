package sim

import (
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/engine"
)

// In some runs the cluster has a second shard. Clients connect to the nodes of both shards, and their database moves
// back and forth during the faults. In half of these runs, the database is partitioned by hash slot (cut) at a random
// time, and its parts move separately from then on.

const otherShard = 2

// drawShard lets the seed decide whether there is a second shard.
func (w *world) drawShard() {
	if r := w.rng("shards", 0); w.sessions && w.size <= 3 && r.IntN(2) == 0 {
		w.partitions = r.IntN(2) == 0
		w.awaitsShard = r.IntN(2) == 0
		w.flushes = r.IntN(5) == 0 && !w.audited
		w.cfg.pipeWindowBytes = pick(r, 0, smallWindowBytes)
		w.addShard()
	}
}

// smallWindowBytes is the flow control window of the forwarded sessions in half of the runs.
const smallWindowBytes = 4 << 10

// addShard makes the machines of a second shard.
func (w *world) addShard() {
	w.shards = true
	w.lists = false
	for w.groups = otherShard; len(w.checkers) < int(w.groups); {
		w.checkers = append(w.checkers, newChecker(w, uint32(len(w.checkers)+1)))
	}
	for range w.size { // no database moves to a shard with fewer voters
		p := newProc(w, len(w.procs)+1)
		p.shard = otherShard
		w.procs = append(w.procs, p)
	}
}

// startShard starts the nodes of the second shard one at a time, and waits for each to join.
func (w *world) startShard() {
	for _, p := range w.procs {
		if p.shard != 0 && !w.awaitsShard {
			p.start("join")
			w.until("a node of the second shard is a member", formLimit, p.ready)
		}
	}
}

// withSessions returns the groups whose clients speak RESP.
func (w *world) withSessions() []*stateChecker {
	switch {
	case w.shards:
		return w.checkers
	case w.sessions:
		return w.checkers[:sessionsGroup]
	}
	return nil
}

// group returns the data group that serves this node's RESP clients.
func (p *proc) group() uint32 { return max(p.shard, sessionsGroup) }

// has reports whether the node hosts a replica of the given Raft group.
func (p *proc) has(group uint32) bool { return group == 0 || !p.w.shards || group == p.group() }

// of returns the node's cached status of a group, or an empty status if the node does not host the group.
func (p *proc) of(group uint32) *nodestatus.Group { return statusOf(&p.stats, group) }

func statusOf(s *cluster.Status, group uint32) *nodestatus.Group {
	for i := range s.Groups {
		if s.Groups[i].Group == group {
			return &s.Groups[i]
		}
	}
	return &nodestatus.Group{}
}

// created returns how many data groups a cluster is created with.
func (w *world) created() uint32 {
	if w.shards {
		return 1
	}
	return w.groups
}

// isOf reports whether the member with the given node ID should host the group. A member whose node no longer exists
// counts as part of the first shard.
func (w *world) isOf(id string, group uint32) bool {
	for _, p := range w.procs {
		if p.stats.NodeID == id {
			return p.has(group)
		}
	}
	return group != otherShard || !w.shards
}

// startMoves moves the clients' database between the shards at random times. Some runs partition the database at one
// of these times, and then move its parts.
func (w *world) startMoves() {
	if !w.shards {
		return
	}

	w.outages.watch(w)
	r := w.rng("moves", 0)
	partitionAt := w.now + between(r, 0, w.opt.Faulty)
	var next func()
	next = func() {
		if w.load.stopped {
			return
		}

		via := w.member(nil)
		mayMove := w.now >= w.hung && !w.faults.striking && !w.load.isQuiet
		if via != nil && mayMove {
			partitions := w.partitions && w.now >= partitionAt
			part := engine.PartOf(engine.SlotOf([]byte(strconv.Itoa(r.IntN(tagsMax)))))
			if r.IntN(8) == 0 { // ONCE stores the replies of calls without keys with slot 0.
				part = engine.PartOf(0)
			}
			via.post(func() { w.change(via, partitions, part) })
			if w.applications != nil {
				w.applications.mayMoveDatabase(via)
			}
		}
		w.after(between(r, 20*time.Millisecond, pick(r, 300*time.Millisecond, 3*time.Second)), next)
	}
	next()
}

// change asks a node to partition database 0, if partitions is true and the database is whole. Otherwise it requests a
// move to the other shard: of the given part if the database is partitioned, or else of the whole database.
func (w *world) change(via *proc, partitions bool, part int) {
	isPartitioned, _ := via.node.Places().Partitioning()
	if partitions && !isPartitioned {
		via.node.Places().RequestPartitioning(func(err error) { w.trace.add(via.i, "cut", "%v", err) })
		return
	}
	db := 0
	if isPartitioned {
		db = part
	}
	w.moveToOtherShard(via, db)
}

// moveToOtherShard asks a node to move a database or a part of database 0 to the shard that does not have it.
func (w *world) moveToOtherShard(via *proc, db int) {
	// Subtracting the current shard from the sum of both shard numbers yields the other shard.
	to := uint32(sessionsGroup + otherShard - via.node.Places().ShardOf(db))
	via.node.Places().WantMove(db, to, func(m cluster.Move, err error) {
		w.trace.add(via.i, "move", "%d of database %d to shard %d: %v", m.Number, db, to, err)
		if err == nil {
			w.stats.Moves++
		}
	})
}

// tagsMax is how many hash tags the keys have, so that some parts have several keys. Some tags share a part.
const tagsMax = 6

// endMoves waits until all moves have finished, each shard has deleted the data that moved away, and each shard has a
// leader. It fails the run if a part of the database has no owner.
func (w *world) endMoves() {
	if !w.shards {
		return
	}

	w.until("nothing moves", settleLimit, func() bool {
		for _, p := range w.procs {
			if !p.used {
				continue
			}
			if p.node == nil || p.core.State().Applied() != w.checkers[p.group()-1].last || len(p.node.Places().Moves()) > 0 {
				return false
			}
			isRequested, isDone := p.node.Places().Partitioning()
			if isRequested != isDone || p.core.State().Undivided() > 0 {
				return false
			}
			// Left yields the databases that have moved away, but whose keys are not deleted yet.
			for range p.core.State().Left {
				return false
			}
		}
		return !slices.ContainsFunc(w.checkers, func(b *stateChecker) bool { return w.leader(b.group) == nil })
	})

	owned := uint64(0)
	for _, b := range w.checkers {
		owned |= partsOf(w.leader(b.group).core.State())
	}
	if owned != allParts {
		w.failf("the shards have the parts %064b of the database after %d moves", owned, w.stats.Moves)
	}
}

// partsOf returns a bit for each part of database 0 that a shard has.
func partsOf(e *engine.Engine) (owned uint64) {
	if !e.IsCut() {
		if e.IsHere(0) {
			return allParts
		}
		return 0
	}
	for i := range engine.Parts {
		if e.IsHere(engine.PartsFrom + i) {
			owned |= 1 << i
		}
	}
	return owned
}

// hasKey reports whether the engine's shard owns the part of database 0 to which the key belongs.
func hasKey(e *engine.Engine, key string) bool {
	if !e.IsCut() {
		return e.IsHere(0)
	}
	return e.IsHere(engine.PartOf(engine.SlotOf([]byte(key))))
}

// asksOtherShard reports whether the node forwards requests for the key to another shard. It does so if its engine
// does not own the key's slot, or if the cluster metadata shows a move that the engine has not applied yet.
func (p *proc) asksOtherShard(e *engine.Engine, key string) bool {
	number := 0
	if e.IsCut() {
		number = engine.PartOf(engine.SlotOf([]byte(key)))
	}
	return !hasKey(e, key) || p.node != nil && p.node.Places().ShardOf(number) != p.group()
}

const allParts = 1<<engine.Parts - 1
