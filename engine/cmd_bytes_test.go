package engine

import (
	"fmt"
	"math/big"
	"math/rand/v2"
	"testing"
)

func randomBytes(r *rand.Rand, n, values int) []byte {
	b := make([]byte, n)
	for i := range b {
		b[i] = byte(r.IntN(values))
	}
	return b
}

// Sources end before, at and after the end of a piece.
func TestBitopEqualsItsDefinition(t *testing.T) {
	r, n := rand.New(rand.NewPCG(1, 1)), newNode(t)
	sizes := []int{0, 1, 70, pieceBytes - 1, pieceBytes, pieceBytes + 1, pieceBytes + 100}
	for round := range 96 {
		op, count := bitops[round%len(bitops)].name, 1+r.IntN(4)
		if op == "not" {
			count = 1
		} else if bitops[round%len(bitops)].last != nil {
			count++
		}
		line, sources, size := "BITOP "+op+" result", make([][]byte, count), 0
		for i := range sources {
			sources[i] = randomBytes(r, max(sizes[r.IntN(len(sizes))], 1-i), 256)
			n.do(append(args(fmt.Sprint("SET s", i)), sources[i]))
			line, size = fmt.Sprint(line, " s", i), max(size, len(sources[i]))
		}
		want := make([]byte, size)
		for i := range want {
			want[i] = bitopOfBytes(op, sources, i)
		}
		n.do(args(line))
		if n.do(args("GET result")) != fmt.Sprintf("$%d\r\n%s\r\n", size, want) {
			t.Fatalf("round %d: %s has another result", round, line)
		}
	}
}

func bitopOfBytes(op string, sources [][]byte, at int) byte {
	var first, others, odd, twice byte
	all := byte(0xff)
	for i, s := range sources {
		var b byte
		if at < len(s) {
			b = s[at]
		}
		all, odd, twice = all&b, odd^b, twice|(first|others)&b
		if i == 0 {
			first = b
		} else {
			others |= b
		}
	}
	switch op {
	case "and":
		return all
	case "or":
		return first | others
	case "xor":
		return odd
	case "not":
		return ^first
	case "one":
		return odd &^ twice
	case "diff":
		return first &^ others
	case "diff1":
		return others &^ first
	}
	return first & others
}

func TestBitRangesEqualSingleBits(t *testing.T) {
	r := rand.New(rand.NewPCG(2, 2))
	for round := range 3000 {
		b, bit := make([]byte, 1+r.IntN(1<<r.IntN(9))), int64(round%2)
		for i := range b {
			if b[i] = byte(bit - 1); r.IntN(len(b)) == 0 {
				b[i] ^= 1 << r.IntN(8)
			}
		}
		from := r.Int64N(8 * int64(len(b)))
		to, ones, first := from+r.Int64N(8*int64(len(b))-from), int64(0), int64(-1)
		for i := to; i >= from; i-- {
			if ones += bitAt(b, i); bitAt(b, i) == bit {
				first = i
			}
		}
		pos, found := findBit(b, bit, from, to)
		if found != (first >= 0) || found && pos != first || countBits(b, from, to) != ones {
			t.Fatalf("%x, %d to %d: bit %d is at %d, %t, want %d; %d ones", b, from, to, bit, pos, found, first, ones)
		}
	}
}

func TestBitFieldsEqualSingleBits(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	for width := int64(1); width <= 64; width++ {
		for offset := range int64(17) {
			f := bitField{signed: width == 64 || offset%2 == 0, width: int(width), offset: offset}
			old, val := randomBytes(r, int(offset+width+7)/8+r.IntN(2), 256), int64(r.Uint64())
			short, want := old[:r.IntN(len(old)+1)], int64(0)
			for i := range width {
				if want = want<<1 | bitAt(short, offset+i); i == 0 && f.signed {
					want = -want
				}
			}
			if got := f.read(short); got != want {
				t.Fatalf("%+v of %x is %d, want %d", f, short, got, want)
			}
			b := append([]byte(nil), old...)
			f.write(b, val)
			for i := range 8 * int64(len(b)) {
				if want = bitAt(old, i); i >= offset && i < offset+width {
					want = val >> (offset + width - 1 - i) & 1
				}
				if bitAt(b, i) != want {
					t.Fatalf("%+v: writing %x into %x gives %x", f, val, old, b)
				}
			}
		}
	}
}

// The way through a table of all lengths decides which of the longest subsequences is replied.
func TestLcsEqualsTheFullTable(t *testing.T) {
	r, n := rand.New(rand.NewPCG(4, 4)), newNode(t)
	sizes := []int{0, 1, 5, 63, 64, 65, 128, 200}
	for round := range 4 * len(sizes) * len(sizes) {
		letters := 2 << r.IntN(8)
		a, b := randomBytes(r, sizes[round%len(sizes)], letters), randomBytes(r, sizes[round/8%len(sizes)], letters)
		var lengths [201][201]uint8
		for i := range a {
			for j := range b {
				if lengths[i+1][j+1] = max(lengths[i][j+1], lengths[i+1][j]); a[i] == b[j] {
					lengths[i+1][j+1] = lengths[i][j] + 1
				}
			}
		}
		want := make([]byte, lengths[len(a)][len(b)])
		for i, j := len(a), len(b); i > 0 && j > 0; {
			switch {
			case a[i-1] == b[j-1]:
				i, j = i-1, j-1
				want[lengths[i][j]] = a[i]
			case lengths[i-1][j] > lengths[i][j-1]:
				i--
			default:
				j--
			}
		}
		n.do(append(args("MSET a"), a, []byte("b"), b))
		got := n.do(args("LCS a b")) + n.do(args("LCS a b LEN"))
		if got != fmt.Sprintf("$%d\r\n%s\r\n:%[1]d\r\n", len(want), want) {
			t.Fatalf("%x and %x: %q, want %q", a, b, got, want)
		}
	}
}

func TestIncrexOfIntegersNearTheLimits(t *testing.T) {
	n, numbers := newNode(t), []int64{-1 << 63, -1<<63 + 1, -1, 0, 1, 1<<63 - 2, 1<<63 - 1}
	for i := range 7 * 7 * 7 * 7 {
		old, by, least, most := numbers[i%7], numbers[i/7%7], numbers[i/49%7], numbers[i/343]
		if least > most {
			continue
		}
		sum := new(big.Int).Add(big.NewInt(old), big.NewInt(by))
		if sum.Cmp(big.NewInt(most)) > 0 {
			sum.SetInt64(most)
		} else if sum.Cmp(big.NewInt(least)) < 0 {
			sum.SetInt64(least)
		}
		added := new(big.Int).Sub(sum, big.NewInt(old))
		want := fmt.Sprintf("*2\r\n:%v\r\n:%v\r\n", sum, added)
		if !added.IsInt64() {
			want = "-ERR increment or decrement would overflow\r\n"
		}
		n.do(args(fmt.Sprint("SET k ", old)))
		line := fmt.Sprintf("INCREX k BYINT %d LBOUND %d UBOUND %d SATURATE", by, least, most)
		if got := n.do(args(line)); got != want {
			t.Fatalf("%s on %d: %q, want %q", line, old, got, want)
		}
	}
}

// SET overwrites the memory of a long string that APPEND has changed, and GETSET replies with the old bytes.
func TestLongStringIsReplacedAfterAppend(t *testing.T) {
	r, n := rand.New(rand.NewPCG(5, 5)), newNode(t)
	for round := range 6 {
		val := randomBytes(r, refMin+100, 256)
		n.do(append(args("SET k"), val))
		n.do(args("APPEND k tail"))
		read := [][][]byte{args("GETEX k"), append(args("GETSET k"), val[1:]), args("GETRANGE k 0 -1")}[round%3]
		if n.do(read) != fmt.Sprintf("$%d\r\n%stail\r\n", len(val)+4, val) {
			t.Fatalf("round %d: %s replies with other bytes", round, read[0])
		}
	}
}
