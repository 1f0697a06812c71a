package memory

import "encoding/binary"

// AppendHashes encodes the hashes of recently read keys, which a node reports to the other nodes for eviction.
func AppendHashes(dst []byte, hashes []uint32) []byte {
	for _, h := range hashes {
		dst = binary.LittleEndian.AppendUint32(dst, h)
	}
	return dst
}

// ReadHashes is the inverse of AppendHashes.
func ReadHashes(b []byte) (hashes []uint32) {
	for ; len(b) >= 4; b = b[4:] {
		hashes = append(hashes, binary.LittleEndian.Uint32(b))
	}
	return hashes
}
