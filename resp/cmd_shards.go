package resp

import (
	"fmt"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/balance"
)

const errShardsSyntax engine.Error = "ERR syntax error. Try FOXTAIL HELP"

var _ = sessionCommand("foxtail|shards", 2, admin|engine.NoMulti, cmdFoxtailShards).onAllNodes(answerShards)

func cmdFoxtailShards(c *Conn, _ [][]byte, r engine.Reply) {
	c.askShards(r, func(r engine.Reply, list []shardView) {
		r.Array(len(list))
		for i := range list {
			c.srv.topology.replyShard(&list[i], list, r)
		}
	})
}

func (l *topology) replyShard(v *shardView, all []shardView, r engine.Reply) {
	r.Map(9)
	r.BulkString("shard")
	r.Int(int64(v.Number))
	r.BulkString("leader")
	if v.leader != nil {
		r.BulkString(v.leader.addr())
	} else {
		r.Null()
	}
	r.BulkString("nodes")
	r.Array(len(v.Members))
	for i := range v.Members {
		r.BulkString(v.Members[i].addr())
	}
	keys, bytes := 0, 0
	r.BulkString("databases")
	dbs := engine.Whole(v.dbs)
	r.Array(len(dbs))
	for _, db := range dbs {
		r.Int(int64(db.DB))
		keys, bytes = keys+db.Keys, bytes+db.Bytes
	}
	for _, f := range []struct {
		name string
		n    int64
	}{{"keys", int64(keys)}, {"bytes", int64(bytes)}, {"commands_per_second", v.ops}} {
		r.BulkString(f.name)
		r.Int(f.n)
	}
	r.BulkString("moves")
	moves := slices.DeleteFunc(slices.Clone(l.moves()), func(m balance.Move) bool { return m.From != v.Number })
	for _, w := range v.Waiting {
		if !slices.Contains(moves, w.Move) {
			moves = append(moves, w.Move)
		}
	}
	groups := groupMoves(moves)
	r.Array(len(groups))
	for _, g := range groups {
		r.BulkString(g.String() + g.progress(v, all))
	}
	r.BulkString("slots")
	slots := []slotRange(nil)
	if l.places.Cut {
		slots = l.slotsOf(v.Number)
	}
	r.Array(len(slots))
	for _, x := range slots {
		r.BulkString(x.String())
	}
}

// moveGroup is one line in a list of moves between shards: either one database, or adjacent slot blocks of database 0
// with the same source and destination.
type moveGroup struct {
	balance.Move
	last int // the number of the group's last slot block; equal to DB for a single move
}

func groupMoves(moves []balance.Move) (groups []moveGroup) {
	for _, m := range moves {
		if n := len(groups) - 1; n >= 0 && m.DB > engine.PartsFrom && groups[n].last == m.DB-1 && groups[n].From == m.From && groups[n].To == m.To {
			groups[n].last = m.DB
		} else {
			groups = append(groups, moveGroup{m, m.DB})
		}
	}
	return groups
}

func (g moveGroup) String() string {
	return fmt.Sprintf("%s from shard %d to %d", nameOf(g.DB, g.last), g.From, g.To)
}

// nameOf returns the display name, such as "database 3" or "slots 0-255", for a database or for the slot blocks of
// database 0 numbered first to last.
func nameOf(first, last int) string {
	if first < engine.PartsFrom {
		return fmt.Sprint("database ", first)
	}
	from, _ := engine.SlotsOf(first)
	_, to := engine.SlotsOf(last)
	return fmt.Sprint("slots ", slotRange{from, to})
}

// progress returns a suffix for the move's description: why the move is waiting, or how many keys have been copied. It
// returns "" if there is nothing to report yet.
func (g moveGroup) progress(from *shardView, all []shardView) string {
	if i := slices.IndexFunc(from.Waiting, func(w WaitingMove) bool { return w.Move == g.Move }); i >= 0 {
		return ": " + from.Waiting[i].Why
	}
	isOfGroup := func(db int) bool { return g.DB <= db && db <= g.last }
	to := slices.IndexFunc(all, func(v shardView) bool {
		return v.Number == g.To && isOfGroup(v.arriving.db) && v.arriving.keys > 0
	})
	keys := 0
	for _, db := range from.dbs {
		if isOfGroup(db.DB) {
			keys += db.Keys
		}
	}
	if to < 0 || keys == 0 {
		return ""
	}
	there := all[to].arriving.keys
	ms := all[to].arriving.ageMs
	text := fmt.Sprintf(": %d of %d keys copied", there, keys)
	if ms >= 1000 {
		text += fmt.Sprintf(", %d per second", int64(there)*1000/ms)
	}
	return text
}

var _ = sessionCommand("foxtail|move", 6, admin|engine.NoMulti, cmdFoxtailMove)

// cmdFoxtailMove implements FOXTAIL MOVE, which starts moving a database or a slot range of database 0 to another
// shard.
func cmdFoxtailMove(c *Conn, args [][]byte, r engine.Reply) {
	s := c.srv
	to, ok := value.ParseInt(args[5])
	var numbers []int
	e := errShardsSyntax
	switch {
	case !ok || !engine.EqualFold(args[4], "to"):
	case engine.EqualFold(args[2], "db"):
		numbers, e = s.topology.databaseToMove(args[3])
	case engine.EqualFold(args[2], "slots"):
		numbers, e = s.topology.partsToMove(string(args[3]), uint32(to))
	}
	switch {
	case e != "":
		r.Err(e)
	case s.topology.shards == nil || to < 1 || to > engine.Slots:
		r.Err(engine.Error(fmt.Sprintf("ERR there is no shard %d", to)))
	case c.operator(r) != nil:
		c.askShards(r, func(r engine.Reply, list []shardView) {
			if e := s.topology.lacksRoom(list, numbers, uint32(to)); e != "" {
				r.Err(e)
				return
			}
			var moves []balance.Move
			for _, number := range numbers {
				moves = append(moves, balance.Move{DB: number, To: uint32(to)})
			}
			s.topology.wantMoves(moves, c.awaitOutcome())
		})
	}
}

func (l *topology) databaseToMove(arg []byte) ([]int, engine.Error) {
	db, ok := value.ParseInt(arg)
	switch {
	case !ok:
		return nil, errShardsSyntax
	case db < 0 || db >= int64(l.lim.databases):
		return nil, engine.ErrDBRange
	}
	return []int{int(db)}, ""
}

// partsToMove parses a slot range such as "0-255", and returns the slot blocks (parts) in it that must move to reach
// the destination shard. Parts that are already on that shard and are not moving are omitted.
func (l *topology) partsToMove(text string, to uint32) (parts []int, e engine.Error) {
	var slots slotRange
	if n, err := fmt.Sscanf(text, "%d-%d", &slots.first, &slots.last); n != 2 || err != nil || slots.String() != text {
		return nil, errShardsSyntax
	}
	if slots.first < 0 || slots.first > slots.last || slots.last >= engine.Slots {
		return nil, "ERR Invalid or out of range slot"
	}
	first := engine.PartOf(slots.first)
	last := engine.PartOf(slots.last)
	from, _ := engine.SlotsOf(first)
	_, until := engine.SlotsOf(last)
	switch whole := (slotRange{from, until}); {
	case !l.places.Cut:
		return nil, "ERR database 0 is not partitioned: use FOXTAIL MOVE DB 0, or partition it with FOXTAIL BALANCE"
	case whole != slots:
		return nil, engine.Error(fmt.Sprintf("ERR slots move in blocks of %d: the next larger range is %v",
			engine.Slots/engine.Parts, whole))
	}
	for part := first; part <= last; part++ {
		if l.shardOf(part) != to || l.places.Moving[part] {
			parts = append(parts, part)
		}
	}
	if len(parts) == 0 {
		return nil, engine.Error(fmt.Sprintf("ERR slots %v are on shard %d", slots, to))
	}
	return parts, ""
}

// lacksRoom returns an error if moving the given databases would take the destination shard above maxmemory while
// eviction is off. Otherwise it returns "".
func (l *topology) lacksRoom(list []shardView, numbers []int, to uint32) engine.Error {
	there := 0
	bytes := 0
	for i := range list {
		for _, d := range list[i].dbs {
			if list[i].Number == to {
				there += d.Bytes
			} else if slices.Contains(numbers, d.DB) {
				bytes += d.Bytes
			}
		}
	}
	limit := l.lim.maxMemory
	if limit == 0 || bytes == 0 || there+bytes <= limit || l.lim.eviction.By != engine.EvictNone {
		return ""
	}
	return engine.Error(fmt.Sprintf("ERR %s has %d bytes, and shard %d has %d: that is more than maxmemory (%d)",
		nameOf(numbers[0], numbers[len(numbers)-1]), bytes, to, there, l.lim.maxMemory))
}

// wantMoves requests the moves from the metadata Raft group one at a time, and stops at the first refusal. It calls
// done with that error, or with nil when all moves were accepted.
func (l *topology) wantMoves(moves []balance.Move, done func(error)) {
	began := 0
	var next func(error)
	next = func(err error) {
		switch {
		case err != nil && began > 1:
			done(fmt.Errorf("%w, after %d moves had started", err, began-1))
		case err != nil || began == len(moves):
			done(err)
		default:
			began++
			l.shards.Move(moves[began-1].DB, moves[began-1].To, next)
		}
	}
	next(nil)
}
