package value

// rdbFunction is the RDB opcode that precedes the source code of a function library.
const rdbFunction = 245

// AppendRDBFunctions appends the payload of FUNCTION DUMP, which has the code of
// each library.
func AppendRDBFunctions(dst []byte, codes []string) []byte {
	from := len(dst)
	for _, code := range codes {
		dst = appendRDBString(append(dst, rdbFunction), stringBytes(code))
	}
	return appendRDBFooter(dst, from, nil)
}

// RDBFunctions reads the code of function libraries from a payload.
type RDBFunctions struct{ d rdbReader }

// FunctionReader returns a reader for the libraries of a FUNCTION DUMP payload, whose footer OpenRDB has removed.
// codeBytesMax limits the total size of the decompressed code.
func FunctionReader(p []byte, codeBytesMax int64) RDBFunctions {
	return RDBFunctions{rdbReader{decoder: decoderIn(p), room: codeBytesMax}}
}

// More reports whether there is another library.
func (r *RDBFunctions) More() bool { return len(r.d.Rest) > 0 }

// Next returns the source code of the next library. isFunction is false if the next record is not a library. ok is
// false in that case too, and if the record is malformed.
func (r *RDBFunctions) Next() (code []byte, isFunction, ok bool) {
	if r.d.Byte() != rdbFunction {
		return nil, false, false
	}
	code = r.d.string()
	return code, true, !r.d.Failed
}
