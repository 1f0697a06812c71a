package strs

import (
	"math"
	"math/bits"
	"slices"

	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/value"
)

// lcsOptions are the options of LCS.
type lcsOptions struct {
	length, idx, withMatchLen bool
	minMatchLen               int64
}

func parseLcsOptions(c *core.Call) (o lcsOptions, ok bool) {
	for i := 3; i < len(c.Args); i++ {
		switch a := c.Args[i]; {
		case core.EqualFold(a, "idx"):
			o.idx = true
		case core.EqualFold(a, "len"):
			o.length = true
		case core.EqualFold(a, "withmatchlen"):
			o.withMatchLen = true
		case core.EqualFold(a, "minmatchlen") && i+1 < len(c.Args):
			i++
			n, isInt := c.ArgInt(i)
			if !isInt {
				return o, false
			}
			o.minMatchLen = max(n, 0)
		default:
			c.Err(core.ErrSyntax)
			return o, false
		}
	}

	if o.idx && o.length {
		c.Err("ERR If you want both the length and indexes, please just use IDX.")
		return o, false
	}
	return o, true
}

var _ = core.Register("lcs", -3, core.ReadOnly|core.CatString, cmdLcs,
	core.KeySpec{Flags: core.KeyRO | core.KeyAccess, Index: 1, Last: 1, Step: 1}).
	Priced(lcsPrice)

func cmdLcs(c *core.Call) {
	var text [2][]byte
	for i := range text {
		rec, found := c.Lookup(c.Args[1+i])
		if !found {
			continue
		}
		if value.TypeOf(rec) != value.TypeString {
			c.Err("ERR The specified keys must contain string values")
			return
		}
		text[i] = rec.Value()
	}

	o, ok := parseLcsOptions(c)
	if !ok {
		return
	}

	a, b := text[0], text[1]
	cells := (uint64(len(a)) + 1) * (uint64(len(b)) + 1)
	// The limit is that of Redis, whose table has a 4-byte length in each cell.
	if cells*4 > uint64(c.StringBytesMax()) {
		c.Err("ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len")
		return
	}
	if c.TooSlow(int(cells / lcsCellsPerStep)) {
		return
	}

	// LEN needs no backtracking table.
	m := lcsFill(c, a, b, !o.length)
	switch {
	case o.idx:
		replyLcsRanges(c, m, o)
	case o.length:
		c.Int(int64(m.length))
	default:
		c.Bulk(m.sequence())
	}
}

// lcsCellsPerStep is the number of cells of the LCS table (pairs of bytes) that count as one step of work.
const lcsCellsPerStep = 32

// lcsMatrix is the backtracking table from which a longest common subsequence of a and b is reconstructed. It stores
// one bit per pair of positions. A table of all lengths would take 32 times as much memory.
type lcsMatrix struct {
	c      *core.Call
	a, b   []byte
	length uint32
	// skipsA has one bit per pair of prefixes. The bit is set if dropping the last byte of a's prefix leaves a longer
	// common subsequence than dropping the last byte of b's prefix.
	skipsA []uint64
}

// cell returns the index of the bit in m.skipsA that belongs to the positions a[i] and b[j].
func (m *lcsMatrix) cell(i, j int) int {
	if len(m.b) <= len(m.a) {
		return i*len(m.b) + j
	}
	return j*len(m.a) + i
}

// lcsFill computes the length of the longest common subsequence of a and b and, if needsWay is true, the backtracking
// table.
//
// The bit-parallel algorithm (Crochemore et al., 2001) keeps one row, which runs along the shorter string, and
// computes 64 cells at a time. A bit of the row is 0 where the length grows from the previous cell. A carry of the
// addition marks a cell whose length has grown from the previous row.
func lcsFill(c *core.Call, a, b []byte, needsWay bool) *lcsMatrix {
	m := &lcsMatrix{c: c, a: a, b: b}
	long, short, aIsLong := a, b, len(b) <= len(a)
	if !aIsLong {
		long, short = b, a
	}
	if needsWay {
		m.skipsA = make([]uint64, len(a)*len(b)/64+2)
	}

	words := (len(short) + 63) / 64
	places, matches := lcsMatches(short, words)
	row := slices.Repeat([]uint64{math.MaxUint64}, words)
	for i, x := range long {
		carry := uint64(0)
		for w, match := range matches[places[x]:][:words] {
			var sum uint64
			above := row[w]
			sum, carry = bits.Add64(above, above&match, carry)
			row[w] = sum | above&^match
			if !needsWay {
				continue
			}

			skips := ^row[w]
			if !aIsLong {
				skips = above&match | above&^sum
			}
			m.setSkips(i*len(short)+64*w, skips, len(short)-64*w)
		}
		c.CountSteps(1 + len(short)/lcsCellsPerStep)
	}

	for _, w := range row {
		m.length += uint32(bits.OnesCount64(^w))
	}
	return m
}

// lcsMatches builds, for each byte value x, a bitmap of the positions at which x occurs in s. The bitmap of x is
// matches[places[x]:][:words].
func lcsMatches(s []byte, words int) (places [256]int32, matches []uint64) {
	size := words // the first words are for the bytes that s lacks
	for _, x := range s {
		if places[x] == 0 {
			places[x] = int32(size)
			size += words
		}
	}
	matches = make([]uint64, size)
	for j, x := range s {
		matches[int(places[x])+j/64] |= 1 << (j % 64)
	}
	return places, matches
}

// setSkips stores the lowest min(n, 64) bits of skips in m.skipsA, starting at the bit index cell.
func (m *lcsMatrix) setSkips(cell int, skips uint64, n int) {
	skips &= 1<<uint(n) - 1
	word, shift := uint(cell)/64, uint(cell)%64
	m.skipsA[word] |= skips << shift
	m.skipsA[word+1] |= skips >> 1 >> (63 - shift)
}

// back walks backwards through one longest common subsequence, and calls f with the positions of each of its bytes in
// m.a and m.b.
func (m *lcsMatrix) back(f func(i, j int)) {
	i, j := len(m.a), len(m.b)
	for i > 0 && j > 0 {
		m.c.CountSteps(1)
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

// lcsRange is a substring that both inputs of LCS share, given by its inclusive start and end offsets in each input.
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

func replyLcsRanges(c *core.Call, m *lcsMatrix, o lcsOptions) {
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

func lcsPrice(h *core.Pricer, _ *core.Command, args [][]byte) int {
	const byteSteps = 64 // Pricer.SizeOf counts this many bytes of a string as one step.
	return core.StepsTimes(h.SizeOf(args[1])+1, (h.SizeOf(args[2])+1)*byteSteps/8)
}
