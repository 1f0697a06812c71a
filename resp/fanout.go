package resp

import (
	"bytes"
	"slices"

	"github.com/laurocaetano/foxtail/engine"
)

// Some commands, such as DBSIZE, cover a whole database. When database 0 is partitioned over several shards, such a
// command runs on each shard in turn, and the replies are merged. Redis Cluster clients query each master themselves,
// so a node gives them only its own shard's result.

// shardsFor returns the shards on which a whole-database command, such as DBSIZE, must run. It returns nil if the
// command is routed to a single shard in the ordinary way.
func (l *topology) shardsFor(db int, cmd *command) []uint32 {
	switch {
	case cmd.row.Has(engine.AllDBs):
		return l.places.shards()
	case cmd.row.Spread.Join == engine.JoinNone || db != 0 || !l.places.Cut:
		return nil
	}
	list := l.places.ofParts()
	if cmd.row.Has(engine.AnyShard) { // Start at a random slot block, as the blocks have similar key counts.
		at := l.places.Of[engine.PartsFrom+l.rand.IntN(engine.Parts)]
		list = slices.Insert(slices.DeleteFunc(list, func(shard uint32) bool { return shard == at }), 0, at)
	}
	return list
}

// addReply merges one shard's reply into the combined reply of a command that runs on several shards.
func (call *forwardedCall) addReply(message []byte) {
	if call.sofar == nil {
		call.sofar = bytes.Clone(message)
	} else {
		call.sofar = joinFuncs[call.cmd.row.Spread.Join](call.args, call.sofar, message)
	}
}
