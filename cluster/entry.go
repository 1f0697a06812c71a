package cluster

import (
	"encoding/binary"
	"errors"
	"fmt"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/engine/binread"
)

// Each proposed entry begins with a header: who proposed it, and the time and
// the randomness that the leader chose for it.
//
//	version 1 | incarnation 8 | seq 8 | unixMs 8 | seed 8 | data
//	version 2 | incarnation 8 | seq 8 | unixMs 8 | seed 8 | first 8 | offset 8 | total 8 | data
//
//	version 3 | incarnation 8 | seq 8 | unixMs 8 | seed 8
//
// Version 1 holds a whole batch. The batch may have any size, because releases without version 2 wrote large batches
// in this form too. Version 2 holds a fragment of a large batch (fragments.go). Version 3 sets the time (clock.go).
//
// Each process chooses a random incarnation at startup, so the pair (incarnation, seq) identifies a proposal uniquely.
// The upper half of incarnation is a prefix of the node's ID (see Proposed). The pair (0, 0) marks an entry that no
// client waits for. An entry without any bytes is the empty entry that raft appends for a new leader.
const (
	entryVersion         = 1
	fragmentEntryVersion = 2
	timeEntryVersion     = 3
)

// entryHeaderMin and entryHeaderMax are the sizes in bytes of the shortest and the longest entry header.
const (
	entryHeaderMin = 1 + 4*8
	entryHeaderMax = 1 + 7*8
)

type entryHeader struct {
	incarnation, seq uint64
	unixMs           int64
	seed             uint64
	fragment         fragment
}

// appendEntry appends an entry to b.
func appendEntry(b []byte, h entryHeader, data []byte) []byte {
	versionOffset := len(b)
	b = append(b, entryVersion)
	b = binary.LittleEndian.AppendUint64(b, h.incarnation)
	b = binary.LittleEndian.AppendUint64(b, h.seq)
	b = binary.LittleEndian.AppendUint64(b, uint64(h.unixMs))
	b = binary.LittleEndian.AppendUint64(b, h.seed)

	// The version byte also encodes the kind of entry: a whole batch, a fragment of a batch, or a change of the time.
	switch {
	case h.fragment == fragment{}:
	case h.fragment.totalBytes != 0:
		b[versionOffset] = fragmentEntryVersion
		b = h.fragment.append(b)
	case h.fragment.setsTime:
		b[versionOffset] = timeEntryVersion
	}
	return append(b, data...)
}

// decodeEntry splits a log entry into its header and its data. An error must stop the node, because skipping an
// unreadable entry would make the replicas diverge.
func decodeEntry(b []byte) (h entryHeader, data []byte, err error) {
	if len(b) >= entryHeaderMin && b[0] == entryVersion { // the common case
		// The header's layout, in bytes: version 1 | incarnation 8 | seq 8 | unixMs 8 | seed 8.
		le := binary.LittleEndian
		h.incarnation, h.seq = le.Uint64(b[1:]), le.Uint64(b[9:])
		h.unixMs, h.seed = int64(le.Uint64(b[17:])), le.Uint64(b[25:])
		return h, b[entryHeaderMin:], nil
	}

	f := binread.Reader{Rest: b}
	version := f.Byte()
	h.incarnation = f.Uint64()
	h.seq = f.Uint64()
	h.unixMs = int64(f.Uint64())
	h.seed = f.Uint64()
	if version == fragmentEntryVersion {
		h.fragment = readFragment(&f)
	}
	h.fragment.setsTime = version == timeEntryVersion

	switch {
	case len(b) > 0 && (version < entryVersion || version > timeEntryVersion):
		return h, nil, fmt.Errorf("entry version %d requires a newer version of Foxtail", version)
	case f.Failed:
		return h, nil, fmt.Errorf("entry of %d bytes is shorter than its header", len(b))
	case version == fragmentEntryVersion && h.fragment.totalBytes == 0:
		return h, nil, errors.New("fragment of an empty batch")
	case h.fragment.setsTime && len(f.Rest) > 0:
		return h, nil, errors.New("an entry that sets the time has data")
	}
	return h, f.Rest, nil
}

// entry builds the Entry that the state machine receives for the Raft entry e, whose decoded header is h.
func (h *entryHeader) entry(e *pb.Entry, data []byte, own *Proposal, before stateBeforeEntry) Entry {
	return Entry{
		Index: e.GetIndex(), Term: e.GetTerm(), UnixMs: h.unixMs, Seed: h.seed, Origin: h.incarnation, Data: data,
		Own: own, SetsTime: h.fragment.setsTime, before: before,
	}
}

// WholeBatch returns the batch in an entry of the log. It returns nil if the entry has no batch or only a fragment of
// one: a fragment can begin in the middle of a client's value, which must not be read as an operation.
func WholeBatch(e *pb.Entry) ([]byte, error) {
	if e.GetType() != pb.EntryNormal || len(e.GetData()) == 0 {
		return nil, nil
	}
	h, data, err := decodeEntry(e.GetData())
	if err != nil {
		return nil, fmt.Errorf("entry %d: %w", e.GetIndex(), err)
	}
	if h.fragment.totalBytes != 0 {
		return nil, nil
	}
	return data, nil
}

// EntryTime returns the time of an entry, in milliseconds since 1970, or 0 if it has none.
func EntryTime(e *pb.Entry) int64 {
	if e.GetType() != pb.EntryNormal || len(e.GetData()) == 0 {
		return 0
	}
	h, _, err := decodeEntry(e.GetData())
	if err != nil {
		return 0 // the error is reported when the entry is applied
	}
	return h.unixMs
}
