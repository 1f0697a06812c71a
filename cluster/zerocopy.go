package cluster

import (
	"strings"
	"unsafe"
)

// Large data is not copied on its way from a proposal to the state machine. Raft gets a ticket (placeholders.go).
// The header of an entry is written in front of the data (Proposal.Buffer), links send from that memory
// (large_message.go), a follower keeps the buffer of the message (reassembly.go), and the state machine may keep the
// entry (Entry.Immutable).

// sharedMin is the size in bytes from which an entry's buffer is shared instead of copied.
const sharedMin = 64 << 10

// unclearedBytes returns an empty slice with capacity size, without zeroing the memory. Zeroing, as make does, takes
// 10 ms per 100 MB. The memory holds old data of this process, so the caller must expose only bytes that it has
// written.
func unclearedBytes(size int) []byte {
	var b strings.Builder
	b.Grow(size)
	b.WriteByte(0)
	return unsafe.Slice(unsafe.StringData(b.String()), size)[:0]
}

// entryAround writes a header in front of the last size bytes of buf, and returns the entry. The result is nil if buf
// has no room for the header.
func entryAround(buf []byte, size int, h entryHeader) []byte {
	at := len(buf) - size - entryHeaderMin
	if h.fragment.total != 0 {
		at = len(buf) - size - entryHeaderMax
	}
	if at < 0 {
		return nil
	}
	appendEntry(buf[at:at], h, nil)
	return buf[at:]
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

// markImmutable sets Entry.Immutable for the entries that a group is about to apply.
func (g *group) markImmutable() {
	for i := range g.run {
		switch e := &g.run[i]; {
		case len(e.Data) < sharedMin:
		case e.Own != nil && e.Own.Buffer != nil && &e.Own.Data[0] == &e.Data[0]:
			e.Immutable = true
		default: // the log reads older entries from the disk, several into one buffer
			mayBeReused := g.direct.isOn && g.n.cfg.InMemory && len(e.Data) <= g.n.cfg.ReuseMax
			e.Immutable = e.Index > g.began.end.Index && !mayBeReused
		}
	}
}
