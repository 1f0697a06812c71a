package stream

import (
	"strings"
	"testing"
	"testing/iotest"
)

func TestRelayFindsTheEndWhereverTheInputIsSplit(t *testing.T) {
	reply := "*6\r\n$4\r\n\r\n*1\r\n$-1\r\n*-1\r\n$0\r\n\r\n%1\r\n+" + strings.Repeat("s", 50) + "\r\n~1\r\n_\r\n" +
		"|1\r\n:1\r\n:2\r\n,1.5\r\n"
	input := reply + "+next\r\n"
	for at := range len(input) {
		r := NewRelay([]byte(input[:at]), iotest.OneByteReader(strings.NewReader(input[at:])))
		got := ""
		for !r.IsComplete() {
			piece, err := r.Next()
			if err != nil {
				t.Fatal(at, err)
			}
			got += string(piece)
		}
		if got != reply || string(r.Rest()) != input[len(reply):max(at, len(reply))] {
			t.Errorf("split at %d: got %q, and the rest %q", at, got, r.Rest())
		}
	}
}
