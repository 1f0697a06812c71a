package value

import "github.com/laurocaetano/foxtail/engine/keyspace"

// A short list is kept as bytes: the number of its elements, then the elements.

// listBlobMax is the longest list that is kept as bytes. A change copies it twice.
const listBlobMax = 1024

// workList is a List for commands on lists that are kept as bytes. Its memory is used
// again by the next command.
type workList struct {
	list  List
	token cowToken
	spine [1]*listBlock
	block listBlock
	buf   []byte
}

// over returns a list of one block that uses blob in place.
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

// List returns the list of a record, to be changed; a new one if found is false. obj
// is the record's object, if it has one, from keyspace.Space.Mutate. Positions in
// what ReadList returned are valid in it, too.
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

// StoredList returns how the key keeps a list from Workspace.List. The list must not
// be used after this.
func (w *Workspace) StoredList(l *List) Stored {
	s := Stored{Type: TypeList, Len: l.Len()}
	if l != &w.list.list {
		l.fitEnds()
		return s
	}
	if cap(w.list.block.buf) <= bufferBytesMax {
		w.list.buf = w.list.block.buf[:0]
	}
	switch {
	case s.Len == 0:
	case !l.quick && len(l.blocks()) == 1 && l.bytes <= listBlobMax:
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
