package cluster

import (
	"encoding/binary"
	"math"
	"slices"

	"go.etcd.io/raft/v3"
	pb "go.etcd.io/raft/v3/raftpb"
	"go.etcd.io/raft/v3/tracker"
)

// Raft copies every entry that is proposed. For a large entry it gets a ticket instead, a few bytes that no real entry
// can be. Raft hands out each new entry with its next Ready, and the tickets in that Ready are replaced by their data
// before anything else sees them. Raft's own log has the same entry objects, and so has the data from then on.
// Raft does not promise to share these objects, so TestRaftSharesEntriesWithItsReady checks each version of it.
//
// Raft's limits on uncommitted bytes and on bytes in flight count the ticket instead of the data. So tickets stand for
// a small share of Config.UncommittedBytes at most, until acknowledged, and further entries are copied as usual.

const (
	ticketSize  = 4  // the size of a placeholder; below entryHeaderMin, so no real entry has this size
	ticketShare = 16 // placeholders stand for at most 1/ticketShare of Config.UncommittedBytes: 16 MiB by default
)

// placeholders lets a leader propose large entries without the copy that raft makes of each proposal. Raft gets a
// 4-byte placeholder, called a ticket, and the real data is substituted in the next Ready.
type placeholders struct {
	open    [][]byte          // the data of the tickets that were issued since the last Ready, by number
	unacked []placeholderSpan // the entries whose tickets were replaced, until they are acknowledged
	bytes   int               // the total size of the data in open and unacked
}

type placeholderSpan struct {
	index uint64
	size  int
}

// hasRoom reports whether an entry of the given size may be proposed as a placeholder. Raft's flow control does not
// count the data behind placeholders, so its total size is limited.
func (t *placeholders) hasRoom(rn *raft.RawNode, cfg *Config, size int) bool {
	limit := int(min(cfg.UncommittedBytes/ticketShare, math.MaxInt32))
	if t.bytes+size > limit {
		t.forgetAcknowledged(rn)
	}
	return t.bytes+size <= limit
}

// forgetAcknowledged stops counting entries against the limit on placeholders once they are committed and every
// follower in StateReplicate has acknowledged them.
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

// propose gives raft a small placeholder for entry, and reports whether raft accepted it. m must be a proposal message
// with exactly one entry. The bytes of entry must never change afterwards.
func (t *placeholders) propose(rn *raft.RawNode, m *pb.Message, entry []byte) bool {
	e := m.Entries[0]
	e.Data = binary.LittleEndian.AppendUint32(e.Data[:0], uint32(len(t.open)))
	if rn.Step(m) != nil {
		return false
	}
	t.open = append(t.open, entry)
	t.bytes = t.bytes + len(entry)
	return true
}

// redeem replaces each placeholder in the messages of a raft Ready with the entry's real data. A placeholder that
// appears in no message was truncated from the log, and its data is dropped.
func (t *placeholders) redeem(messages []*pb.Message) {
	if len(t.open) == 0 {
		return
	}
	for _, data := range t.open {
		t.bytes -= len(data)
	}
	for _, m := range messages {
		for _, e := range m.GetEntries() {
			if len(e.GetData()) != ticketSize || e.GetType() != pb.EntryNormal {
				continue
			}
			e.Data = t.open[binary.LittleEndian.Uint32(e.Data)]
			t.unacked = append(t.unacked, placeholderSpan{e.GetIndex(), len(e.Data)})
			t.bytes = t.bytes + len(e.Data)
		}
	}
	clear(t.open)
	t.open = t.open[:0]
}
