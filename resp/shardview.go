package resp

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/peerrecord"
)

// shardView is what is known of a shard.
type shardView struct {
	Shard
	leader *MemberStatus    // nil: none is known
	heard  bool             // one of its nodes has replied
	ops    int64            // commands per second, of all its nodes
	dbs    []engine.DBStats // and parts of database 0, by their numbers

	arriving arrivingRecord // what there is of a database that moves here; without keys: nothing

	replies   int            // of its nodes
	uptime    time.Duration  // the shortest of theirs
	crossings []crossSlotUse // that they have noted
}

// nodeRecord begins what a node answers to FOXTAIL SHARDS. A databaseRecord follows for each database with keys, an
// arrivingRecord if one moves there, and then the node's crossings.
type nodeRecord struct {
	number, shard int64
	leads         bool
	ops           int64 // commands per second
	uptimeSec     int64
}

func (n *nodeRecord) values() []any {
	return []any{&n.number, &n.shard, &n.leads, &n.ops, &n.uptimeSec}
}

type databaseRecord engine.DBStats

func (d *databaseRecord) values() []any {
	return []any{&d.DB, &d.Keys, &d.Bytes, &d.Expires, &d.AvgTTLMs, peerrecord.AddedInt{Value: &d.SubExpiry}}
}

// arrivingRecord looks like a databaseRecord. A reader tells them apart by whether the node's shard has the database.
type arrivingRecord struct {
	db, keys, bytes, expires int
	ageMs                    int64 // of the move
}

func (a *arrivingRecord) values() []any { return []any{&a.db, &a.keys, &a.bytes, &a.expires, &a.ageMs} }

func answerShards(s *Server, _ [][]byte) []string {
	_, leads := s.replica.Leader()
	texts := []string{encodeRecord(&nodeRecord{
		number: int64(s.replica.Status().Number), shard: int64(s.layout.ownShard()), leads: leads,
		ops: int64(s.stats.CommandsPerSec()), uptimeSec: int64((s.now.Mono - s.started.Mono).Seconds()),
	})}
	for _, db := range s.engine().Stats().DBs {
		texts = append(texts, encodeRecord((*databaseRecord)(&db)))
	}
	if db, ms, ok := s.engine().Arriving(); ok {
		texts = append(texts, encodeRecord(&arrivingRecord{db.DB, db.Keys, db.Bytes, db.Expires, ms}))
	}
	for _, x := range s.crossings() {
		texts = append(texts, encodeRecord(&x))
	}
	return texts
}

// askShards is askOthers for what the nodes know of their shards.
func (c *Conn) askShards(r engine.Reply, end func(r engine.Reply, list []shardView)) {
	c.askOthers([][]byte{[]byte("FOXTAIL"), []byte("SHARDS")}, r, func(r engine.Reply, replies [][]string) {
		end(r, c.srv.layout.viewShards(append(replies, answerShards(c.srv, nil))))
	})
}

// viewShards puts together what the nodes have answered.
func (l *layout) viewShards(replies [][]string) (list []shardView) {
	for _, shard := range l.allShards() {
		list = append(list, shardView{Shard: shard})
	}
	for _, reply := range replies {
		var node nodeRecord
		if len(reply) == 0 || !decodeRecord(reply[0], &node) {
			continue
		}
		if i := slices.IndexFunc(list, func(v shardView) bool { return int64(v.Number) == node.shard }); i >= 0 {
			list[i].addNode(l, node, reply[1:])
		}
	}
	return list
}

// addNode adds what a node of the shard has answered. The databases are as the leader has them, or else the first node.
func (v *shardView) addNode(l *layout, node nodeRecord, records []string) {
	if uptime := time.Duration(node.uptimeSec) * time.Second; !v.heard || uptime < v.uptime {
		v.uptime = uptime
	}
	counts := node.leads || !v.heard
	if v.heard, v.ops, v.replies = true, v.ops+node.ops, v.replies+1; counts {
		v.dbs = nil
	}
	for i := range v.Members {
		if node.leads && int64(v.Members[i].Number) == node.number {
			v.leader = &v.Members[i]
		}
	}
	for _, text := range records {
		var db databaseRecord
		switch {
		case !decodeRecord(text, &db):
			if x := (crossSlotUse{}); decodeRecord(text, &x) {
				v.crossings = append(v.crossings, x)
			}
		case !counts || db.DB < 0 || db.DB >= engine.Numbers:
		case l.shardOf(db.DB) == v.Number:
			v.dbs = append(v.dbs, engine.DBStats(db))
		default:
			decodeRecord(text, &v.arriving) // it has the same form
		}
	}
}

// allDatabases returns those of all shards, by number.
func allDatabases(list []shardView) (dbs []engine.DBStats) {
	for _, v := range list {
		dbs = append(dbs, v.dbs...)
	}
	slices.SortFunc(dbs, func(a, b engine.DBStats) int { return a.DB - b.DB })
	return engine.Whole(dbs)
}
