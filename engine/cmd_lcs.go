package engine

import (
	"github.com/laurocaetano/foxtail/engine/value"
)

// lcsOptions are the options of LCS.
type lcsOptions struct {
	length, idx, withMatchLen bool
	minMatchLen               int64
}

func (c *Call) parseLcsOptions() (o lcsOptions, ok bool) {
	for i := 3; i < len(c.Args); i++ {
		switch a := c.Args[i]; {
		case EqualFold(a, "idx"):
			o.idx = true
		case EqualFold(a, "len"):
			o.length = true
		case EqualFold(a, "withmatchlen"):
			o.withMatchLen = true
		case EqualFold(a, "minmatchlen") && i+1 < len(c.Args):
			i++
			n, isInt := c.ArgInt(i)
			if !isInt {
				return o, false
			}
			o.minMatchLen = max(n, 0)
		default:
			c.Err(ErrSyntax)
			return o, false
		}
	}
	if o.idx && o.length {
		c.Err("ERR If you want both the length and indexes, please just use IDX.")
		return o, false
	}
	return o, true
}

var _ = command("lcs", -3, ReadOnly|CatString, cmdLcs, KeySpec{Flags: KeyRO | KeyAccess, Index: 1, Last: 1, Step: 1}).priced(lcsPrice)

func cmdLcs(c *Call) {
	var text [2][]byte
	for i := range text {
		rec, found := c.find(c.Args[1+i])
		if !found {
			continue
		}
		if value.TypeOf(rec) != value.TypeString {
			c.Err("ERR The specified keys must contain string values")
			return
		}
		text[i] = rec.Value()
	}
	o, ok := c.parseLcsOptions()
	if !ok {
		return
	}
	a, b := text[0], text[1]
	cells := (uint64(len(a)) + 1) * (uint64(len(b)) + 1)
	if cells*4 > uint64(c.e.opt.StringBytesMax) {
		c.Err("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
		return
	}
	if c.tooSlow(int(cells / lcsCellsPerStep)) {
		return
	}
	m := lcsFill(c, a, b)
	switch {
	case o.idx:
		c.replyLcsRanges(m, o)
	case o.length:
		c.Int(int64(m.length))
	default:
		c.Bulk(m.sequence())
	}
}

// lcsCellsPerStep is how many pairs of bytes are compared in the time for one element.
const lcsCellsPerStep = 32

// lcsMatrix holds the way to one longest common subsequence of a and b. One bit for each pair of positions is enough
// for that: a table of all lengths would take 32 times as much memory.
type lcsMatrix struct {
	c      *Call
	a, b   []byte
	length uint32
	skipsA []uint64 // whether leaving out the last byte of a prefix of a gives a longer result than that of b
}

// cell returns the number of the bit for a[i] and b[j].
func (m *lcsMatrix) cell(i, j int) int {
	if len(m.b) <= len(m.a) {
		return i*len(m.b) + j
	}
	return j*len(m.a) + i
}

// lcsFill keeps one row of lengths, which runs along the shorter string.
func lcsFill(c *Call, a, b []byte) *lcsMatrix {
	m := &lcsMatrix{c: c, a: a, b: b, skipsA: make([]uint64, len(a)*len(b)/64+1)}
	long, short, aIsLong := a, b, len(b) <= len(a)
	if !aIsLong {
		long, short = b, a
	}
	row, cell := make([]uint32, len(short)), 0
	for _, x := range long {
		var left, diagonal uint32
		for j, y := range short {
			above := row[j]
			if aIsLong && above > left || !aIsLong && left > above {
				m.skipsA[cell/64] |= 1 << (cell % 64)
			}
			if left = max(above, left); x == y {
				left = diagonal + 1
			}
			row[j], diagonal, cell = left, above, cell+1
		}
		m.length = left
		c.did(1 + len(short)/lcsCellsPerStep)
	}
	return m
}

// back walks along one longest common subsequence from its end, and calls f for
// each pair of equal positions.
func (m *lcsMatrix) back(f func(i, j int)) {
	i, j := len(m.a), len(m.b)
	for i > 0 && j > 0 {
		m.c.did(1)
		switch cell := m.cell(i-1, j-1); {
		case m.a[i-1] == m.b[j-1]:
			i, j = i-1, j-1
			f(i, j)
		case m.skipsA[cell/64]>>(cell%64)&1 != 0:
			i--
		default:
			j--
		}
	}
}

func (m *lcsMatrix) sequence() []byte {
	n := m.length
	out := make([]byte, n)
	m.back(func(i, _ int) {
		n--
		out[n] = m.a[i]
	})
	return out
}

// lcsRange is a run of equal bytes, ends included.
type lcsRange struct{ aStart, aEnd, bStart, bEnd int }

// ranges returns the runs of equal bytes of one longest common subsequence, the
// last run first.
func (m *lcsMatrix) ranges() []lcsRange {
	var runs []lcsRange
	m.back(func(i, j int) {
		if n := len(runs); n > 0 && runs[n-1].aStart == i+1 && runs[n-1].bStart == j+1 {
			runs[n-1].aStart, runs[n-1].bStart = i, j
			return
		}
		runs = append(runs, lcsRange{i, i, j, j})
	})
	return runs
}

func (c *Call) replyLcsRanges(m *lcsMatrix, o lcsOptions) {
	runs := m.ranges()
	kept := runs[:0]
	for _, r := range runs {
		if int64(r.aEnd-r.aStart+1) >= o.minMatchLen {
			kept = append(kept, r)
		}
	}
	c.Map(2)
	c.BulkString("matches")
	c.Array(len(kept))
	for _, r := range kept {
		if o.withMatchLen {
			c.Array(3)
		} else {
			c.Array(2)
		}
		c.Array(2)
		c.Int(int64(r.aStart))
		c.Int(int64(r.aEnd))
		c.Array(2)
		c.Int(int64(r.bStart))
		c.Int(int64(r.bEnd))
		if o.withMatchLen {
			c.Int(int64(r.aEnd - r.aStart + 1))
		}
	}
	c.BulkString("len")
	c.Int(int64(m.length))
}
