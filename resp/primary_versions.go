package resp

import (
	"cmp"
	"fmt"
	"net"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// A replica skips a command that it does not know, and Redis does not announce its version. So a replica gets a newer
// command only if repl-redis-version declares the version, or if the replica has loaded an RDB file of that version.
// Otherwise its link ends before the command. A replica that may be new enough then gets a file of that version, which
// an older Redis refuses with a message. A replica that is known to be too old is refused here, and keeps its data.

// replicaVersion is what is known of the version of a replica, in versions of the RDB format.
type replicaVersion struct {
	valkeyRelease int    // 901 for Valkey 9.1
	hasChannel    bool   // it has the capability rdb-channel-repl, which came with Redis 8.0
	isFoxtail     bool   // it stops with an error at a command that it does not know
	loaded        uint16 // the version of the file with which it has begun
}

// noteValkey notes the argument of REPLCONF version.
func (v *replicaVersion) noteValkey(release string) {
	var major, minor int
	_, _ = fmt.Sscanf(release, "%d.%d", &major, &minor) // an unreadable release counts as an old one
	v.valkeyRelease = 100*major + minor
}

// versions returns the range in which the version of the replica lies.
func (f *replicaStream) versions(e *engine.Engine) (least, most uint16) {
	settings, _ := e.Settings()
	switch v, declared := &f.version, engine.DeclaredRedis(settings); {
	case f.rdbOnly:
		return engine.Redis70, cmp.Or(declared, engine.Redis812)
	case v.isFoxtail || f.only != nil:
		return engine.Redis812, engine.Redis812
	case f.valkey && v.valkeyRelease >= 900:
		return engine.Redis74, engine.Redis74
	case f.valkey:
		return engine.Redis72, engine.Redis72
	case declared != 0:
		return declared, declared
	case v.hasChannel:
		return max(engine.Redis74, v.loaded), engine.Redis812
	default:
		return max(engine.Redis70, v.loaded), engine.Redis74
	}
}

// versionObstacle returns why the replica may not get the rest of the feed; "" if it may.
func (f *replicaStream) versionObstacle(e *engine.Engine) string {
	needed := e.FeedLog().Versions.After(f.offset)
	if needed == engine.Redis70 {
		return ""
	}
	if least, _ := f.versions(e); needed <= least {
		return ""
	}
	return fmt.Sprintf("the next write needs Redis %s, and this replica is not known to be that new, so it needs a "+
		"full synchronization. If all replicas are that new, CONFIG SET repl-redis-version %[1]s",
		engine.RedisName(needed))
}

// target returns for which reader a copy is written. REQUIRES: id and offset are still those that the replica has sent.
func (f *replicaStream) target(e *engine.Engine) value.RDBTarget {
	_, most := f.versions(e)
	t := value.RDBTarget{Valkey: f.valkey, Before88: most < engine.Redis88}
	if f.valkey && !f.rdbOnly {
		t.Before88 = f.version.valkeyRelease < 901
	}
	if f.canResume(e) && f.versionObstacle(e) != "" { // the file shows whether the replica can follow from now on
		if needed := e.FeedLog().Versions.After(f.offset); needed <= most {
			t.VersionMin = needed
		}
	}
	return t
}

// checkVersion returns the version of a replica's copy, and why the replica can't have the copy; "" if it can.
func checkVersion(state *engine.Snapshot, target value.RDBTarget, most uint16) (version uint16, refusal string) {
	version, key, db := state.RDBVersion(target, func(int) bool { return true })
	if version > most {
		refusal = fmt.Sprintf("key %.64q in database %d needs Redis %s, which this replica does not seem to be. "+
			"If all replicas are that new, CONFIG SET repl-redis-version %[3]s at their master",
			key, db, engine.RedisName(version))
	}
	return version, refusal
}

// loadedVersions has the version of the file that each replica has loaded from this node, by the replica's address. A
// replica that reconnects after an election therefore needs no second full synchronization.
type loadedVersions map[string]uint16

const loadedVersionsMax = 1024

func replicaAddress(c *Conn) string { return net.JoinHostPort(c.host(), c.replicaStream.port) }

// note is called for each acknowledgement, which a replica sends only after it has loaded its file.
func (l loadedVersions) note(c *Conn) {
	if f := c.replicaStream; f.version.loaded != 0 && f.port != "" {
		if len(l) >= loadedVersionsMax {
			clear(l)
		}
		l[replicaAddress(c)] = f.version.loaded
	}
}
