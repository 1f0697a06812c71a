package value

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
)

// edgeElements returns elements on both sides of each boundary between encodings.
func edgeElements() (all [][]byte) {
	for _, bits := range []int{0, 7, 12, 13, 15, 23, 31, 62} {
		for d := int64(-1); d <= 1; d++ {
			all = append(all, strconv.AppendInt(nil, 1<<bits+d, 10), strconv.AppendInt(nil, -1<<bits+d, 10))
		}
	}
	for _, n := range []int{0, 1, 2, 62, 63, 64, 4094, 4095} {
		s := strings.Repeat("x", n)
		all = append(all, []byte(s), []byte(s+"y"), []byte("y"+s), []byte(s+"\x80"))
	}
	return append(all, []byte("007"), []byte("-0"))
}

func TestPackFindEqualsDecoding(t *testing.T) {
	r, all := rand.New(rand.NewPCG(1, 2)), edgeElements()
	for range 50 {
		p := packNew(nil)
		p = append(p, 0xC0, 1, 2, 0xE0, 1, 'y', 3) // 1 and "y" in wider encodings than necessary
		for range 2 * r.IntN(30) {
			p = appendElement(p, all[r.IntN(len(all))])
		}
		for _, s := range all {
			for step := 1; step <= 2; step++ {
				w, expected := want(s), -1
				for pos, i := packHead, 0; pos < len(p) && expected < 0; i++ {
					e, next := elementAt(p, pos)
					if i%step == 0 && w.is(e) {
						expected = pos
					}
					pos = next
				}
				if got := packFind(p, packHead, step, w); got != expected {
					t.Fatalf("%.20q with step %d is at %d, want %d", s, step, got, expected)
				}
			}
		}
	}
}
