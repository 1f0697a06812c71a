package lzf

// Decode decodes whole runs from in to out[op:], until the input position reaches inStop or the output position
// reaches outStop, and returns both positions. out[:op] is the earlier output. Decode may overwrite all of out[op:].
// It fails for a run that is corrupt, or exceeds in or out. REQUIRES: inStop <= len(in).
func Decode(out []byte, op, outStop int, in []byte, inStop int) (inEnd, outEnd int, ok bool) {
	ip := 0
	for ip < inStop && op < outStop {
		ctrl := int(in[ip])
		ip++
		if ctrl < LiteralsMax { // ctrl+1 literals
			n := ctrl + 1
			switch {
			case ip+LiteralsMax <= len(in) && op+LiteralsMax <= len(out):
				// Both buffers have room, so copy a fixed size for speed. The bytes beyond n do not count as output.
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

		// The run is a back reference. The top three bits of ctrl hold the length minus 2, and the value 7 means that
		// the next byte adds to the length. The low five bits and one more byte hold the distance minus 1.
		n := ctrl>>5 + 2
		if n == 7+2 && ip < len(in) {
			n += int(in[ip])
			ip++
		}
		if ip >= len(in) {
			return 0, 0, false
		}
		from := op - (ctrl&31)<<8 - int(in[ip]) - 1
		ip++
		if from < 0 || op+n > len(out) {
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
