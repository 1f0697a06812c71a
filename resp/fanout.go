package resp

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/join"
)

// Some commands speak for a whole database. Once database 0 is cut and its parts are on several shards, they run at
// each of these, one after the other, and the client gets one reply. Clients of Redis Cluster add the masters up
// themselves: to them, a node speaks for its own shard.

// shardsFor returns the shards at which a command for a whole database runs; nil: it runs where that is.
func (l *layout) shardsFor(db int, cmd *command) []uint32 {
	switch {
	case cmd.row.Has(engine.AllDBs):
		return l.places.shards()
	case cmd.row.Spread.Join == engine.JoinNone || db != 0 || !l.places.Cut:
		return nil
	}
	list := l.places.ofParts()
	if cmd.row.Has(engine.AnyShard) { // the parts have about as many keys
		at := l.places.Of[engine.PartsFrom+l.rand.IntN(engine.Parts)]
		list = slices.Insert(slices.DeleteFunc(list, func(shard uint32) bool { return shard == at }), 0, at)
	}
	return list
}

// addReply adds what a shard has replied.
func (call *forwardedCall) addReply(message []byte) {
	if call.sofar == nil {
		call.sofar = bytes.Clone(message)
	} else {
		call.sofar = join.ByKind[call.cmd.row.Spread.Join](call.args, call.sofar, message)
	}
}
