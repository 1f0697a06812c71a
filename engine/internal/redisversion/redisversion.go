// Package redisversion says which version of Redis a replica needs for the commands of the replication feed. A replica
// that is too old skips an unknown command, and the whole transaction around it, without telling its primary.
//
// A version is given as that of the RDB format, because loading a file is the only evidence that a replica gives.
package redisversion

import (
	"bytes"
	"encoding/binary"
	"slices"
	"strings"
)

// These are the versions of the RDB format, each named after the first Redis release that reads it.
const (
	Redis70  = 10
	Redis72  = 11
	Redis74  = 12
	Redis86  = 13
	Redis88  = 14
	Redis812 = 17
)

var byName = map[string]uint16{
	"7.0": Redis70, "7.2": Redis72, "7.4": Redis74, "8.0": Redis74, "8.2": Redis74, "8.4": Redis74,
	"8.6": Redis86, "8.8": Redis88, "8.12": Redis812,
}

// Declared returns the RDB version of the Redis release that the setting repl-redis-version names, or 0 if the setting
// names no known release.
func Declared(settings map[string]string) uint16 { return byName[settings["repl-redis-version"]] }

// IsBefore88 reports whether repl-redis-version names a version before Redis 8.8.
func IsBefore88(settings map[string]string) bool {
	version := Declared(settings)
	return version != 0 && version < Redis88
}

// Name returns the first Redis release, such as "7.4", that reads the given RDB version.
func Name(version uint16) string {
	for _, name := range []string{"7.0", "7.2", "7.4", "8.6", "8.8"} {
		if version <= byName[name] {
			return name
		}
	}
	return "8.12"
}

// Needs accumulates the minimum Redis version that a replica needs to execute one replicated command or transaction.
type Needs struct {
	version uint16
	blesses bool
}

// Note raises n to the Redis version that the given command requires. Features of Redis 8.2 count as 8.6, because 8.2
// has the same RDB version as 7.4.
func (n *Needs) Note(name string, args [][]byte) {
	is := func(want string) bool { return len(name) == len(want) && strings.EqualFold(name, want) }
	has := func(i int, words ...string) bool {
		return i < len(args) &&
			slices.ContainsFunc(words, func(w string) bool { return bytes.EqualFold(args[i], []byte(w)) })
	}

	const footer = 10 // A DUMP payload ends with its RDB version and its checksum.
	version := uint16(0)
	switch {
	case len(name) <= len("SET"):
		// All names below are longer, so SET and DEL skip the comparisons.
	case is("HPEXPIREAT"), is("HPERSIST"):
		version = Redis74
	case is("XCFGSET"), is("XIDMPRECORD"), is("XADD") && has(1, "IDMP"), is("XTRIM") && has(1, "ACKED"),
		is("BITOP") && has(0, "DIFF", "DIFF1", "ANDOR", "ONE"):
		version = Redis86
	case is("XNACK"):
		version = Redis88
	case is("ZUNIONSTORE"), is("ZINTERSTORE"):
		for i := range args {
			if has(i, "AGGREGATE") && has(i+1, "COUNT") {
				version = Redis88
			}
		}
	case is("SPEXPIREAT"), is("SPERSIST"):
		version = Redis812
	case is("RESTORE") && len(args) > 2 && len(args[2]) >= footer:
		version = min(binary.LittleEndian.Uint16(args[2][len(args[2])-footer:]), Redis812)
	case is("BLESS"):
		n.blesses = true
	}

	n.version = max(n.version, version)
}

// Marks holds, for each RDB version, the replication offset at the end of the last command or transaction that
// requires that version.
type Marks [Redis812 + 1]int64

// End records that the command or transaction ending at the replication offset requires the version in n, and resets
// n. BLESS raises the version only inside a transaction: an older replica may safely skip BLESS, but not the
// transaction around it.
func (m *Marks) End(n *Needs, offset int64, isTransaction bool) {
	if n.blesses && isTransaction {
		n.version = Redis812
	}
	m[n.version], *n = offset, Needs{}
}

// After returns the minimum RDB version that a replica needs to execute the replication stream after offset.
func (m *Marks) After(offset int64) uint16 {
	version := uint16(Redis812)
	for version > Redis70 && m[version] <= offset {
		version--
	}
	return version
}
