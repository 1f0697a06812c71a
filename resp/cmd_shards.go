package resp

import (
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/balance"
)

const errShardsSyntax engine.Error = "ERR syntax error. Try FOXTAIL HELP"

// shardView is what is known of a shard.
type shardView struct {
	Shard
	leader *MemberStatus    // nil: none is known
	heard  bool             // one of its nodes has replied
	ops    int64            // commands per second, of all its nodes
	dbs    []engine.DBStats // and parts of database 0, by their numbers

	arriving engine.DBStats // what there is of a database that moves here; without keys: nothing

	replies   int           // of its nodes
	uptime    time.Duration // the shortest of theirs
	crossings []crossing    // that they have noted
}

// answerShards tells of this node: its number, its shard, whether it leads, commands per second, and since how many seconds it runs; then, for each
// database with keys, its number, keys, bytes, how many expire, and when on average; for one that moves here, since how many milliseconds; then
// its crossings.
func answerShards(s *Server, _ [][]byte) []string {
	_, leads := s.replica.Leader()
	uptime := int64((s.now.Mono - s.started.Mono).Seconds())
	texts := []string{encodeRecord([]int64{int64(s.replica.Status().Number), int64(s.ownShard()), int64(b2i(leads)), int64(s.stats.CommandsPerSec()), uptime})}
	dbs := s.engine().Stats().DBs
	if db, ms, ok := s.engine().Arriving(); ok {
		db.AvgTTLMs = ms
		dbs = append(dbs, db)
	}
	for _, db := range dbs {
		texts = append(texts, encodeRecord([]int64{int64(db.DB), int64(db.Keys), int64(db.Bytes), int64(db.Expires), db.AvgTTLMs}))
	}
	for _, x := range s.crossings() {
		texts = append(texts, encodeRecord(nil, x.command, x.client))
	}
	return texts
}

func (s *Server) allShards() []Shard {
	if s.shards != nil {
		return s.shards.All()
	}
	st := s.replica.Status()
	return []Shard{{Number: homeShard, Members: st.data().Members}}
}

func (s *Server) otherShards() []Shard {
	return slices.DeleteFunc(s.allShards(), func(x Shard) bool { return x.Number == s.ownShard() })
}

// hasMoved reports whether a database is not on the first shard as a whole, or is about to leave it.
func (s *Server) hasMoved() bool {
	for number := range s.places.Of {
		if s.shardOf(number) != homeShard {
			return true
		}
	}
	return len(s.moves()) > 0 || s.places.Cut
}

func (s *Server) moves() []balance.Move {
	if s.shards == nil {
		return nil
	}
	return s.shards.Moves()
}

// allDatabases returns those of all shards, by number.
func (s *Server) allDatabases(replies [][]string) (dbs []engine.DBStats) {
	for _, v := range s.viewShards(replies) {
		dbs = append(dbs, v.dbs...)
	}
	slices.SortFunc(dbs, func(a, b engine.DBStats) int { return a.DB - b.DB })
	return engine.Whole(dbs)
}

// viewShards puts together what the nodes have said.
func (s *Server) viewShards(replies [][]string) (list []shardView) {
	for _, shard := range s.allShards() {
		list = append(list, shardView{Shard: shard})
	}
	for _, reply := range append(replies, answerShards(s, nil)) {
		var number, of, leads, ops, uptime int64
		if len(reply) == 0 {
			continue
		}
		if _, ok := decodeRecord(reply[0], 0, &number, &of, &leads, &ops, &uptime); !ok {
			continue
		}
		i := slices.IndexFunc(list, func(v shardView) bool { return int64(v.Number) == of })
		if i < 0 {
			continue
		}
		v := &list[i]
		v.addNode(ops, time.Duration(uptime)*time.Second, reply[1:])
		if v.heard && leads == 0 {
			continue
		}
		v.heard = true
		if leads == 1 {
			if j := slices.IndexFunc(v.Members, func(m MemberStatus) bool { return int64(m.Number) == number }); j >= 0 {
				v.leader = &v.Members[j]
			}
		}
		v.dbs = v.dbs[:0]
		for _, text := range reply[1:] {
			var db, keys, bytes, expires, ttl int64
			if _, ok := decodeRecord(text, 0, &db, &keys, &bytes, &expires, &ttl); !ok {
				continue
			}
			if of := (engine.DBStats{DB: int(db), Keys: int(keys), Bytes: int(bytes), Expires: int(expires), AvgTTLMs: ttl}); s.shardOf(of.DB) == v.Number {
				v.dbs = append(v.dbs, of)
			} else {
				v.arriving = of
			}
		}
	}
	return list
}

// addNode adds what counts of each node.
func (v *shardView) addNode(ops int64, uptime time.Duration, records []string) {
	if v.replies == 0 || uptime < v.uptime {
		v.uptime = uptime
	}
	v.ops, v.replies = v.ops+ops, v.replies+1
	for _, text := range records {
		if words, ok := decodeRecord(text, 2); ok && len(words) == 2 {
			v.crossings = append(v.crossings, crossing{words[0], words[1]})
		}
	}
}

var _ = sessionCommand("foxtail|shards", 2, admin|engine.NoMulti, cmdFoxtailShards).onAllNodes(answerShards)

func cmdFoxtailShards(c *Conn, args [][]byte, r engine.Reply) {
	c.askOthers(args, r, func(r engine.Reply, replies [][]string) {
		list := c.srv.viewShards(replies)
		r.Array(len(list))
		for i := range list {
			c.srv.replyShard(&list[i], list, r)
		}
	})
}

func (s *Server) replyShard(v *shardView, all []shardView, r engine.Reply) {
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
	moves := slices.DeleteFunc(slices.Clone(s.moves()), func(m balance.Move) bool { return m.From != v.Number })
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
	if s.places.Cut {
		slots = s.slotsOf(v.Number)
	}
	r.Array(len(slots))
	for _, x := range slots {
		r.BulkString(x.String())
	}
}

// moveGroup is the moves of parts of database 0 that are next to each other, or of one database.
type moveGroup struct {
	balance.Move
	last int // number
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

// nameOf returns what a user calls databases, or parts of database 0 that are next to each other.
func nameOf(first, last int) string {
	if first < engine.PartsFrom {
		return fmt.Sprint("database ", first)
	}
	from, _ := engine.SlotsOf(first)
	_, to := engine.SlotsOf(last)
	return fmt.Sprint("slots ", slotRange{from, to})
}

// progress says how much is at the shard that gets it; "": nothing is.
func (g moveGroup) progress(from *shardView, all []shardView) string {
	if i := slices.IndexFunc(from.Waiting, func(w WaitingMove) bool { return w.Move == g.Move }); i >= 0 {
		return ": " + from.Waiting[i].Why
	}
	isOfGroup := func(db engine.DBStats) bool { return g.DB <= db.DB && db.DB <= g.last }
	to := slices.IndexFunc(all, func(v shardView) bool { return v.Number == g.To && isOfGroup(v.arriving) && v.arriving.Keys > 0 })
	keys := 0
	for _, db := range from.dbs {
		if isOfGroup(db) {
			keys += db.Keys
		}
	}
	if to < 0 || keys == 0 {
		return ""
	}
	there, ms := all[to].arriving.Keys, all[to].arriving.AvgTTLMs // see answerShards
	text := fmt.Sprintf(": %d of %d keys are there", there, keys)
	if ms >= 1000 {
		text += fmt.Sprintf(", %d a second", int64(there)*1000/ms)
	}
	return text
}

var _ = sessionCommand("foxtail|move", 6, admin|engine.NoMulti, cmdFoxtailMove)

// cmdFoxtailMove has a database move, or slots of database 0.
func cmdFoxtailMove(c *Conn, args [][]byte, r engine.Reply) {
	s := c.srv
	to, ok := value.ParseInt(args[5])
	numbers, e := []int(nil), errShardsSyntax
	switch {
	case !ok || !engine.EqualFold(args[4], "to"):
	case engine.EqualFold(args[2], "db"):
		numbers, e = s.databaseToMove(args[3])
	case engine.EqualFold(args[2], "slots"):
		numbers, e = s.partsToMove(string(args[3]), uint32(to))
	}
	switch {
	case e != "":
		r.Err(e)
	case s.shards == nil || to < 1 || to > engine.Slots:
		r.Err(engine.Error(fmt.Sprintf("ERR there is no shard %d", to)))
	case c.operator(r) != nil:
		c.askOthers([][]byte{[]byte("FOXTAIL"), []byte("SHARDS")}, r, func(r engine.Reply, replies [][]string) {
			if e := s.lacksRoom(s.viewShards(replies), numbers, uint32(to)); e != "" {
				r.Err(e)
				return
			}
			var moves []balance.Move
			for _, number := range numbers {
				moves = append(moves, balance.Move{DB: number, To: uint32(to)})
			}
			s.wantMoves(moves, c.awaitOutcome())
		})
	}
}

func (s *Server) databaseToMove(arg []byte) ([]int, engine.Error) {
	db, ok := value.ParseInt(arg)
	switch {
	case !ok:
		return nil, errShardsSyntax
	case db < 0 || db >= int64(s.lim.databases):
		return nil, engine.ErrDBRange
	}
	return []int{int(db)}, ""
}

// partsToMove returns the parts with a range of slots that are not on a shard, or are about to leave it.
func (s *Server) partsToMove(text string, to uint32) (parts []int, e engine.Error) {
	var slots slotRange
	if n, err := fmt.Sscanf(text, "%d-%d", &slots.first, &slots.last); n != 2 || err != nil || slots.String() != text {
		return nil, errShardsSyntax
	}
	if slots.first < 0 || slots.first > slots.last || slots.last >= engine.Slots {
		return nil, "ERR Invalid or out of range slot"
	}
	first, last := engine.PartOf(slots.first), engine.PartOf(slots.last)
	from, _ := engine.SlotsOf(first)
	_, until := engine.SlotsOf(last)
	switch whole := (slotRange{from, until}); {
	case !s.places.Cut:
		return nil, "ERR database 0 is not cut, and moves as a whole: FOXTAIL BALANCE cuts it if it is too large for that"
	case whole != slots:
		return nil, engine.Error(fmt.Sprintf("ERR slots move %d at a time: the next larger range is %v", engine.Slots/engine.Parts, whole))
	}
	for part := first; part <= last; part++ {
		if s.shardOf(part) != to || s.places.Moving[part] {
			parts = append(parts, part)
		}
	}
	if len(parts) == 0 {
		return nil, engine.Error(fmt.Sprintf("ERR slots %v are on shard %d", slots, to))
	}
	return parts, ""
}

// lacksRoom returns why databases do not fit into a shard; "": they do.
func (s *Server) lacksRoom(list []shardView, numbers []int, to uint32) engine.Error {
	there, bytes := 0, 0
	for i := range list {
		for _, d := range list[i].dbs {
			if list[i].Number == to {
				there += d.Bytes
			} else if slices.Contains(numbers, d.DB) {
				bytes += d.Bytes
			}
		}
	}
	if limit := s.lim.maxMemory; limit == 0 || bytes == 0 || there+bytes <= limit || s.lim.eviction.By != engine.EvictNone {
		return ""
	}
	return engine.Error(fmt.Sprintf("ERR %s has %d bytes, and shard %d has %d: that is more than maxmemory (%d)", nameOf(numbers[0], numbers[len(numbers)-1]), bytes, to, there, s.lim.maxMemory))
}

// wantMoves wants one move after the other, as group 0 may refuse one.
func (s *Server) wantMoves(moves []balance.Move, done func(error)) {
	began := 0
	var next func(error)
	next = func(err error) {
		switch {
		case err != nil && began > 1:
			done(fmt.Errorf("%w, after %d moves had begun", err, began-1))
		case err != nil || began == len(moves):
			done(err)
		default:
			began++
			s.shards.Move(moves[began-1].DB, moves[began-1].To, next)
		}
	}
	next(nil)
}
