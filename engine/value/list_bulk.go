package value

// FillBack appends the leading values to the list's last block and returns how many it appended. It stops at the first
// value that is longer than 256 bytes or does not fit. Unlike repeated PushBack calls, it grows the block at most
// once.
func (l *List) FillBack(values [][]byte) (n int) {
	const shortMax = 256
	last := len(l.blocks()) - 1
	if last < 0 || l.blocks()[last].shared != nil {
		return 0
	}

	b, size := l.blocks()[last], 0
	room := l.limits.bytes - packOverhead - b.size()
	most := min(len(values), l.limits.count-b.n)
	for ; n < most && len(values[n]) <= shortMax; n++ {
		grown := size + elementSize(values[n])
		if grown > room {
			break
		}
		size = grown
	}
	if n == 0 {
		return 0
	}

	b = l.mutable(last)
	l.openTail(b, size)
	buf := b.buf
	for _, v := range values[:n] {
		buf = appendElement(buf, v)
	}

	b.buf, b.n = buf, b.n+n
	l.count += n
	l.bytes += size
	return n
}
