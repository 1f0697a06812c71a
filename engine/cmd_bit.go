package engine

import (
	"slices"
	"strings"

	"encoding/binary"
	"iter"
	"math/bits"

	"github.com/laurocaetano/foxtail/engine/value"
)

// Commands on the bits of strings. Bit 0 is the highest of the first byte.

const (
	errBitOffset Error = "ERR bit offset is not an integer or out of range"
	errBitValue  Error = "ERR bit is not an integer or out of range"
)

// argBitOffset reads argument i as a bit number. If hash is set, "#n" is the
// n-th field of that many bits. If it returns false, it has replied with an
// error.
func (c *Call) argBitOffset(i int, hash bool, width int) (int64, bool) {
	text, unit := c.Args[i], int64(1)
	if hash && len(text) > 0 && text[0] == '#' {
		text, unit = text[1:], int64(width)
	}
	n, ok := value.ParseInt(text)
	if !ok || n < 0 || n > c.e.opt.StringBytesMax*8/unit || n*unit+int64(width)-1 >= c.e.opt.StringBytesMax*8 {
		c.Err(errBitOffset)
		return 0, false
	}
	return n * unit, true
}

// growString makes a string at least n bytes long, filled up with zeros. The
// caller may write to the bytes until the next change of the database.
func (c *Call) growString(key []byte, n int) []byte {
	c.WriteString(key, c.Exists(key), n, nil)
	val, _ := c.space().Extend(key, n, value.StringRaw, c.e.entry.index)
	return val
}

func bitAt(b []byte, i int64) int64 {
	if i>>3 >= int64(len(b)) {
		return 0
	}
	return int64(b[i>>3] >> (7 - uint(i&7)) & 1)
}

var _ = command("setbit", 4, Write|DenyOOM|Cheap|CatBitmap, cmdSetbit, KeyAt(1, KeyRW|KeyAccess|KeyUpdate)).verbatim().
	multiplies(func(c *Call) bool {
		bit, _ := value.ParseInt(c.Args[2])
		return extendsString(c, bit/8+1)
	})

func cmdSetbit(c *Call) {
	i, ok := c.argBitOffset(2, false, 1)
	if !ok {
		return
	}
	on, isInt := value.ParseInt(c.Args[3])
	if !isInt || on != 0 && on != 1 {
		c.Err(errBitValue)
		return
	}
	key := c.Args[1]
	val, _, ok := c.GetString(key)
	if !ok || !growsString(c, len(val), int(i>>3)+1) {
		return
	}
	old := bitAt(val, i)
	if old == on && i>>3 < int64(len(val)) { // nothing changes, so no event
		c.Int(old)
		return
	}
	b := c.growString(key, int(i>>3)+1)
	mask := byte(1) << (7 - uint(i&7))
	b[i>>3] &^= mask
	if on == 1 {
		b[i>>3] |= mask
	}
	c.Notify(NotifyString, "setbit", key)
	c.Int(old)
}

var _ = command("getbit", 3, ReadOnly|Fast|CatBitmap, cmdGetbit, KeyAt(1, KeyRO|KeyAccess))

func cmdGetbit(c *Call) {
	i, ok := c.argBitOffset(2, false, 1)
	if !ok {
		return
	}
	if val, _, ok := c.GetString(c.Args[1]); ok {
		c.Int(bitAt(val, i))
	}
}

// bitRange is the part of a string that BITCOUNT or BITPOS looks at, in bits.
// The end is included.
type bitRange struct {
	from, to int64
	endGiven bool
}

// argBitRange reads [start [end [BYTE|BIT]]] from argument i on. In an empty
// range, from is above to. For BITCOUNT, counts makes a start without an end a
// syntax error below level 4, and a range that ends before it starts is empty whatever the
// string holds.
func (c *Call) argBitRange(i, size int, counts bool) (r bitRange, ok bool) {
	n := len(c.Args) - i
	total := int64(size)
	if n == 0 {
		return bitRange{from: 0, to: total*8 - 1}, true
	}
	if n > 3 || counts && n < 2 && c.e.entry.level < 4 {
		c.Err(ErrSyntax)
		return r, false
	}
	start, ok := c.ArgInt(i)
	if !ok {
		return r, false
	}
	asBits := n == 3 && c.ArgIs(i+2, "bit")
	badUnit := n == 3 && !asBits && !c.ArgIs(i+2, "byte")
	if badUnit && !counts {
		c.Err(ErrSyntax)
		return r, false
	}
	if asBits {
		total *= 8
	}
	end := total - 1
	if r.endGiven = n >= 2; r.endGiven {
		if end, ok = c.ArgInt(i + 1); !ok {
			return r, false
		}
	}
	if counts && r.endGiven && start < 0 && end < 0 && start > end && (!badUnit || c.e.entry.level < 4) {
		return bitRange{from: 1, to: 0}, true
	}
	if badUnit {
		c.Err(ErrSyntax)
		return r, false
	}
	if start < 0 {
		start = max(start+total, 0)
	}
	if end < 0 {
		end = max(end+total, 0)
	}
	end = min(end, total-1)
	switch {
	case start > end:
		r.from, r.to = 1, 0
	case asBits:
		r.from, r.to = start, end
	default:
		r.from, r.to = start*8, end*8+7
	}
	return r, true
}

// isBitRange checks the arguments of a range before the key is looked at, from level 4 on: so they are wrong whatever
// it holds. If it returns false, it has replied with an error.
func (c *Call) isBitRange(i int, counts bool) bool {
	if c.e.entry.level < 4 {
		return true
	}
	_, ok := c.argBitRange(i, 0, counts)
	return ok
}

var _ = command("bitcount", -2, ReadOnly|CatBitmap, cmdBitcount, KeyAt(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdBitcount(c *Call) {
	if !c.isBitRange(2, true) {
		return
	}
	val, found, ok := c.GetString(c.Args[1])
	if !ok {
		return
	}
	if !found {
		c.Int(0)
		return
	}
	r, ok := c.argBitRange(2, len(val), true)
	if !ok || c.tooSlow(int((r.to-r.from)/8/bytesPerStep)) {
		return
	}
	n := int64(0)
	for from, to := range r.pieces(c) {
		n += countBits(val, from, to)
	}
	c.Int(n)
}

// pieceBytes is how many bytes of a bitmap a command handles before it counts its steps.
const pieceBytes = 16 << 10

// pieces divides the range, and counts the steps for each piece.
func (r bitRange) pieces(c *Call) iter.Seq2[int64, int64] {
	return func(yield func(from, to int64) bool) {
		for from := r.from; from <= r.to && yield(from, min(from+8*pieceBytes-1, r.to)); from += 8 * pieceBytes {
			c.did(stepsFor(pieceBytes))
		}
	}
}

// countBits counts the ones between two bits, both included.
func countBits(b []byte, from, to int64) int64 {
	if from > to {
		return 0
	}
	first, last := from>>3, to>>3
	head, tail := byte(0xff)>>uint(from&7), byte(0xff)<<uint(7-to&7)
	if first == last {
		return int64(bits.OnesCount8(b[first] & head & tail))
	}
	n := bits.OnesCount8(b[first]&head) + bits.OnesCount8(b[last]&tail)
	b = b[first+1 : last]
	for ; len(b) >= 8; b = b[8:] {
		n += bits.OnesCount64(binary.LittleEndian.Uint64(b))
	}
	for _, c := range b {
		n += bits.OnesCount8(c)
	}
	return int64(n)
}

var _ = command("bitpos", -3, ReadOnly|CatBitmap, cmdBitpos, KeyAt(1, KeyRO|KeyAccess)).walksKeys(1)

func cmdBitpos(c *Call) {
	bit, ok := c.ArgInt(2)
	if !ok {
		return
	}
	if bit != 0 && bit != 1 {
		c.Err("ERR The bit argument must be 1 or 0.")
		return
	}
	if !c.isBitRange(3, false) {
		return
	}
	val, found, ok := c.GetString(c.Args[1])
	if !ok {
		return
	}
	if !found {
		c.Int(-bit)
		return
	}
	r, ok := c.argBitRange(3, len(val), false)
	if !ok || c.tooSlow(int((r.to-r.from)/8/bytesPerStep)) {
		return
	}
	for from, to := range r.pieces(c) {
		if pos, hit := findBit(val, bit, from, to); hit {
			c.Int(pos)
			return
		}
	}
	if r.from > r.to || bit == 1 || r.endGiven {
		c.Int(-1)
	} else {
		c.Int(int64(len(val)) * 8) // after the string all bits are 0
	}
}

func findBit(b []byte, bit, from, to int64) (int64, bool) {
	skip := byte(0xff) // a byte without the bit
	if bit == 1 {
		skip = 0
	}
	for i := from; i <= to; {
		if i&7 == 0 && b[i>>3] == skip {
			i += 8
			continue
		}
		if bitAt(b, i) == bit {
			return i, true
		}
		i++
	}
	return 0, false
}

var _ = command("bitop", -4, Write|DenyOOM|CatBitmap, cmdBitop,
	KeyAt(2, KeyOW|KeyUpdate), KeysFrom(3, KeyRO|KeyAccess)).walksKeys(1).verbatim().multiplies(nil)

// bitop combines strings: fold the first with each of the others, or if first is not nil, the others with
// each other, and their result with the first.
type bitop struct {
	name  string
	level int
	fold  func(x, y byte) byte
	first func(x, others byte) byte
}

func bitOr(x, y byte) byte { return x | y }

var bitops = []bitop{
	{name: "and", fold: func(x, y byte) byte { return x & y }},
	{name: "or", fold: bitOr},
	{name: "xor", fold: func(x, y byte) byte { return x ^ y }},
	{name: "not"},
	{name: "one", level: 2},
	{name: "diff", level: 2, fold: bitOr, first: func(x, others byte) byte { return x &^ others }},
	{name: "diff1", level: 2, fold: bitOr, first: func(x, others byte) byte { return others &^ x }},
	{name: "andor", level: 2, fold: bitOr, first: func(x, others byte) byte { return x & others }},
}

// combine returns the result, which has so many bytes. A shorter source continues with zeros.
func (op *bitop) combine(c *Call, size int, sources [][]byte) []byte {
	result, padded, twice := make([]byte, size), make([]byte, min(size, pieceBytes)), []byte(nil)
	if op.name == "one" {
		twice = make([]byte, len(padded))
	}
	for from := 0; from < size; from += pieceBytes {
		piece := result[from:min(from+pieceBytes, size)]
		op.combinePiece(piece, twice, len(sources), func(i int) []byte {
			c.did(1 + len(piece)/bitopBytesPerStep)
			if s := sources[i]; len(s) >= from+len(piece) {
				return s[from:][:len(piece)]
			}
			clear(padded[copy(padded, sources[i][min(from, len(sources[i])):]):])
			return padded[:len(piece)]
		})
	}
	return result
}

// bitopBytesPerStep is how many bytes BITOP combines in the time for one element.
const bitopBytesPerStep = 64

// combinePiece sets a piece of the result. source returns the same piece of one of the n sources, which is valid until
// the next call. twice is memory for the operation ONE.
func (op *bitop) combinePiece(result, twice []byte, n int, source func(i int) []byte) {
	if op.name == "one" {
		clear(twice)
		for s := range n {
			for i, b := range source(s) {
				result[i], twice[i] = result[i]|b, twice[i]|result[i]&b
			}
		}
		for i := range result {
			result[i] &^= twice[i]
		}
		return
	}
	folded := 0
	if op.first != nil {
		folded = 1
	}
	copy(result, source(folded))
	for s := folded + 1; s < n; s++ {
		for i, b := range source(s) {
			result[i] = op.fold(result[i], b)
		}
	}
	if op.first != nil {
		for i, b := range source(0) {
			result[i] = op.first(b, result[i])
		}
	}
	for i := 0; op.name == "not" && i < len(result); i++ {
		result[i] = ^result[i]
	}
}

func cmdBitop(c *Call) {
	at := slices.IndexFunc(bitops, func(op bitop) bool { return c.ArgIs(1, op.name) && op.level <= c.e.entry.level })
	if at < 0 {
		c.Err(ErrSyntax)
		return
	}
	op := &bitops[at]
	if op.name == "not" && len(c.Args) != 4 {
		c.Err("ERR BITOP NOT must be called with a single source key.")
		return
	}
	if op.first != nil && len(c.Args) < 5 {
		c.Err(Error("ERR BITOP " + strings.ToUpper(op.name) + " must be called with at least two source keys."))
		return
	}
	sources := make([][]byte, len(c.Args)-3)
	size := 0
	for i, key := range c.Args[3:] {
		var ok bool
		if sources[i], _, ok = c.GetString(key); !ok {
			return
		}
		size = max(size, len(sources[i]))
		c.did(1)
	}
	to := c.Args[2]
	if size == 0 {
		if c.Delete(to) {
			c.Notify(NotifyGeneric, "del", to)
		}
		c.Int(0)
		return
	}
	if !affords(c, cost(size/bitopBytesPerStep, len(sources))) || !c.fits(2*size) { // the keyspace copies the result
		return
	}
	result := op.combine(c, size, sources)
	c.setString(to, result, value.StringRaw, noTTL, false)
	c.Notify(NotifyString, "set", to)
	c.Int(int64(size))
}
