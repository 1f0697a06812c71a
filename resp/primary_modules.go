package resp

import (
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// Redis and Valkey support JSON, vector sets and Bloom filters only through modules, and a replica does not list its
// modules. A replica without the module exits when it finds such a value in an RDB file, and skips the module's
// commands in the replication stream. These values are therefore sent only if the replica is known to support them, or
// if a directive allows it.
//
// Otherwise the node refuses a full synchronization before the first byte, and closes a running stream before the
// first such value. The replica then reconnects and gets an error with the reason.

// moduleSearch is the engine's number of the module for suggestion dictionaries, which is the last module.
const moduleSearch, moduleCount = engine.ModuleCount, engine.ModuleCount + 1

// replicaModules lists, for each module, the REPLCONF capability and the directive that allow its values to be
// replicated, and the texts for the error message when neither applies.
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

// noteCapability records a capability that a replica announces with REPLCONF capa. Foxtail nodes announce their
// modules by name. Redis 8 does not, but "rdb-channel-repl" is new in that version and therefore implies its built-in
// vector sets.
func (f *replicaStream) noteCapability(word []byte) {
	for m := range moduleCount {
		f.modules[m] = f.modules[m] || engine.EqualFold(word, replicaModules[m].capability)
	}
	if engine.EqualFold(word, "rdb-channel-repl") {
		f.modules[engine.ModuleVectorSets] = true
		f.version.hasChannel = true
	}
	f.version.isFoxtail = f.version.isFoxtail || engine.EqualFold(word, "vectorset") // also an older Foxtail
	f.foxtail = f.foxtail || engine.EqualFold(word, "foxtail")
	f.byMark = f.byMark || engine.EqualFold(word, "eof")
}

// lacksModule reports whether the values of module m must not be sent to this replica. A client that requests only the
// RDB file gets all values, because such a client stores the file without loading it.
func (f *replicaStream) lacksModule(m engine.Module) bool {
	return !f.modules[m] && f.only == nil && !f.rdbOnly && !f.conn.srv.cfg.Bool(replicaModules[m].directive)
}

// lackedModules returns the modules whose values must not be sent to this replica.
func (f *replicaStream) lackedModules() (lacked []engine.Module) {
	for m := range moduleCount {
		if f.lacksModule(m) {
			lacked = append(lacked, m)
		}
	}
	return lacked
}

// obstacle returns the reason why the replica cannot process the rest of the replication stream, such as a missing
// module. It returns "" if replication can continue.
func (f *replicaStream) obstacle() string {
	for m := range moduleCount {
		if f.conn.srv.engine().FeedLog().NeedsModuleAfter(m, f.offset) && f.lacksModule(m) {
			return replicaModules[m].value + " is next in the stream, but " + replicaModules[m].directive +
				" is set to no"
		}
	}
	return f.version.obstacle(f.conn.srv.engine(), f.offset)
}

// copyObstacle returns an error text if the snapshot has a key that needs one of the modules that the replica lacks.
// Otherwise it returns "".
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

// refusalPause is the minimum interval between log messages about refused full synchronizations. A refused replica
// retries twice a second.
const refusalPause = time.Minute

func (l *replicaStreams) logRefusal(c *Conn, why string) {
	if l.now.Mono >= l.refusalAt {
		l.refusalAt = l.now.Mono + refusalPause
		l.log.Warn("refusing the full synchronization of a Redis replica: "+why, "client", c.describe())
	}
}
