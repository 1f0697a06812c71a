package value

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/bytekernel"
)

// The payload of DUMP and RESTORE is Redis' own: a value as an RDB file holds
// it (a byte for its type, then its data), two bytes for the RDB version, and a
// CRC-64 of all before, little endian.
//
// Payloads are written in version 10, that of Redis 7.0, because a server refuses
// versions above its own. Version 11 (Redis 7.2) adds sets as listpacks and a new form
// of streams, and can be read, too. Version 12 (Redis 7.4) adds fields that expire: only
// hashes with such fields are written in it. Version 13 (Redis 8.6) adds the IDs that producers give
// to the entries of a stream, and version 14 (Redis 8.8) pending entries that were released. Version 17
// (Redis 8.12) adds members of sets that expire.
//
// Valkey 9 starts at version 80. From 22 upwards, its type numbers have other meanings than in Redis.
const (
	RDBVersionMin    = 10 // lowest version that this package writes
	RDBVersion72     = 11
	rdbVersion74     = 12
	rdbVersion86     = 13
	rdbVersion88     = 14
	rdbVersion812    = 17
	rdbVersionValkey = 80
	RDBVersionMax    = math.MaxUint16 // any version is readable, because new versions only add types
	rdbFooter        = 10
)

// These are the RDB type bytes. The type byte starts each value, and identifies its data type and encoding.
const (
	rdbString       = 0
	rdbList         = 1
	rdbSet          = 2
	rdbZset         = 3 // scores as text
	rdbHash         = 4
	rdbZset2        = 5 // scores as eight bytes
	rdbHashZipmap   = 9
	rdbListZiplist  = 10
	rdbSetIntset    = 11
	rdbZsetZiplist  = 12
	rdbHashZiplist  = 13
	rdbListQuick    = 14 // quicklist of ziplists
	rdbHashListpack = 16
	rdbZsetListpack = 17
	rdbListQuick2   = 18 // quicklist of listpacks
	rdbSetListpack  = 20

	rdbHashValkey        = 22 // Valkey's hash with field deadlines
	rdbHashTimed         = 24 // Redis' hash with field deadlines
	rdbHashListpackTimed = 25
	rdbHashNamesListpack = 29 // first all names of fields, then the values as a listpack
	rdbHashNames         = 31

	rdbSetListpackTimed = 34 // listpack set with member deadlines
	rdbSetTimed         = 35

	rdbArray = 28 // the array type of Redis 8.8, which can only be skipped

	rdbStream  = 15
	rdbStream2 = 19 // adds the first ID, the greatest deleted ID and the count of added entries
	rdbStream3 = 21 // adds each consumer's active time
	rdbStream4 = 26 // adds the producers' idempotency IDs
	rdbStream5 = 27 // adds pending entries that were released and have no consumer
)

// The first byte of an RDB length selects one of these encodings.
const (
	rdbLen6    = 0 << 6
	rdbLen14   = 1 << 6
	rdbLen32   = 0x80
	rdbLen64   = 0x81
	rdbSpecial = 3 << 6 // not a length: an integer or a compressed string follows

	rdbInt8  = 0
	rdbInt16 = 1
	rdbInt32 = 2
	rdbLZF   = 3
)

// rdbChecksum is the CRC-64 of Redis.
func rdbChecksum(b []byte) uint64 { return RDBWork(nil).checksum(b) }

func continueChecksum(sum uint64, b []byte) uint64 { return bytekernel.CRC64(sum, b) }

func (w RDBWork) checksum(b []byte) (sum uint64) {
	for piece := range slices.Chunk(b, rdbPieceBytes) {
		sum = continueChecksum(sum, piece)
		w.did(len(piece) / checksumBytesPerStep)
	}
	return sum
}

// rdbVersionOf returns the RDB version to declare for a payload with the given type byte. It covers only the types
// that this package writes.
func rdbVersionOf(kind byte) uint16 {
	switch kind {
	case rdbHashTimed:
		return rdbVersion74
	case rdbStream3:
		return RDBVersion72
	case rdbStream4:
		return rdbVersion86
	case rdbStream5:
		return rdbVersion88
	case rdbSetTimed:
		return rdbVersion812
	}
	return RDBVersionMin
}

// appendRDBFooter appends version and checksum to the payload that begins at dst[from].
func appendRDBFooter(dst []byte, from int, work RDBWork) []byte {
	version := uint16(RDBVersionMin)
	if len(dst) > from {
		version = rdbVersionOf(dst[from])
	}
	dst = binary.LittleEndian.AppendUint16(dst, version)
	return binary.LittleEndian.AppendUint64(dst, work.checksum(dst[from:]))
}

// OpenRDB verifies the footer of a DUMP payload, and returns the encoded value and its RDB version. ok is false if the
// version is above versionMax or the checksum is wrong. If trusted is set, a checksum of 0 is accepted without
// verification.
func OpenRDB(p []byte, versionMax uint16, trusted bool) (value []byte, version uint16, ok bool) {
	return RDBMeter{}.Open(p, versionMax, trusted)
}

// Open verifies a DUMP payload's version and checksum and strips its footer, as OpenRDB does. It reports the work of
// computing the checksum to m.Work.
func (m RDBMeter) Open(p []byte, versionMax uint16, trusted bool) (value []byte, version uint16, ok bool) {
	n := len(p) - rdbFooter
	if n < 0 {
		return nil, 0, false
	}

	version = binary.LittleEndian.Uint16(p[n:])
	sum := binary.LittleEndian.Uint64(p[n+2:])
	skipsChecksum := trusted && sum == 0
	return p[:n], version, version <= versionMax && (skipsChecksum || m.Work.checksum(p[:n+2]) == sum)
}

// rdbMissing maps the Redis RDB types that Foxtail cannot restore to their names for error messages.
var rdbMissing = map[byte]string{
	6: "modules", rdbArray: "arrays", 33: "compressed bitmaps", 36: "rate limiters",
}

var rdbMissingValkey = map[byte]string{6: "modules", 23: "path hashes", 24: "sets whose members expire"}

// MissingRDB returns the name of the value's type, such as "arrays", if the type is known to be unsupported, and ""
// otherwise. p is a value that OpenRDB returned.
func MissingRDB(p []byte, version uint16) string {
	if len(p) == 0 {
		return ""
	}
	if p[0] == rdbModule {
		return missingModule(p[1:])
	}
	return missingRDB(p[0], version)
}

// IsTimedSetRDB reports whether a value from OpenRDB is a Redis set with member deadlines.
func IsTimedSetRDB(p []byte, version uint16) bool {
	if len(p) == 0 || version >= rdbVersionValkey {
		return false
	}
	return p[0] == rdbSetListpackTimed || p[0] == rdbSetTimed
}

func missingRDB(kind byte, version uint16) string {
	if version >= rdbVersionValkey {
		return rdbMissingValkey[kind]
	}
	return rdbMissing[kind]
}
