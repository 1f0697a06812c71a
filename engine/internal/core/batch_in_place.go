package core

// largeArgMin is the size in bytes from which a BatchWriter tries to avoid copies of an argument (see Around).
const largeArgMin = 64 << 10

// Around builds a batch around the large argument buf[from:to], which it does not copy. encode must add the operations,
// one of which has that argument. Around overwrites only the bytes next to the argument, and returns buf up to the end
// of the batch, with at least room bytes in front of the batch. If buf is too small, Around leaves buf unchanged,
// empties the batch, and returns nil. REQUIRES: the batch is empty, and after success it is neither extended nor reset,
// and nothing else uses buf.
func (b *BatchWriter) Around(buf []byte, from, to, room int, encode func()) []byte {
	b.omitted, b.gap = buf[from:to], 0
	encode()
	before, after := b.data[:b.gap], b.data[b.gap:]
	if isMissing := b.omitted != nil; isMissing || room+len(before) > from || to+len(after) > len(buf) {
		*b = BatchWriter{}
		return nil
	}
	if len(after) == 0 { // nothing else needs the rest of buf, so the value may grow into it
		b.originals = &largeArgs{added: []Original{{len(before), buf[from:to:len(buf)]}}}
	}
	from -= len(before)
	copy(buf[from:], before)
	to += copy(buf[to:], after)
	b.data = buf[from:to:to]
	return buf[:to:to]
}

// Into moves the batch to buf[room:], and calls encode to add operations. It returns buf up to the end of the batch, or
// nil if the batch has outgrown buf. REQUIRES: encode adds an operation, and the batch is then not extended or reused.
func (b *BatchWriter) Into(buf []byte, room int, encode func()) []byte {
	b.data = append(buf[room:room], b.data...)
	encode()
	if &b.data[0] != &buf[room] {
		return nil
	}
	return buf[: room+len(b.data) : room+len(b.data)]
}

// appendLargeArg appends arg to data. If arg is the argument that Around leaves in place, only its offset is recorded.
func (b *BatchWriter) appendLargeArg(data, arg []byte) []byte {
	if len(arg) == len(b.omitted) && &arg[0] == &b.omitted[0] {
		b.omitted, b.gap = nil, len(data)
		return data
	}
	b.originals.note(arg, len(data))
	return appendLarge(data, arg)
}
