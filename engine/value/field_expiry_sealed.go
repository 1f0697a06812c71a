package value

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine/internal/deadlinelist"
	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// Between commands, a small timedValue is sealed: one buffer has its packed fields and its deadlines, and it has no
// timedParts. A command that changes the value borrows parts from the Workspace, and store returns them. No result
// depends on whether a value is sealed.

// noParts is the read-only sentinel that marks a timedValue as sealed, that is, packed into a single buffer. Its zero
// fields mean that no expired field is hidden. Readers get the actual contents from view.
var noParts timedParts

func (t *timedValue) isSealed() bool { return t.timedParts == &noParts }

// view returns the value's listpack and deadlines for reading. If the value is packed into a single buffer (sealed),
// buf is used to describe the deadlines.
func (t *timedValue) view(buf *fieldDeadlines) (pack []byte, d *fieldDeadlines) {
	if !t.isSealed() {
		return t.pack, &t.deadlines
	}
	pack, buf.data, buf.listedBytes = t.sealed.Parts()
	return pack, buf
}

// sealedSize returns the size of a single buffer for the given listpack and deadlines, and whether they are small
// enough to be stored that way.
func sealedSize(pack []byte, d *fieldDeadlines) (size int, ok bool) {
	size, limit := deadlinelist.SealedSize(pack, d.data), deadlinelist.SealedMax
	if !d.isList() { // The fields are in a table, which is several times as large as its deadlines.
		limit /= 8
	}
	return size, max(size, d.listedBytes) <= limit && !d.isBig()
}

// seal packs a small value's listpack and deadlines into a single buffer, and reports whether the value was small
// enough. REQUIRES: t is not sealed.
func (t *timedValue) seal() bool {
	_, ok := sealedSize(t.pack, &t.deadlines)
	if ok {
		t.sealed.Set(t.pack, t.deadlines.data, t.deadlines.listedBytes)
		t.timedParts = &noParts
	}
	return ok
}

// lendParts copies a listpack and its deadlines into editable buffers, reusing the Workspace's spare buffers if there
// are any. w keeps no reference to the result, so the buffers need not be returned.
func (w *Workspace) lendParts(pack, list []byte, listedBytes int) *timedParts {
	p := w.spareParts
	w.spareParts = nil
	if p == nil {
		p = &timedParts{pack: make([]byte, 0, 256)}
	}
	p.pack = append(p.pack[:0], pack...)
	p.deadlines.data, p.deadlines.listedBytes = append(p.deadlines.data[:0], list...), listedBytes
	return p
}

// open returns the value's listpack. If w is not nil, it first makes the value editable; otherwise the result is
// read-only.
func (t *timedValue) open(w *Workspace) []byte {
	if w != nil && t.isSealed() {
		t.timedParts = w.lendParts(t.sealed.Parts())
	}
	pack, _ := t.view(new(fieldDeadlines))
	return pack
}

// store finishes a modification: it saves the edited listpack or table in t, and describes the result in s. kept means
// that t is already stored under the key.
func (t *timedValue) store(w *Workspace, s *Stored, pack []byte, table *fieldTable, kept bool) {
	s.Timed = kept
	if !kept {
		s.Object = t
	}

	p, buf := t.timedParts, t.pack
	p.pack, t.table = pack, table
	// A new or sealed value was edited in buffers borrowed from the workspace. seal copies a small value into a single
	// buffer of its own.
	switch isBorrowed := !kept || t.sealed != (deadlinelist.Sealed{}); {
	case t.seal():
	case isBorrowed: // Copy at the exact size, so that long-lived values are not interleaved with garbage.
		*t = timedValue{timedParts: new(*p), table: table}
		t.pack, t.deadlines.data = bytes.Clone(pack), bytes.Clone(p.deadlines.data)
	default:
		if cap(pack) != cap(buf) { // append has doubled the buffer
			pack = room.Trim(pack)
		}
		p.pack, p.deadlines.data = room.Fitted(pack), room.Fitted(p.deadlines.data)
		return
	}

	// t now has a copy, so the workspace can reuse the edited buffers.
	if table == nil {
		buf = pack
	}
	if cap(buf)+cap(p.deadlines.data) <= bufferBytesMax {
		p.pack, p.deadlines.order, p.deadlines.seed = buf, nil, nil
		w.spareParts = p
	}
}
