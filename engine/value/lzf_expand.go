package value

// lzfExpand decompresses in and appends the result to out. It fails if that exceeds the capacity of out, all of which
// it may overwrite: copying a fixed number of bytes is faster than copying just enough.
func lzfExpand(out, in []byte, work RDBWork) (_ []byte, ok bool) {
	op, reported := len(out), len(out)
	out = out[:cap(out)]
	for ip := 0; ip < len(in); {
		if op-reported >= rdbPieceBytes {
			work.did((op - reported) / lzfBytesPerStep)
			reported = op
		}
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
				return nil, false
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
			return nil, false
		}
		from := op - (ctrl&31)<<8 - int(in[ip]) - 1
		if ip++; from < 0 || op+n > len(out) {
			return nil, false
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
	work.did((op - reported) / lzfBytesPerStep)
	return out[:op], true
}

func copy16(dst []byte, to int, src []byte, from int) {
	b := [16]byte(src[from : from+16])
	*(*[16]byte)(dst[to : to+16]) = b
}
