package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
)

// frameType identifies the kind of a frame on a connection between nodes. A frame has this layout, with sizes in
// bytes:
//
//	length 4 | crc32c 4 | type 1 | version 1 | payload
//
// The length counts the bytes after the checksum. The checksum covers those bytes and the length. A message that is
// too large for one frame is sent as consecutive fPiece frames, between which urgent frames may be sent.
type frameType byte

const (
	fHello frameType = 1 + iota // the handshake: see link_handshake.go
	fChallenge
	fAuth
	fWelcome
)

const (
	fRaft    frameType = 16 + iota // group 4 | raft message
	fPiece                         // type 1 | bytes still to come 4 | piece
	fForward                       // group 4 | term 8 | incarnation 8 | seq 8 | data
	fRefuse                        // group 4 | term 8 | incarnation 8 | seq 8 | why 1
	fPing                          // the reply is fPong on the same link
	// fPong with an empty payload is the reply to a ping. With a payload of one byte, the frame tells the peer that
	// the peer's data is still arriving, so that a slow link stays open (see Link.onBytesRead).
	fPong
	fSnapBegin         // group 4 | stream 8 | size 8 | raft message
	fSnapChunk         // group 4 | stream 8 | offset 8 | bytes
	fSnapAck           // group 4 | stream 8 | bytes received 8 | state 1 | flags 1
	fBroadcast         // a message that bypasses the log (broadcast.go)
	fStateCheck        // a consistency check (statecheck.go)
	fDisk              // the sender's disk state and clock (writer_slow_disk.go)
	fForwardFragment   // group 4 | term 8 | incarnation 8 | seq 8 | first 8 | offset 8 | total 8 | data
	fForwardTime       // group 4 | term 8 | incarnation 8 | seq 8: sets the time
	fNews              // the sender's status (readiness.go)
	fPipes             // client traffic between shards (pipes.go)
	fHighWaterMark     // a node's highest term and log position (log_high_water.go)
	fUnlisted          // group 4 (0): the receiver is not in the sender's member list (member_unknown.go)
	fThrottle          // write throttling (backpressure.go)
	fRoundTrips        // the sender's ping times (leadership_round_trips.go)
	fForwardUnblocking // like fForward, for a Proposal.Unblocks
	fExchanges         // the sender serves reads or forwards writes (syncChooser); the body is 4 zero bytes
)

const (
	frameVersion    = 1
	frameHeaderSize = 10
	framePrefix     = 8                  // the size of a frame's length and checksum fields
	pieceBytes      = 256 << 10          // the most bytes of a message that one frame carries
	frameBytesMax   = pieceBytes + 64    // the largest valid value of a frame's length field
	helloBytesMax   = 16 << 10           // the largest frame length before the peer is authenticated
	messageBytesMax = 1<<30 + (16 << 20) // the largest message; older versions put 512 MB values into one entry
)

var crcTable = crc32.MakeTable(crc32.Castagnoli)

var errFrame = errors.New("bad frame")

// beginFrame appends a frame's header; endFrame fills it in once the payload
// has been appended behind it.
func beginFrame(b []byte, t frameType) []byte {
	return append(b, 0, 0, 0, 0, 0, 0, 0, 0, byte(t), frameVersion)
}

// endFrame fills in the length and the checksum of the frame that begins at offset at, and extends to the end of b.
func endFrame(b []byte, at int) {
	f := b[at:]
	binary.LittleEndian.PutUint32(f, uint32(len(f)-framePrefix))
	binary.LittleEndian.PutUint32(f[4:], frameChecksum(f))
}

// frameChecksum returns the checksum of the frame f, which covers all bytes except the checksum field (bytes 4 to 7).
func frameChecksum(f []byte) uint32 {
	return crc32.Update(crc32.Checksum(f[:4], crcTable), crcTable, f[8:])
}

// splitFrame takes the first frame off b. n is 0 if more bytes are needed.
func splitFrame(b []byte, lengthMax int) (t frameType, payload []byte, n int, err error) {
	// The frame's layout, in bytes: length 4 | crc32c 4 | type 1 | version 1 | payload. The length counts the bytes
	// after the checksum.
	if len(b) < framePrefix {
		return 0, nil, 0, nil
	}
	length := int(binary.LittleEndian.Uint32(b))
	if length < frameHeaderSize-framePrefix || length > lengthMax {
		return 0, nil, 0, fmt.Errorf("%w: length %d, want at most %d", errFrame, length, lengthMax)
	}
	if n = framePrefix + length; len(b) < n {
		return 0, nil, 0, nil
	}

	f := b[:n]
	if frameChecksum(f) != binary.LittleEndian.Uint32(f[4:]) {
		return 0, nil, 0, fmt.Errorf("%w: wrong checksum", errFrame)
	}
	if f[9] != frameVersion {
		return 0, nil, 0, fmt.Errorf("%w: version %d requires a newer version of Foxtail", errFrame, f[9])
	}
	return frameType(f[8]), f[frameHeaderSize:n], n, nil
}
