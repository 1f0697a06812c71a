package value

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine/internal/deadlinelist"
	"github.com/laurocaetano/foxtail/engine/internal/room"
)

// Between commands, a small timedValue is sealed: one buffer has its packed fields and its deadlines, and it has no
// timedParts. A command that changes the value borrows parts from the Workspace, and store returns them. No result
// depends on whether a value is sealed.

// noParts are the parts of all sealed values, and are never written. They say that no field is hidden. For the packed
// fields and the deadlines, readers call view.
var noParts timedParts

func (t *timedValue) isSealed() bool { return t.timedParts == &noParts }

// view returns the packed fields and the deadlines, to be read only. The deadlines of a sealed value are put into buf.
func (t *timedValue) view(buf *fieldDeadlines) (pack []byte, d *fieldDeadlines) {
	if !t.isSealed() {
		return t.pack, &t.deadlines
	}
	pack, buf.data, buf.listedBytes = t.sealed.Parts()
	return pack, buf
}

// sealedSize returns the length of the buffer of a sealed value with these parts, and whether they can be sealed.
func sealedSize(pack []byte, d *fieldDeadlines) (size int, ok bool) {
	size, limit := deadlinelist.SealedSize(pack, d.data), deadlinelist.SealedMax
	if !d.isList() { // The fields are in a table, which is several times as large as its deadlines.
		limit /= 8
	}
	return size, max(size, d.listedBytes) <= limit && !d.isBig()
}

// seal seals t if it is small, and reports whether it did. REQUIRES: t is not sealed.
func (t *timedValue) seal() bool {
	_, ok := sealedSize(t.pack, &t.deadlines)
	if ok {
		t.sealed.Set(t.pack, t.deadlines.data, t.deadlines.listedBytes)
		t.timedParts = &noParts
	}
	return ok
}

// lendParts returns parts with copies of packed fields and of their deadlines. w keeps no reference to the parts, so a
// value that is never stored simply owns them.
func (w *Workspace) lendParts(pack, list []byte, listedBytes int) *timedParts {
	p := w.spareParts
	if w.spareParts = nil; p == nil {
		p = &timedParts{pack: make([]byte, 0, 256)}
	}
	p.pack = append(p.pack[:0], pack...)
	p.deadlines.data, p.deadlines.listedBytes = append(p.deadlines.data[:0], list...), listedBytes
	return p
}

// open returns the packed fields. They and t may be changed, unless w is nil.
func (t *timedValue) open(w *Workspace) []byte {
	if w != nil && t.isSealed() {
		t.timedParts = w.lendParts(t.sealed.Parts())
	}
	pack, _ := t.view(new(fieldDeadlines))
	return pack
}

// store takes the changed fields, and says in s how the key keeps t. kept says that the key has t already.
func (t *timedValue) store(w *Workspace, s *Stored, pack []byte, table *fieldTable, kept bool) {
	if s.Timed = kept; !kept {
		s.Object = t
	}
	p, buf := t.timedParts, t.pack
	p.pack, t.table = pack, table
	switch isBorrowed := !kept || t.sealed != (deadlinelist.Sealed{}); {
	case t.seal():
	case isBorrowed: // Exact copies leave no garbage between the values that stay.
		*t = timedValue{timedParts: new(*p), table: table}
		t.pack, t.deadlines.data = bytes.Clone(pack), bytes.Clone(p.deadlines.data)
	default:
		if cap(pack) != cap(buf) { // append has doubled the buffer
			pack = room.Trim(pack)
		}
		p.pack, p.deadlines.data = room.Fitted(pack), room.Fitted(p.deadlines.data)
		return
	}
	if table == nil {
		buf = pack
	}
	if cap(buf)+cap(p.deadlines.data) <= bufferBytesMax {
		p.pack, p.deadlines.order, p.deadlines.seed = buf, nil, nil
		w.spareParts = p
	}
}
