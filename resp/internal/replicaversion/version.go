// Package replicaversion keeps commands and values from a Redis replica that is too old for them.
//
// A replica skips a command that it does not know, and Redis does not announce its version. So a replica gets a newer
// command only if repl-redis-version declares the version, or if the replica has loaded an RDB file of that version.
// Otherwise its link ends before the command. A replica that may be new enough then gets a file of that version, which
// an older Redis refuses with a message. A replica that is known to be too old is refused here, and keeps its data.
//
// All versions are those of the RDB format.
package replicaversion

import (
	"cmp"
	"fmt"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// Replica is what is known of the version of a replica.
type Replica struct {
	HasChannel bool   // it has the capability rdb-channel-repl, which came with Redis 8.0
	IsFoxtail  bool   // it stops with an error at a command that it does not know
	StoresFile bool   // it only stores the file, for an unknown reader
	Loaded     uint16 // the version of the file with which it has begun

	isValkey      bool
	valkeyRelease int // 901 for Valkey 9.1
}

// NoteValkey notes the argument of REPLCONF version, which Valkey sends and Redis does not.
func (r *Replica) NoteValkey(release string) {
	var major, minor int
	_, _ = fmt.Sscanf(release, "%d.%d", &major, &minor) // an unreadable release counts as an old one
	r.isValkey, r.valkeyRelease = true, 100*major+minor
}

// Range returns the range in which the version of the replica lies.
func (r *Replica) Range(e *engine.Engine) (least, most uint16) {
	settings, _ := e.Settings()
	switch declared := engine.DeclaredRedis(settings); {
	case r.StoresFile:
		return engine.Redis70, cmp.Or(declared, engine.Redis812)
	case r.IsFoxtail:
		return engine.Redis812, engine.Redis812
	case r.isValkey && r.valkeyRelease >= 900:
		return engine.Redis74, engine.Redis74
	case r.isValkey:
		return engine.Redis72, engine.Redis72
	case declared != 0:
		return declared, declared
	case r.HasChannel:
		return max(engine.Redis74, r.Loaded), engine.Redis812
	}
	return max(engine.Redis70, r.Loaded), engine.Redis74
}

// Obstacle returns why the replica may not get the feed after an offset; "" if it may.
func (r *Replica) Obstacle(e *engine.Engine, offset int64) string {
	needed := e.FeedLog().Versions.After(offset)
	if needed == engine.Redis70 {
		return ""
	}
	if least, _ := r.Range(e); needed <= least {
		return ""
	}
	return fmt.Sprintf("the next write needs Redis %s, and this replica is not known to be that new, so it needs a "+
		"full synchronization. If all replicas are that new, CONFIG SET repl-redis-version %[1]s",
		engine.RedisName(needed))
}

// Target returns for which reader a copy is written. The replica has asked for the feed after an offset of a stream.
func (r *Replica) Target(e *engine.Engine, id string, offset int64) value.RDBTarget {
	least, most := r.Range(e)
	t := value.RDBTarget{Valkey: r.isValkey, Before88: most < engine.Redis88}
	if r.isValkey && !r.StoresFile {
		t.Before88 = r.valkeyRelease < 901
	}
	if needed := e.FeedLog().Versions.After(offset); e.FeedGoesOn(id, offset) && least < needed && needed <= most {
		t.VersionMin = needed // the file shows whether the replica can follow from now on
	}
	return t
}

// CheckCopy returns the version of a copy, and why a replica whose version is at most most can't have the copy.
func CheckCopy(state *engine.Snapshot, target value.RDBTarget, most uint16) (version uint16, refusal string) {
	version, key, db := state.RDBVersion(target, func(int) bool { return true })
	if version > most {
		refusal = fmt.Sprintf("key %.64q in database %d needs Redis %s, which this replica does not seem to be. "+
			"If all replicas are that new, CONFIG SET repl-redis-version %[3]s at their master",
			key, db, engine.RedisName(version))
	}
	return version, refusal
}

// Loaded has the version of the file that each replica has loaded from this node, by the replica's address. A replica
// that reconnects after an election therefore needs no second full synchronization.
type Loaded map[[2]string]uint16

const loadedMax = 1024

// Note is called for each acknowledgement, which a replica sends only after it has loaded its file.
func (l Loaded) Note(host, port string, r *Replica) {
	if r.Loaded != 0 && port != "" {
		if len(l) >= loadedMax {
			clear(l)
		}
		l[[2]string{host, port}] = r.Loaded
	}
}

// Recall sets what a replica has loaded over an earlier connection.
func (l Loaded) Recall(host, port string, r *Replica) { r.Loaded = l[[2]string{host, port}] }
