package value

// lzfExpand decompresses in and appends the result to out. It fails if that exceeds the capacity of out, all of which
// it may overwrite: copying a fixed number of bytes is faster than copying just enough.
func lzfExpand(out, in []byte, work RDBWork) (_ []byte, ok bool) {
	op := len(out)
	out = out[:cap(out)]
	for {
		read, end, ok := lzfDecode(out, op, op+rdbPieceBytes, in, len(in))
		if !ok {
			return nil, false
		}
		work.did((end - op) / lzfBytesPerStep)
		if in, op = in[read:], end; len(in) == 0 {
			return out[:op], true
		}
	}
}

// The most bytes that one run of LZF, which is literals or a back reference, takes and produces.
const (
	lzfRunInputMax  = 1 + lzfLit
	lzfRunOutputMax = 2 + 7 + 255
)

// lzfDecode decodes whole runs from in to out[op:], until the input position reaches inStop or the output position
// reaches outStop, and returns both positions. out[:op] is the earlier output. lzfDecode may overwrite all of out[op:].
// It fails for a run that is corrupt, or exceeds in or out. REQUIRES: inStop <= len(in).
func lzfDecode(out []byte, op, outStop int, in []byte, inStop int) (inEnd, outEnd int, ok bool) {
	ip := 0
	for ip < inStop && op < outStop {
		ctrl := int(in[ip])
		if ip++; ctrl < lzfLit { // ctrl+1 literals
			n := ctrl + 1
			switch {
			case ip+lzfLit <= len(in) && op+lzfLit <= len(out):
				copy16(out, op, in, ip)
				copy16(out, op+16, in, ip+16)
			case ip+n <= len(in) && op+n <= len(out):
				copy(out[op:], in[ip:ip+n])
			default:
				return 0, 0, false
			}
			ip, op = ip+n, op+n
			continue
		}
		n := ctrl>>5 + 2
		if n == 7+2 && ip < len(in) {
			n += int(in[ip])
			ip++
		}
		if ip >= len(in) {
			return 0, 0, false
		}
		from := op - (ctrl&31)<<8 - int(in[ip]) - 1
		if ip++; from < 0 || op+n > len(out) {
			return 0, 0, false
		}
		if n <= 16 && from+n <= op && op+16 <= len(out) {
			copy16(out, op, out, from)
			op += n
			continue
		}
		for end := op + n; op < end; { // the source may overlap what is written, and so repeat
			op += copy(out[op:end], out[from:op])
		}
	}
	return ip, op, true
}

func copy16(dst []byte, to int, src []byte, from int) {
	b := [16]byte(src[from : from+16])
	*(*[16]byte)(dst[to : to+16]) = b
}
