package wire

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// nearlyAlike returns RESP commands that mostly have the same shape as the previous one, with an occasional corrupted
// byte.
func nearlyAlike(r *rand.Rand) (input []byte) {
	name := "GET"
	n := 2
	for range 40 {
		if r.IntN(8) == 0 {
			name, n = []string{"GET", "get", "SET", "INCRBYFLOAT", ""}[r.IntN(5)], 1+r.IntN(11)
		}
		frame := fmt.Appendf(nil, "*%d\r\n$%d\r\n%s\r\n", n, len(name), name)
		for range n - 1 {
			size := []int{0, 1, 9, 10, 16, 99, 100, 999, 1000, 9999, 10000}[r.IntN(1+r.IntN(1+r.IntN(11)))]
			frame = fmt.Appendf(frame, "$%d\r\n%s\r\n", size, strings.Repeat("1", size))
		}
		if r.IntN(30) == 0 {
			frame[r.IntN(min(len(frame), 24))] = "0$*\r\n-9:/"[r.IntN(9)]
		}
		input = append(input, frame...)
	}
	return input[:min(len(input), readSizeMax)]
}

// The parser must return the same commands and the same error whether it gets the input all at once, byte by byte, or
// through the fast path for a series.
func TestFastPathsParseLikeTheGeneralParser(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 3))
	shared := NewScratch(DefaultLimits)
	inSeries := 0
	for round := range tier.Sample(15, 60) {
		input := nearlyAlike(r)
		want := feed(t, shared, input, 1, true)
		if got := feed(t, shared, input, len(input), true); !slices.Equal(got, want) {
			t.Fatalf("round %d, whole: %.300q\nwant %.300q", round, got, want)
		}
		var got []string
		var s Series
		in := NewInput(shared)
		consumed := 0
		in.Filled(copy(in.Space(), input))
		for {
			args, err := in.Next(true)
			if err != nil {
				got = append(got, "-"+err.Error())
			}
			if args == nil {
				break
			}
			got = append(got, fmt.Sprintf("%q", args))
			if !in.BeginSeries(&s, args) {
				continue
			}
			consumed = len(input) - in.Buffered()
			for i := range in.Peek(&s, 1+r.IntN(16)) {
				like := in.Take(&s, i)
				got, inSeries, consumed = append(got, fmt.Sprintf("%q", like)), inSeries+1, consumed+in.CommandSize()
				if string(like[0]) != string(args[0]) || len(like) != len(args) ||
					consumed != len(input)-in.Buffered() {
					t.Fatalf("round %d: %.50q of %d bytes follows %.50q", round, like, in.CommandSize(), args)
				}
			}
		}
		in.Close()
		if !slices.Equal(got, want) {
			t.Fatalf("round %d, series: %.300q\nwant %.300q", round, got, want)
		}
	}
	if inSeries < 200 {
		t.Errorf("only %d commands were in a series", inSeries)
	}
}

func TestFirstKey(t *testing.T) {
	for input, want := range map[string]string{
		"*2\r\n$3\r\nGET\r\n$1\r\na\r\n": "a", "*3\r\n$3\r\nSET\r\n$2\r\nab\r\n$9": "ab",
		"*2\r\n$3\r\nGET\r\n$1\r\na":      "",
		"*1\r\n$4\r\nPING\r\n$1\r\na\r\n": "", "GET a\r\n": "", "": "",
	} {
		if got := FirstKey([]byte(input)); string(got) != want {
			t.Errorf("FirstKey(%q) = %q, want %q", input, got, want)
		}
	}
}
