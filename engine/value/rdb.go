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
// Valkey 9 begins with version 80. From type 22 on, the numbers of its types are others than those
// of Redis.
const (
	RDBVersionMin    = 10 // of what is written here
	RDBVersion72     = 11
	rdbVersion74     = 12
	rdbVersion86     = 13
	rdbVersion88     = 14
	rdbVersion812    = 17
	rdbVersionValkey = 80
	RDBVersionMax    = math.MaxUint16 // new versions bring new types, and change no old ones
	rdbFooter        = 10
)

// The first byte of a value: its type and form.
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
	rdbListQuick    = 14 // of ziplists
	rdbHashListpack = 16
	rdbZsetListpack = 17
	rdbListQuick2   = 18 // of listpacks
	rdbSetListpack  = 20

	rdbHashValkey        = 22 // with the deadlines of fields, of Valkey
	rdbHashTimed         = 24 // the same of Redis
	rdbHashListpackTimed = 25
	rdbHashNamesListpack = 29 // first all names of fields, then the values as a listpack
	rdbHashNames         = 31

	rdbSetListpackTimed = 34 // with the deadlines of members
	rdbSetTimed         = 35

	rdbArray = 28 // of Redis 8.8; it can only be skipped

	rdbStream  = 15
	rdbStream2 = 19 // with the IDs that a stream remembers
	rdbStream3 = 21 // with the time a consumer was active
	rdbStream4 = 26 // with SentIDs
	rdbStream5 = 27 // with pending entries that were released
)

// The forms of a length, in its first byte.
const (
	rdbLen6    = 0 << 6
	rdbLen14   = 1 << 6
	rdbLen32   = 0x80
	rdbLen64   = 0x81
	rdbSpecial = 3 << 6 // no length: a string in one of the forms below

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

// rdbVersionOf returns the version in which a form that is written here came.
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

// OpenRDB returns the value in a payload and its version; ok false: the version is above
// versionMax, or the checksum is wrong. A trusted payload may have none, but 0.
func OpenRDB(p []byte, versionMax uint16, trusted bool) (value []byte, version uint16, ok bool) {
	return RDBMeter{}.Open(p, versionMax, trusted)
}

// Open is OpenRDB that reports its work.
func (m RDBMeter) Open(p []byte, versionMax uint16, trusted bool) (value []byte, version uint16, ok bool) {
	n := len(p) - rdbFooter
	if n < 0 {
		return nil, 0, false
	}
	version = binary.LittleEndian.Uint16(p[n:])
	sum := binary.LittleEndian.Uint64(p[n+2:])
	return p[:n], version, version <= versionMax && (trusted && sum == 0 || m.Work.checksum(p[:n+2]) == sum)
}

// rdbMissing has what the types hold that can't be restored here.
var rdbMissing = map[byte]string{
	6: "modules", rdbArray: "arrays", 33: "compressed bitmaps", 36: "rate limiters",
}

var rdbMissingValkey = map[byte]string{6: "modules", 23: "path hashes", 24: "sets whose members expire"}

// MissingRDB returns what a value from OpenRDB is that can't be restored here; "" if it is not of
// such a type.
func MissingRDB(p []byte, version uint16) string {
	if len(p) == 0 {
		return ""
	}
	if p[0] == rdbModule {
		return missingModule(p[1:])
	}
	return missingRDB(p[0], version)
}

// IsTimedSetRDB reports whether a value from OpenRDB is a set whose members expire, in a form of Redis.
func IsTimedSetRDB(p []byte, version uint16) bool {
	return len(p) > 0 && version < rdbVersionValkey && (p[0] == rdbSetListpackTimed || p[0] == rdbSetTimed)
}

func missingRDB(kind byte, version uint16) string {
	if version >= rdbVersionValkey {
		return rdbMissingValkey[kind]
	}
	return rdbMissing[kind]
}
