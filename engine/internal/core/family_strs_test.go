package core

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

// BITOP works in pieces of 16 KB, so the source strings end before, at and after the end of a piece.
func TestBitopEqualsItsDefinition(t *testing.T) {
	r, n := rand.New(rand.NewPCG(1, 1)), newNode(t)
	const piece = 16 << 10 // pieceBytes of package bitmaps
	sizes := []int{0, 1, 70, piece - 1, piece, piece + 1, piece + 100}
	ops := []string{"and", "or", "xor", "not", "one", "diff", "diff1", "andor"}
	for round := range 96 {
		op, count := ops[round%len(ops)], 1+r.IntN(4)
		if op == "not" {
			count = 1
		} else if op == "diff" || op == "diff1" || op == "andor" {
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

// Two strings can have several longest common subsequences. LCS must return the one that backtracking through the full
// dynamic-programming table finds.
func TestLcsEqualsTheFullTable(t *testing.T) {
	r, n := rand.New(rand.NewPCG(4, 4)), newNode(t)
	sizes := []int{0, 1, 5, 63, 64, 65, 128, 200}
	for round := range 4 * len(sizes) * len(sizes) {
		letters := 2 << r.IntN(8)
		a, b := randomBytes(r, sizes[round%len(sizes)], letters), randomBytes(r, sizes[round/8%len(sizes)], letters)
		var lengths [201][201]uint8
		for i := range a {
			for j := range b {
				lengths[i+1][j+1] = max(lengths[i][j+1], lengths[i+1][j])
				if a[i] == b[j] {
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
			want = "-ERR applied increment would overflow\r\n"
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
		val := randomBytes(r, RefMin+100, 256)
		n.do(append(args("SET k"), val))
		n.do(args("APPEND k tail"))
		read := [][][]byte{args("GETEX k"), append(args("GETSET k"), val[1:]), args("GETRANGE k 0 -1")}[round%3]
		if n.do(read) != fmt.Sprintf("$%d\r\n%stail\r\n", len(val)+4, val) {
			t.Fatalf("round %d: %s replies with other bytes", round, read[0])
		}
	}
}
