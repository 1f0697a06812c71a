package wire

// PeekKeys appends the first arguments of the next complete commands to keys, up to its capacity. It consumes nothing,
// and stops at the first command that is incomplete, inline or without arguments.
func (in *Input) PeekKeys(keys [][]byte) [][]byte {
	buf := in.buf
	at := in.pos
	// If the parser is inside a command, in.pos is not at the start of one.
	if in.left != 0 {
		return keys
	}

	for len(keys) < cap(keys) {
		n, i := peekLength(buf, at, '*')
		if n < 2 {
			break
		}

		var key []byte
		for arg := range n {
			var size int
			if size, i = peekLength(buf, i, '$'); size < 0 || size > len(buf)-i-2 {
				return keys
			}
			if arg == 1 {
				key = buf[i : i+size]
			}
			i += size + 2
		}

		keys = append(keys, key)
		at = i
	}
	return keys
}

// peekLength reads a header of at most four digits; -1 for anything else.
func peekLength(buf []byte, at int, mark byte) (n, next int) {
	if at >= len(buf) || buf[at] != mark {
		return -1, at
	}
	for i := at + 1; i < len(buf) && i <= at+5; i++ {
		c := buf[i] - '0'
		if c > 9 {
			if buf[i] != '\r' || i == at+1 {
				break
			}
			return n, i + 2
		}
		n = n*10 + int(c)
	}
	return -1, at
}
