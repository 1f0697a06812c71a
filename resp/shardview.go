package resp

import (
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/peerrecord"
)

// shardView combines the statistics that the nodes of one shard have reported for FOXTAIL SHARDS.
type shardView struct {
	Shard
	leader *MemberStatus    // leader is nil if no node has replied as the leader.
	heard  bool             // heard is true if any node of the shard has replied.
	ops    int64            // commands per second, of all its nodes
	dbs    []engine.DBStats // dbs has the statistics of the shard's databases and slot ranges, ordered by number.

	// arriving describes the part of a database that has been moved to this shard so far. It has no keys if nothing
	// has arrived.
	arriving arrivingRecord

	replies   int            // replies counts the nodes that have replied.
	uptime    time.Duration  // uptime is the shortest uptime among the nodes that have replied.
	crossings []crossSlotUse // crossings lists the cross-slot commands that the nodes have seen.
}

// nodeRecord is the first record of a node's answer to FOXTAIL SHARDS. It is followed by a databaseRecord for each
// non-empty database, an arrivingRecord if a database is moving to the node's shard, and the cross-slot commands that
// the node has seen.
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

// arrivingRecord reports the progress of a database that is moving to the sender's shard. It is encoded like a
// databaseRecord; the receiver recognizes it because the database is not assigned to that shard yet.
type arrivingRecord struct {
	db, keys, bytes, expires int
	ageMs                    int64 // ageMs is the time since the move started, in milliseconds.
}

func (a *arrivingRecord) values() []any { return []any{&a.db, &a.keys, &a.bytes, &a.expires, &a.ageMs} }

func answerShards(s *Server, _ [][]byte) []string {
	_, leads := s.replica.Leader()
	texts := []string{encodeRecord(&nodeRecord{
		number: int64(s.replica.Status().Number), shard: int64(s.topology.ownShard()), leads: leads,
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

// askShards collects the statistics of all nodes, and calls end with one summary per shard.
func (c *Conn) askShards(r engine.Reply, end func(r engine.Reply, list []shardView)) {
	c.askOthers([][]byte{[]byte("FOXTAIL"), []byte("SHARDS")}, r, func(r engine.Reply, replies [][]string) {
		end(r, c.srv.topology.viewShards(append(replies, answerShards(c.srv, nil))))
	})
}

// viewShards merges the nodes' answers to FOXTAIL SHARDS into one summary per shard.
func (l *topology) viewShards(replies [][]string) (list []shardView) {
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

// addNode merges one node's answer into the shard's summary. The database statistics come from the leader, or from the
// first answer if the leader has not replied.
func (v *shardView) addNode(l *topology, node nodeRecord, records []string) {
	if uptime := time.Duration(node.uptimeSec) * time.Second; !v.heard || uptime < v.uptime {
		v.uptime = uptime
	}
	counts := node.leads || !v.heard
	v.heard = true
	v.ops += node.ops
	v.replies++
	if counts {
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

// allDatabases returns the statistics of the databases of all shards, ordered by number. The slot ranges of database 0
// are merged into one entry.
func allDatabases(list []shardView) (dbs []engine.DBStats) {
	for _, v := range list {
		dbs = append(dbs, v.dbs...)
	}
	slices.SortFunc(dbs, func(a, b engine.DBStats) int { return a.DB - b.DB })
	return engine.Whole(dbs)
}
