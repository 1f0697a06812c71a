package resp

import (
	"slices"
	"strconv"

	"github.com/laurocaetano/foxtail/engine"
)

// askSizes is like askShards, but also estimates the search indexes of shards whose nodes are too old to report them.
func (c *Conn) askSizes(r engine.Reply, end func(r engine.Reply, list []shardView)) {
	c.askShards(r, func(r engine.Reply, list []shardView) {
		if c.srv.lim.maxMemory == 0 || !slices.ContainsFunc(list, shardView.omitsIndexes) {
			end(r, list)
			return
		}

		c.askOthers([][]byte{[]byte("RAFT"), []byte("STATUS")}, r, func(r engine.Reply, replies [][]string) {
			for i := range list {
				if v := &list[i]; v.omitsIndexes() {
					v.estimateIndexes(v.memoryUsed(replies))
				}
			}
			end(r, list)
		})
	})
}

// noteIndexes records one node's size of the search indexes of a database. A negative size is unknown. The largest size
// counts, because each node builds its indexes at its own pace.
func (v *shardView) noteIndexes(db, bytes int) {
	if bytes < 0 {
		return
	}
	if v.indexBytes == nil {
		v.indexBytes = map[int]int{}
	}
	v.indexBytes[db] = max(v.indexBytes[db], bytes)
}

func (v shardView) omitsIndexes() bool { return len(v.dbs) > 0 && len(v.indexBytes) == 0 }

// memoryUsed returns the most memory that a node of the shard counts toward maxmemory, from answers to RAFT STATUS.
func (v *shardView) memoryUsed(replies [][]string) (most int) {
	for _, texts := range replies {
		fields := map[string]string{}
		for i := 0; i+1 < len(texts); i += 2 {
			fields[texts[i]] = texts[i+1]
		}

		isSender := func(m MemberStatus) bool { return m.ID == fields["raft_node_id"] }
		if used, err := strconv.Atoi(fields["memory_counted"]); err == nil && slices.ContainsFunc(v.Members, isSender) {
			most = max(most, used)
		}
	}
	return most
}

// estimateIndexes takes the used memory that keys do not explain for search indexes, and divides that memory among the
// databases by their sizes.
func (v *shardView) estimateIndexes(used int) {
	keyBytes := 0
	for _, db := range v.dbs {
		keyBytes += db.Bytes
	}

	perKeyByte := float64(used-keyBytes-v.arriving.bytes) / float64(max(keyBytes, 1))
	for _, db := range v.dbs {
		v.noteIndexes(db.DB, int(perKeyByte*float64(db.Bytes)))
	}
}
