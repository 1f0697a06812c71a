package resp

import (
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// Redis and Valkey know JSON, vector sets and Bloom filters only with a module, and a replica does not say which it
// has. One without the module ends its process at such a value in a copy, and passes over the commands in the feed. So
// these values go only to replicas that are known to take them, or by a directive. Otherwise a copy is refused before
// its first byte, and the connection is closed before the first such value of the feed: the replica asks again, and is
// told why.

// moduleSearch is the engine's number of the module for suggestion dictionaries, which is the last module.
const moduleSearch, moduleCount = engine.ModuleCount, engine.ModuleCount + 1

// replicaModules says for each module how a replica comes to get its values.
var replicaModules = [moduleCount]struct {
	capability, directive string
	value, advice         string
}{
	engine.ModuleJSON: {"json", "repl-json",
		"a JSON document", "JSON. If it has the module, as Redis 8 mostly does"},
	engine.ModuleVectorSets: {"vectorset", "repl-vector-sets",
		"a vector set", "vector sets. If it has them, as Redis 8 does"},
	engine.ModuleBloom: {"bloom", "repl-bloom",
		"a Bloom filter", "Bloom filters. If it has the module bf, as Redis 8 mostly does"},
	moduleSearch: {"search", "repl-search",
		"a suggestion dictionary", "suggestions. If it has the module search, as Redis 8 mostly does"},
}

// noteCapability notes what a replica says by REPLCONF capa. Nodes of Foxtail name their modules. Redis 8 does not,
// but has vector sets built in, and is the first with a channel for the file.
func (f *replicaStream) noteCapability(word []byte) {
	for m := range moduleCount {
		f.modules[m] = f.modules[m] || engine.EqualFold(word, replicaModules[m].capability)
	}
	if engine.EqualFold(word, "rdb-channel-repl") {
		f.modules[engine.ModuleVectorSets], f.version.HasChannel = true, true
	}
	f.version.IsFoxtail = f.version.IsFoxtail || engine.EqualFold(word, "vectorset") // also an older Foxtail
	f.foxtail = f.foxtail || engine.EqualFold(word, "foxtail")
	f.byMark = f.byMark || engine.EqualFold(word, "eof")
}

// lacksModule reports whether the connection may not get the values of a module. Who wants nothing but the file only
// stores it.
func (c *Conn) lacksModule(m engine.Module) bool {
	f := c.replicaStream
	return !f.modules[m] && f.only == nil && !f.rdbOnly && !c.srv.cfg.Bool(replicaModules[m].directive)
}

// lackedModules returns all for which lacksModule is true.
func (c *Conn) lackedModules() (lacked []engine.Module) {
	for m := range moduleCount {
		if c.lacksModule(m) {
			lacked = append(lacked, m)
		}
	}
	return lacked
}

// feedObstacle returns why the connection may not get what the feed goes on with; "": it may.
func (c *Conn) feedObstacle() string {
	for m := range moduleCount {
		if c.srv.engine().FeedLog().NeedsModuleAfter(m, c.replicaStream.offset) && c.lacksModule(m) {
			return replicaModules[m].value + " is next in the stream, but " + replicaModules[m].directive +
				" is set to no"
		}
	}
	return c.replicaStream.version.Obstacle(c.srv.engine(), c.replicaStream.offset)
}

// copyObstacle returns why a replica that lacks some modules can't have a copy; "": it can.
func copyObstacle(state *engine.Snapshot, lacked []engine.Module) string {
	for _, m := range lacked {
		if key, db, found := state.KeyOfModule(m); found {
			return fmt.Sprintf("key %.64q in database %d is %s, and this replica may not know %s, "+
				"CONFIG SET %s yes at its master",
				key, db, replicaModules[m].value, replicaModules[m].advice, replicaModules[m].directive)
		}
	}
	return ""
}

// refusalPause is how long a node logs no further refusal: a replica asks twice a second.
const refusalPause = time.Minute

func (l *replicaStreams) logRefusal(c *Conn, why string) {
	if l.now.Mono >= l.refusalAt {
		l.refusalAt = l.now.Mono + refusalPause
		l.log.Warn("refusing the full synchronization of a Redis replica: "+why, "client", c.describe())
	}
}
