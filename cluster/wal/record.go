package wal

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
)

// A record, little-endian, at an offset that is a multiple of 8:
//
//	 0  crc      u32  of salt, offset and bytes 4..47
//	 4  prev     u32  crc of the record before it; of the segment header for the first
//	 8  length   u32  bytes of payload
//	12  payload  u32  crc of the payload
//	16  kind     u8
//	17  version  u8   1
//	18  sub      u16  of an entry: its raft type; the highest bit: the payload is sparse
//	20  group    u32
//	24  durable  u64  offset up to which the segment was durable when this was written
//	32  term     u64
//	40  index    u64
//	48  payload, zeros up to the next multiple of 8
const (
	recordHeader  = 48
	recordVersion = 1
	sparseBit     = 1 << 15
)

// sectorBytes is the size of a disk sector, which a disk is assumed to write atomically.
const sectorBytes = 512

// sectorFrom returns where the first sector begins at or after off.
func sectorFrom(off int64) int64 { return (off + sectorBytes - 1) / sectorBytes * sectorBytes }

// isZero reports whether there are only zeros in b.
func isZero(b []byte) bool { return len(bytes.Trim(b, "\x00")) == 0 }

// isSparse reports whether a payload at file offset off is all zeros within any one sector. A sector that the payload
// shares with the record header does not count.
func isSparse(payload []byte, off int64) bool {
	for at := sectorFrom(off) - off; at < int64(len(payload)); at += sectorBytes {
		if isZero(payload[at:min(at+sectorBytes, int64(len(payload)))]) {
			return true
		}
	}
	return false
}

// kind is the type of a log record.
type kind uint8

const (
	kindCheckpoint kind = 1 + iota // state of all groups; the first record of each segment
	kindEntry                      // a Raft entry; sub holds its type, and the payload its data
	kindHardState                  // a Raft hard state; index holds the commit index, and the payload the vote
	// kindSnapshot records a snapshot at (term, index). The payload is the Raft configuration. If sub is 1, the
	// snapshot replaces the group's log.
	kindSnapshot
	kindCompact // drops the entries up to index; term is that entry's term
	kindRemove  // removes the group
	kindMeta    // opaque metadata of the group, in the payload (SetMeta)
	kindNonce   // randomizes the checksum chain, to invalidate remains of a failed write
	kindSeal    // ends a segment; the payload is the next segment's sequence and salt
	kindMoved   // an entry of the log written again, to free an old segment
	kindEnd
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// header is the decoded fixed part of a record.
type header struct {
	crc, prev  uint32
	length     uint32
	payloadCRC uint32
	kind       kind
	version    uint8
	sub        uint16
	sparse     bool
	group      uint32
	durable    uint64
	term       uint64
	index      uint64
}

// align rounds up to the records' alignment.
func align(n int64) int64 { return (n + 7) &^ 7 }

// recordSize returns the size on disk of a record with the given payload size, including header and padding.
func recordSize(payload int64) int64 { return align(recordHeader + payload) }

// encode writes h (without crc, which it computes and returns) into b.
// The comment on recordHeader shows the layout.
func (h *header) encode(b []byte, salt uint64, off int64) uint32 {
	_ = b[recordHeader-1]
	le := binary.LittleEndian
	le.PutUint32(b[4:], h.prev)
	le.PutUint32(b[8:], h.length)
	le.PutUint32(b[12:], h.payloadCRC)
	b[16] = byte(h.kind)
	b[17] = recordVersion
	le.PutUint16(b[18:], h.sub)
	if h.sparse {
		// The flag is the highest bit of the little-endian field sub, and so lies in that field's second byte.
		b[19] |= sparseBit >> 8
	}
	le.PutUint32(b[20:], h.group)
	le.PutUint64(b[24:], h.durable)
	le.PutUint64(b[32:], h.term)
	le.PutUint64(b[40:], h.index)
	crc := headerCRC(b, salt, off)
	le.PutUint32(b, crc)
	return crc
}

// headerCRC returns the checksum of a record header, which also depends on the segment's salt and the record's offset
// (W1). Both are mixed into the CRC's initial value, which protects as well as prepending them, and hashes fewer
// bytes.
func headerCRC(b []byte, salt uint64, off int64) uint32 {
	x := salt ^ uint64(off)*0x9E3779B97F4A7C15
	x ^= x >> 29
	x *= 0xBF58476D1CE4E5B9
	x ^= x >> 32
	return crc32.Update(uint32(x), castagnoli, b[4:recordHeader])
}

// decodeHeader decodes a record header. It returns false unless the bytes are a valid header that was written at this
// offset, in a segment with this salt.
// The comment on recordHeader shows the layout.
func decodeHeader(b []byte, salt uint64, off int64) (h header, ok bool) {
	if len(b) < recordHeader {
		return h, false
	}
	isKnownKind := b[16] != 0 && b[16] < byte(kindEnd)
	if !isKnownKind || b[17] != recordVersion {
		return h, false
	}

	le := binary.LittleEndian
	h.crc = le.Uint32(b)
	if h.crc != headerCRC(b, salt, off) {
		return h, false
	}

	h.prev = le.Uint32(b[4:])
	h.length = le.Uint32(b[8:])
	h.payloadCRC = le.Uint32(b[12:])
	h.kind = kind(b[16])
	h.version = b[17]
	h.sub = le.Uint16(b[18:]) &^ sparseBit
	h.sparse = b[19]&(sparseBit>>8) != 0
	h.group = le.Uint32(b[20:])
	h.durable = le.Uint64(b[24:])
	h.term = le.Uint64(b[32:])
	h.index = le.Uint64(b[40:])
	return h, true
}

// entry reports whether the payload is an entry's data.
func (h *header) entry() bool { return h.kind == kindEntry || h.kind == kindMoved }

// claims reports whether the record says that the segment was durable beyond off (W2).
func (h *header) claims(off int64) bool { return h.durable > uint64(off) }

func payloadCRC(p []byte) uint32 { return crc32.Checksum(p, castagnoli) }

func updateCRC(crc uint32, p []byte) uint32 { return crc32.Update(crc, castagnoli, p) }
