package bitmaps

import (
	"math"
	"math/bits"

	"github.com/laurocaetano/foxtail/engine/internal/bytekernel"
	"github.com/laurocaetano/foxtail/engine/internal/commands/elements"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
)

var _ = core.Register("bitrangeintarray", -4, core.ReadOnly|core.CatBitmap, cmdBitrangeintarray,
	core.KeyAt(1, core.KeyRO|core.KeyAccess)).WalksKeys(1).SinceLevel(feature.Bitrangeintarray)

// bitQuery holds the parsed arguments of BITRANGEINTARRAY, which lists the offsets of the set or clear bits in a
// range.
type bitQuery struct {
	start, end int64 // start and end are the range arguments. Negative values count from the end of the string.
	inBits     bool  // inBits is true if start and end count bits, and false if they count bytes.
	limit      int64
	flip       byte // flip is XORed with each byte: 0xff to find clear bits (ZEROS), or 0 to find set bits.
}

func cmdBitrangeintarray(c *core.Call) {
	q, ok := parseBitQuery(c)
	if !ok {
		return
	}
	val, _, ok := c.GetString(c.Args[1])
	if !ok {
		return
	}

	from, to := q.span(len(val))
	if c.TooSlow(int((to - from) / 8 / core.BytesPerStep)) {
		return
	}

	// The reply begins with the number of offsets, so a first pass only counts the matches.
	n := int64(0)
	q.eachByte(c, val, from, to, func(_ int64, matches byte) bool {
		n += int64(bits.OnesCount8(matches))
		return n < q.limit && n <= elements.RepliesMax
	})
	// A byte range returns all matches of the last byte, even beyond LIMIT, so that the client can resume at the next
	// byte.
	if q.inBits {
		n = min(n, q.limit)
	}

	if n > elements.RepliesMax {
		c.Err("ERR the range has too many offsets for one reply: use LIMIT")
		return
	}
	if c.TooSlow(int(n + (to-from)/8/core.BytesPerStep)) {
		return
	}

	c.Array(int(n))
	q.eachByte(c, val, from, to, func(at int64, matches byte) bool {
		for ; matches != 0 && n > 0; n-- {
			bit := bits.LeadingZeros8(matches)
			c.Int(at + int64(bit))
			c.CountSteps(1)
			matches &^= 0x80 >> bit
		}
		return n > 0
	})
}

// parseBitQuery parses BITRANGEINTARRAY key start end [BYTE | BIT] [LIMIT count] [ZEROS]. If ok is false, parseBitQuery
// has replied with an error.
func parseBitQuery(c *core.Call) (q bitQuery, ok bool) {
	if q.start, ok = c.ArgInt(2); !ok {
		return q, false
	}
	if q.end, ok = c.ArgInt(3); !ok {
		return q, false
	}

	q.limit = math.MaxInt64
	for i := 4; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "bit"), c.ArgIs(i, "byte"):
			q.inBits = c.ArgIs(i, "bit")
		case c.ArgIs(i, "zeros"):
			// Each byte is XORed with flip, so that the search for set bits finds the clear bits.
			q.flip = 0xff
		case c.ArgIs(i, "limit") && i+1 < len(c.Args):
			i++
			if q.limit, ok = c.ArgInt(i); !ok {
				return q, false
			}
			if q.limit < 0 {
				c.Err("ERR LIMIT can't be negative")
				return q, false
			}
		default:
			c.Err(core.ErrSyntax)
			return q, false
		}
	}
	return q, true
}

// span returns the first and last bit offset of the query's range in a string of size bytes, by the rules of BITCOUNT.
// For an empty range, the first offset lies in a later byte than the last offset.
func (q *bitQuery) span(size int) (from, to int64) {
	from, to = q.start, q.end
	total := int64(size)
	if q.inBits {
		total *= 8
	}
	if from < 0 {
		from = max(from+total, 0)
	}
	if to < 0 {
		to = max(to+total, 0)
	}
	switch to = min(to, total-1); {
	case from > to, q.start < 0 && q.end < q.start, q.limit == 0:
		return 8, 0
	case q.inBits:
		return from, to
	}
	return from * 8, to*8 + 7
}

// eachByte calls f for each byte of val that has matching bits, within the bit offsets [from, to], until f returns
// false. f receives the offset of the byte's first bit and a mask of the matching bits.
func (q *bitQuery) eachByte(c *core.Call, val []byte, from, to int64, f func(at int64, matches byte) bool) {
	for i, last := from>>3, to>>3; i <= last; i++ {
		if i%core.BytesPerStep == 0 {
			c.CountSteps(4)
		}

		matches := val[i] ^ q.flip
		if matches == 0 {
			// Skip further bytes without a match, but stop at the next multiple of BytesPerStep, where work is counted.
			i += int64(bytekernel.Span(val[i+1:min(last+1, (i/core.BytesPerStep+1)*core.BytesPerStep)], q.flip))
			continue
		}

		// The first and last byte may have bits outside the range.
		if i == from>>3 {
			matches &= 0xff >> (from & 7)
		}
		if i == last {
			matches &= 0xff << (7 - to&7)
		}
		if !f(i*8, matches) {
			return
		}
	}
}
