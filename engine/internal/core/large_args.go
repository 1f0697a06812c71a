package core

import "slices"

// A value that is nearly all of its entry refers to the entry's data. Several large values of one entry must not, since
// any one of them would keep the memory of the others alive. Instead, on the node that received them, each refers to
// the buffer into which it was read, its original. The other nodes copy them out of the entry.

// Original is the immutable buffer into which a large argument was read from the client. A stored value can refer to
// this buffer instead of copying the argument out of the log entry.
type Original struct {
	At    int    // At is the offset of the argument's copy in the batch.
	Bytes []byte // Bytes is the argument. The first string value that stores it takes over its spare capacity.
}

// largeArgs tracks the large arguments of a BatchWriter whose buffers stored values may share.
type largeArgs struct {
	// offered maps the address of each argument passed to OfferOriginal to the argument's length.
	offered map[*byte]int
	added   []Original
}

// OfferOriginal promises that a large argument, which is about to be added, never changes, and that its buffer holds
// little else. REQUIRES: the batch is not built by Around.
func (b *BatchWriter) OfferOriginal(arg []byte) {
	if b.originals == nil {
		b.originals = &largeArgs{offered: map[*byte]int{}}
	}
	b.originals.offered[&arg[0]] = len(arg)
}

// Originals returns the value of Entry.Originals for this batch.
func (b *BatchWriter) Originals() []Original {
	if b.originals == nil {
		return nil
	}
	return b.originals.added
}

// note records the offset of a large argument in the batch, if the argument was passed to OfferOriginal. o may be nil.
func (o *largeArgs) note(arg []byte, at int) {
	if o != nil && o.offered[&arg[0]] == len(arg) {
		o.added = append(o.added, Original{at, slices.Clip(arg)})
	}
}

// originalsOf indexes entry.Originals by the address of each argument's copy in entry.Data.
func originalsOf(entry *Entry) map[*byte]*Original {
	if len(entry.Originals) == 0 {
		return nil
	}
	byCopy := make(map[*byte]*Original, len(entry.Originals))
	for i, o := range entry.Originals {
		byCopy[&entry.Data[o.At]] = &entry.Originals[i]
	}
	return byCopy
}

// ImmutableArg returns the bytes of one of Args in memory to which a stored value may refer, or nil if the value must
// copy the bytes.
func ImmutableArg(c *Call, arg []byte) []byte {
	return slices.Clip(c.e.entry.takeArg(arg, c.immutableMin))
}

// takeArg returns arg in immutable memory that a stored value may share, or nil if the caller must copy arg. Any spare
// capacity of the result belongs to the caller.
func (e *currentEntry) takeArg(arg []byte, immutableMin int) (kept []byte) {
	if len(arg) >= largeArgMin {
		if o := e.originals[&arg[0]]; o != nil && len(o.Bytes) == len(arg) {
			kept, o.Bytes = o.Bytes, slices.Clip(o.Bytes)
			return kept
		}
	}
	if immutableMin > 0 && len(arg) >= immutableMin {
		return slices.Clip(arg)
	}
	return nil
}
