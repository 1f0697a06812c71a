package resp

import (
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/config"
)

// Redis deletes its data before it reads an RDB file, so a node refuses a full synchronization with a value that the
// replica may be unable to load. Such a replica gets no more writes, and often nobody reads it until it is needed. The
// node therefore reports the refusal in its log, in RAFT STATUS and in INFO.

const (
	// refusalPause is how long a refused connection waits for its next attempt. Redis follows a refused PSYNC with
	// SYNC, and then reconnects at once. Each attempt scans a snapshot.
	refusalPause = time.Second
	// refusalLogPeriod is the minimum interval between log messages about refused full synchronizations.
	refusalLogPeriod = time.Minute
	// refusalShownFor is how long RAFT STATUS shows a refusal.
	refusalShownFor = 10 * time.Second
)

// syncRefusal says why a replica gets no full synchronization.
type syncRefusal struct {
	// reason is the text for the replica and the log. It names a key, which the readers of the status may not see.
	reason string
	// remedy is the directive that declares that all replicas can load the value.
	remedy config.Pair
}

// checkCopyModules returns a refusal if the snapshot has a key that needs one of the modules that the replica lacks.
// Otherwise it returns nil.
func checkCopyModules(state *engine.Snapshot, lacked []engine.Module) *syncRefusal {
	for _, m := range lacked {
		if key, db, found := state.KeyOfModule(m); found {
			module := replicaModules[m]
			reason := fmt.Sprintf("key %.64q in database %d is %s, and this replica may not know %s, "+
				"CONFIG SET %s yes at its master", key, db, module.value, module.advice, module.directive.Name())
			return &syncRefusal{reason, config.Pair{Name: module.directive.Name(), Value: "yes"}}
		}
	}
	return nil
}

// checkCopyVersion returns a refusal if the snapshot has a key for which the RDB version proven is too low. Otherwise
// it returns nil.
func checkCopyVersion(state *engine.Snapshot, target value.RDBTarget, proven uint16) *syncRefusal {
	version, key, db := state.RDBVersion(target, func(int) bool { return true })
	if version <= proven {
		return nil
	}

	needed := engine.RedisName(version)
	reason := fmt.Sprintf("key %.64q in database %d needs Redis %s, which this replica does not seem to be. "+
		"If all replicas are that new, CONFIG SET repl-redis-version %[3]s at their master", key, db, needed)
	return &syncRefusal{reason, config.Pair{Name: config.ReplRedisVersion.Name(), Value: needed}}
}

// replicaRefusals records the full synchronizations that this node has refused.
type replicaRefusals struct {
	*env
	count      int64
	lastRemedy config.Pair
	shownUntil time.Duration
	nextLogAt  time.Duration
}

// note records that the replica c was refused, and logs the reason at most once per refusalLogPeriod.
func (r *replicaRefusals) note(c *Conn, refusal *syncRefusal) {
	r.count++
	r.lastRemedy = refusal.remedy
	r.shownUntil = r.now.Mono + refusalShownFor

	if r.now.Mono >= r.nextLogAt {
		r.nextLogAt = r.now.Mono + refusalLogPeriod
		r.log.Warn("refusing the full synchronization of a Redis replica: "+refusal.reason, "client", c.describe())
	}
}

// recentRemedy returns the directive that ends the refusals, such as "repl-redis-version=8.8". The result is empty if
// no refusal is recent.
func (r *replicaRefusals) recentRemedy() string {
	if r.now.Mono >= r.shownUntil {
		return ""
	}
	return r.lastRemedy.Name + "=" + r.lastRemedy.Value
}
