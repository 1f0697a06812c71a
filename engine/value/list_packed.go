package value

import "github.com/laurocaetano/foxtail/engine/keyspace"

// A short list is kept as bytes: the number of its elements, then the elements.

// listBlobMax is the maximum encoded size of a list that is stored as a byte string instead of an object. Every change
// copies such a list twice.
const listBlobMax = 1024

// workList is the scratch memory with which a command treats a short list, stored as a byte string, as a List. The
// next command reuses the memory.
type workList struct {
	list  List
	token cowToken
	spine [1]*listBlock
	block listBlock
	buf   []byte
}

// over wraps the listpack blob as a List of one block, without copying it.
func (w *workList) over(blob []byte, limits listLimits) *List {
	n := packLen(blob)
	w.block = listBlock{token: &w.token, buf: blob, head: packHead, n: n}
	w.spine[0] = &w.block
	w.list = List{token: &w.token, spine: w.spine[:], count: n, bytes: len(blob) - packHead, limits: limits}
	return &w.list
}

func (w *Workspace) listLimits() listLimits {
	return listLimitsOf(w.Config.Limits.ListMaxListpackSize)
}

// ReadList returns the list of a record, to be read only.
func (w *Workspace) ReadList(rec keyspace.Record) *List {
	if obj := rec.Object(); obj != nil {
		return obj.(*List)
	}
	return w.list.over(rec.Value(), w.listLimits())
}

// List returns the record's list for modification, or a new empty list if found is false. If the record holds an
// object, obj must be the result of keyspace.Space.Mutate. Positions obtained from ReadList for the same record remain
// valid.
func (w *Workspace) List(rec keyspace.Record, found bool, obj keyspace.Object) *List {
	switch {
	case !found:
		return w.list.over(packNew(w.list.buf), w.listLimits())
	case obj != nil:
		l := obj.(*List)
		l.limits = w.listLimits()
		return l
	}
	return w.list.over(append(w.list.buf[:0], rec.Value()...), w.listLimits())
}

// StoredList finishes the modification of a list from Workspace.List, and returns the form to store under the key. The
// list must not be used afterwards.
func (w *Workspace) StoredList(l *List) Stored {
	s := Stored{Type: TypeList, Len: l.Len()}
	if l != &w.list.list {
		// The list is the key's own object and was changed in place, so there is nothing new to store.
		l.fitEnds()
		return s
	}

	if cap(w.list.block.buf) <= bufferBytesMax {
		w.list.buf = w.list.block.buf[:0]
	}
	switch {
	case s.Len == 0:
	case !l.quick && len(l.blocks()) == 1 && l.bytes <= listBlobMax:
		// A block reserves packHead bytes before its elements, where the blob's element count goes.
		b := l.blocks()[0]
		s.Blob = b.buf[b.head-packHead:]
		packSetLen(s.Blob, b.n)
	default:
		s.Object = w.list.detach()
	}
	return s
}

// detach returns a copy of the list with memory of its own.
func (w *workList) detach() *List {
	l := newList(w.list.limits)
	l.quick, l.count, l.bytes = w.list.quick, w.list.count, w.list.bytes
	for _, b := range w.list.blocks() {
		if b == &w.block && cap(b.buf) > bufferBytesMax { // the workspace does not keep so large a buffer
			b, w.block = new(w.block), listBlock{}
		} else if b == &w.block {
			b = l.newBlock(w.block.size())
			b.buf = append(b.buf, w.block.buf[w.block.head:]...)
			b.n = w.block.n
		}
		b.token = l.token
		l.spine = append(l.spine, b)
	}
	w.list = List{}
	return l
}
