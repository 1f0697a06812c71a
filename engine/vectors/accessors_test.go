package vectors

// AppendTo appends the serialized index to b. Equal indexes give equal bytes. The enclosing format must provide the
// checksum.
func (x *Index) AppendTo(b []byte) []byte { return x.Encode(b, nil) }

// DecodeIndex reads and checks what AppendTo has appended, and returns the bytes that follow.
func DecodeIndex(b []byte) (x *Index, rest []byte, err error) {
	r := readerOf(b)
	if x, err = r.index(); err != nil {
		return nil, nil, err
	}
	return x, r.Rest, nil
}
