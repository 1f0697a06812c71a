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

// longStringHead is the header size of a listpack string element of at least 4096 bytes.
const longStringHead = 5

// shortElementSizeAt returns the size of the first listpack element of b if its trailing length uses the form of Redis
// 8.8, which is one byte shorter at certain sizes. It returns -1 for any other element.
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
	putBackLen(back[:w], n)
	if string(back[:w]) != string(b[n:n+w]) {
		return -1
	}
	return n + w
}

// packedSizeAt validates the first listpack element of b and returns its size, or -1 if it is malformed. Unless
// m.LongBackLenOnly is set, it also accepts the shorter trailing length of Redis 8.8, which isShort reports.
func (m *RDBMeter) packedSizeAt(b []byte) (size int, isShort bool) {
	if size = elementSizeAt(b); size >= 0 || m.LongBackLenOnly {
		return size, false
	}
	return shortElementSizeAt(b), true
}

// withLongBackLens copies validated listpack elements, and converts the shorter trailing lengths of Redis 8.8 to the
// long form that Foxtail uses.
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

// hasTwoForms reports whether Redis versions differ in how they encode the trailing length of a listpack element with
// this text.
func hasTwoForms(text []byte) bool { return hasTwoBackLens(longStringHead + len(text)) }

// twoFormsMin is the smallest listpack element size for which Redis versions encode the trailing length differently.
const twoFormsMin = 1<<14 - 1

// listNode is a node of a list in a payload: a listpack of n elements, or one element outside a listpack.
type listNode struct {
	elements, plain []byte
	n               int
}

// splitBlock splits a list block into RDB nodes so that every Redis version can read it: each element with a
// version-dependent listpack encoding becomes a plain node. It returns nil if the block can be written unchanged.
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

// hasTwoForms reports whether the stream has a field or value whose listpack encoding differs between Redis versions.
func (s *Stream) hasTwoForms() (found bool) {
	s.Nodes.Scan(func(x streamNodeItem) bool {
		found = x.node.withShortBackLens() != nil
		return !found
	})
	return found
}

// withShortBackLens returns the node's elements with the shorter trailing lengths that Redis 8.8 expects. It returns
// nil if no element would change.
func (n *streamNode) withShortBackLens() (p packParts) {
	if n.size() < twoFormsMin {
		return nil
	}
	from, found := 0, false
	for pos := 0; pos < len(n.buf); {
		e, next := n.valueAt(pos)
		if len(e.Str)+longStringHead >= twoFormsMin { // this includes every value that is held by reference
			p, from = append(p, n.buf[from:pos]).withShared(e.Str), next
		}
		if hasTwoForms(e.Str) {
			// The last part that withShared has appended is the trailing length, which is rewritten one byte shorter.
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

// streamKind returns the RDB type, which is at least kind, and the output options for a stream. If an element's
// listpack encoding differs between Redis versions, and m allows it, both the encoding and the type of Redis 8.8 are
// chosen. An older server then rejects the payload instead of misreading it.
func (m RDBMeter) streamKind(s *Stream, kind byte) (_ byte, out rdbOutput) {
	out = rdbOutput{RDBWork: m.Work}
	allowsShortForm := !m.LongBackLenOnly && (!m.Before88 || kind == rdbStream5)
	if allowsShortForm && s.hasTwoForms() {
		kind, out.shortBackLens = rdbStream5, true
	}
	return kind, out
}

// RDBTarget describes the server that will read an RDB file, so that the writer can choose compatible encodings.
type RDBTarget struct {
	Valkey bool
	// Before88 means that the reader is Foxtail, or is older than Redis 8.8 or Valkey 9.1. Such readers accept the
	// long form of listpack trailing lengths (rdb_backlen.go).
	Before88   bool
	VersionMin uint16 // lowest RDB version that the file may declare
}

// VersionFor returns the lowest RDB file version that can hold the record's value for this target.
func (t RDBTarget) VersionFor(rec keyspace.Record) uint16 {
	isForRedis88 := !t.Before88 && !t.Valkey
	if s, isStream := rec.Object().(*Stream); isStream && isForRedis88 && s.hasTwoForms() {
		return rdbVersion88
	}
	return RDBVersion(rec)
}
