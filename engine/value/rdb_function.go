package value

// rdbFunction begins the code of a function library in a payload.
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

// FunctionReader reads what OpenRDB gave. The code may take up to codeBytesMax
// when it is decompressed.
func FunctionReader(p []byte, codeBytesMax int64) RDBFunctions {
	return RDBFunctions{rdbReader{decoder: decoderIn(p), room: codeBytesMax}}
}

// More reports whether there is another library.
func (r *RDBFunctions) More() bool { return len(r.d.Rest) > 0 }

// Next reads the code of a library. isFunction false: the payload holds
// something else; ok false: it is malformed.
func (r *RDBFunctions) Next() (code []byte, isFunction, ok bool) {
	if r.d.Byte() != rdbFunction {
		return nil, false, false
	}
	code = r.d.string()
	return code, true, !r.d.Failed
}
