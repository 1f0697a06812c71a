package cluster

import (
	"encoding/binary"
	"math"
	"slices"
	"strings"
	"unsafe"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Large data is not copied on its way from a proposal to the state machine. Raft gets a placeholder. The header of an
// entry is written in front of the data (Proposal.Buffer), links send from that memory (link_large_message.go), a
// follower keeps the buffer of the message (link_large_message.go), and the state machine may keep the entry
// (Entry.Immutable).

// sharedBytesMin is the size in bytes from which an entry's buffer is shared instead of copied.
const sharedBytesMin = 64 << 10

// unclearedBytes returns an empty slice with capacity size, without zeroing the memory. Zeroing, as make does, takes
// 10 ms per 100 MB. The memory holds old data of this process, so the caller must expose only bytes that it has
// written.
func unclearedBytes(size int) []byte {
	var b strings.Builder
	b.Grow(size)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), size)[:0]
}

// prependEntryHeader turns the last dataBytes of buf into a log entry without copying them, by writing the header h in
// front of them. A fragment has a longer header. The result is nil if buf has no room for the header.
func prependEntryHeader(buf []byte, dataBytes int, h entryHeader) []byte {
	start := len(buf) - dataBytes - entryHeaderMin
	if h.fragment.totalBytes != 0 {
		start = len(buf) - dataBytes - entryHeaderMax
	}
	if start < 0 {
		return nil
	}
	appendEntry(buf[start:start], h, nil)
	return buf[start:]
}

// takeBuffer returns p.Buffer on the first call, so that the caller can write an entry header into it, and nil on
// later calls. A retried proposal must not overwrite the header, because an entry of an earlier term may still refer
// to it.
func (p *Proposal) takeBuffer() []byte {
	if p.hasHeader {
		return nil
	}
	p.hasHeader = true
	return p.Buffer
}

// markImmutable sets Entry.Immutable for each large entry that is about to be applied, if the entry has a buffer of its
// own that is never overwritten. The state machine may then keep the data without a copy.
func (g *group) markImmutable() {
	for i := range g.entriesToApply {
		switch e := &g.entriesToApply[i]; {
		case len(e.Data) < sharedBytesMin:
			// A small entry is never marked.
		case e.Own != nil && e.Own.Buffer != nil && &e.Own.Data[0] == &e.Data[0]:
			// The data is still in the buffer of this node's proposal, which the proposer never changes.
			e.Immutable = true
		default: // entries from before this process started are read from the disk, several into one buffer
			mayBeReused := g.singleNodePath.isOn && g.n.cfg.InMemory && len(e.Data) <= g.n.cfg.ReuseMax
			e.Immutable = e.Index > g.highWaterMarkAtStart.end.Index && !mayBeReused
		}
	}
}

// Raft copies every entry that is proposed. For a large entry it gets a placeholder instead, a few bytes that no real
// entry can be. Raft hands out each new entry with its next Ready, and the placeholders in that Ready are replaced by
// their data before anything else sees them. Raft's own log has the same entry objects, and so has the data from then
// on. Raft does not promise to share these objects, so TestRaftSharesEntriesWithItsReady checks each version of it.
//
// Raft's limits on uncommitted bytes and on bytes in flight count the placeholder instead of the data. So placeholders
// stand for a small share of Config.UncommittedBytes at most, until acknowledged, and further entries are copied as
// usual.

const (
	placeholderBytes = 4  // the size of a placeholder; below entryHeaderMin, so no real entry has this size
	placeholderShare = 16 // placeholders stand for at most this fraction of Config.UncommittedBytes: 16 MiB by default
)

// placeholders lets a leader propose large entries without the copy that raft makes of each proposal. Raft gets a
// 4-byte placeholder, and the real data is substituted in the next Ready.
type placeholders struct {
	pendingData [][]byte          // the data of the placeholders that were issued since the last Ready, by number
	unacked     []placeholderSpan // the entries whose placeholders were replaced, until they are acknowledged
	bytes       int               // the total size of the data in pendingData and unacked
}

type placeholderSpan struct {
	index uint64
	size  int
}

// hasRoom reports whether an entry of the given size may be proposed as a placeholder. Raft's flow control does not
// count the data behind placeholders, so its total size is limited.
func (t *placeholders) hasRoom(rn *raft.RawNode, cfg *Config, size int) bool {
	limit := int(min(cfg.UncommittedBytes/placeholderShare, math.MaxInt32))
	if t.bytes+size > limit {
		t.forgetAcknowledged(rn)
	}
	return t.bytes+size <= limit
}

// forgetAcknowledged reduces t.bytes, the size of the large entries that raft's flow control has seen only as small
// placeholders. An entry stops counting once it is committed and every follower in StateReplicate has acknowledged it.
func (t *placeholders) forgetAcknowledged(rn *raft.RawNode) {
	status := rn.BasicStatus()
	acked := status.GetCommit()
	rn.WithProgress(func(_ uint64, _ raft.ProgressType, pr tracker.Progress) {
		if pr.State == tracker.StateReplicate {
			acked = min(acked, pr.Match)
		}
	})
	t.unacked = slices.DeleteFunc(t.unacked, func(s placeholderSpan) bool {
		if s.index <= acked {
			t.bytes -= s.size
		}
		return s.index <= acked
	})
}

// propose gives raft a small placeholder instead of entry, which raft would copy, and reports whether raft accepted the
// proposal. The placeholder is the index in t.pendingData from which replaceWithData later takes the entry. m must be a
// proposal message with exactly one entry. The bytes of entry must never change afterwards.
func (t *placeholders) propose(rn *raft.RawNode, m *pb.Message, entry []byte) bool {
	e := m.Entries[0]
	e.Data = binary.LittleEndian.AppendUint32(e.Data[:0], uint32(len(t.pendingData)))
	if rn.Step(m) != nil {
		return false
	}
	t.pendingData = append(t.pendingData, entry)
	t.bytes += len(entry)
	return true
}

// replaceWithData replaces each placeholder in the messages of a raft Ready with the entry's real data. A placeholder
// that appears in no message was truncated from the log, and its data is dropped.
func (t *placeholders) replaceWithData(messages []*pb.Message) {
	if len(t.pendingData) == 0 {
		return
	}

	// All pending data is subtracted first. The second loop adds back the data of each placeholder that appears.
	for _, data := range t.pendingData {
		t.bytes -= len(data)
	}

	for _, m := range messages {
		for _, e := range m.GetEntries() {
			if len(e.GetData()) != placeholderBytes || e.GetType() != pb.EntryNormal {
				continue
			}
			// A placeholder holds the index of its data in t.pendingData.
			e.Data = t.pendingData[binary.LittleEndian.Uint32(e.Data)]
			t.unacked = append(t.unacked, placeholderSpan{e.GetIndex(), len(e.Data)})
			t.bytes += len(e.Data)
		}
	}
	clear(t.pendingData)
	t.pendingData = t.pendingData[:0]
}
