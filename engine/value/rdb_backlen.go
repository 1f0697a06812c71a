package value

import (
	"encoding/binary"

	"github.com/laurocaetano/foxtail/engine/keyspace"
)

// Servers disagree on the trailing length of a listpack element of exactly 2^14-1, 2^21-1 or 2^28-1 bytes. Older
// versions of Redis use the long form, as Foxtail does. Redis 8.8 and Valkey 9.1 use one byte less, and each server
// reads only its own form. So Foxtail reads both forms, and writes such an element of a list outside a listpack. A
// stream has no such alternative, and no byte sequence is valid in both forms, so its form depends on the reader.

// hasTwoBackLens reports whether servers disagree on the trailing length of an element of n bytes.
func hasTwoBackLens(n int) bool { return n == 1<<14-1 || n == 1<<21-1 || n == 1<<28-1 }

// longStringHead is the size of the head of a string element from 4096 bytes on.
const longStringHead = 5

// shortElementSizeAt is elementSizeAt for an element with the short form; -1 for any other element.
func shortElementSizeAt(b []byte) int {
	if b[0] != 0xF0 || len(b) < longStringHead {
		return -1
	}
	n := longStringHead + int(binary.LittleEndian.Uint32(b[1:]))
	w := backLen(n) - 1
	if !hasTwoBackLens(n) || len(b) < n+w {
		return -1
	}
	var back [4]byte
	if putBackLen(back[:w], n); string(back[:w]) != string(b[n:n+w]) {
		return -1
	}
	return n + w
}

// packedSizeAt is elementSizeAt for a listpack of another server. isShort says that the element has the short form.
func (m *RDBMeter) packedSizeAt(b []byte) (size int, isShort bool) {
	if size = elementSizeAt(b); size >= 0 || m.LongBackLenOnly {
		return size, false
	}
	return shortElementSizeAt(b), true
}

// withLongBackLens returns a copy of well-formed elements in which all have the long form.
func (d *rdbReader) withLongBackLens(b []byte) []byte {
	long := make([]byte, 0, len(b)+len(b)>>13+1)
	for n := 0; len(b) > 0 && (n%elementsPerStep != 0 || d.did(1)); n++ {
		size, isShort := d.meter.packedSizeAt(b)
		if isShort {
			e, _ := elementAt(b, 0)
			long = appendElement(long, e.Str)
		} else {
			long = append(long, b[:size]...)
		}
		b = b[size:]
	}
	return long
}

// hasTwoForms reports whether servers disagree on the trailing length of an element with this text.
func hasTwoForms(text []byte) bool { return hasTwoBackLens(longStringHead + len(text)) }

// twoFormsMin is the size of the shortest element with two forms.
const twoFormsMin = 1<<14 - 1

// listNode is a node of a list in a payload: a listpack of n elements, or one element outside a listpack.
type listNode struct {
	elements, plain []byte
	n               int
}

// splitBlock returns the nodes for a block that has an element with two forms, and nil for any other block.
func (out rdbOutput) splitBlock(b *listBlock) (nodes []listNode) {
	if !out.avoidsTwoBackLens || b.size() < twoFormsMin {
		return nil
	}
	from, n := b.head, 0
	for pos := b.head; pos < len(b.buf); {
		e, next := b.elementAt(pos)
		if !hasTwoForms(e.Str) {
			pos, n = next, n+1
			continue
		}
		if n > 0 {
			nodes = append(nodes, listNode{elements: b.buf[from:pos], n: n})
		}
		nodes = append(nodes, listNode{plain: e.Str})
		from, pos, n = next, next, 0
	}
	if n > 0 && nodes != nil {
		nodes = append(nodes, listNode{elements: b.buf[from:], n: n})
	}
	return nodes
}

// hasTwoForms reports whether a field or a value of the stream has two forms.
func (s *Stream) hasTwoForms() (found bool) {
	s.Nodes.Scan(func(x streamNodeItem) bool {
		found = x.node.withShortBackLens() != nil
		return !found
	})
	return found
}

// withShortBackLens returns the elements of the node in the short form; nil if no element has two forms.
func (n *streamNode) withShortBackLens() (p packParts) {
	if n.size() < twoFormsMin {
		return nil
	}
	from, found := 0, false
	for pos := 0; pos < len(n.buf); {
		e, next := n.valueAt(pos)
		if len(e.Str)+longStringHead >= twoFormsMin { // so is each shared value
			p, from = append(p, n.buf[from:pos]).withShared(e.Str), next
		}
		if hasTwoForms(e.Str) {
			back := &p[len(p)-1]
			*back, found = (*back)[1:], true
			putBackLen(*back, longStringHead+len(e.Str))
		}
		pos = next
	}
	if !found {
		return nil
	}
	return append(p, n.buf[from:])
}

// streamKind returns the form for a stream that needs at least kind. If the stream has an element with two forms, the
// payload gets the short form and the version of Redis 8.8, so that an older server refuses the payload unharmed.
func (m RDBMeter) streamKind(s *Stream, kind byte) (_ byte, out rdbOutput) {
	out = rdbOutput{RDBWork: m.Work}
	if !m.LongBackLenOnly && (!m.Before88 || kind == rdbStream5) && s.hasTwoForms() {
		kind, out.shortBackLens = rdbStream5, true
	}
	return kind, out
}

// RDBTarget is what the writer of a file knows of the reader.
type RDBTarget struct {
	Valkey     bool
	Before88   bool   // the reader is older than Redis 8.8 or Valkey 9.1, or is Foxtail: it reads the long form
	VersionMin uint16 // of the file
}

// VersionFor returns the lowest version of a file with a value.
func (t RDBTarget) VersionFor(rec keyspace.Record) uint16 {
	if s, isStream := rec.Object().(*Stream); isStream && !t.Before88 && !t.Valkey && s.hasTwoForms() {
		return rdbVersion88
	}
	return RDBVersion(rec)
}
