package wire

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Commands must arrive intact however the reads split the stream, and whichever arguments are read into a Blob. The
// same holds around a command that is discarded in the middle of a Blob.
func TestBlobsArriveIntact(t *testing.T) {
	for seed := range uint64(20) {
		r := rand.New(rand.NewPCG(seed, 1))
		var stream []byte
		var want [][]string
		for range 6 {
			words := []string{"NAME"}
			for i := range r.IntN(4) {
				size := []int{0, 9, 20_000, BlobMin, 150_000}[r.IntN(5)]
				words = append(words, strings.Repeat("\r\n$*abcd", size/8+1)[i:][:size])
			}
			stream = client.AppendCommand(stream, words...)
			want = append(want, words)
		}
		in := NewInput(NewScratch(DefaultLimits))
		for len(stream) > 0 {
			space := in.Space()
			n := copy(space[:min(len(space), 1+r.IntN(1<<r.IntN(18)))], stream)
			in.Filled(n)
			stream, want = stream[n:], expectCommands(t, &in, want)
			if size, arrived := in.Incoming(); DeservesBlob(size, arrived) && r.IntN(4) > 0 {
				in.ReadIntoBlob(0)
			} else if in.blobs.size > 0 && r.IntN(30) == 0 {
				in.Discard()
				want[0] = nil
				want = expectCommands(t, &in, want)
			}
			if r.IntN(2) == 0 {
				in.Park()
			}
		}
		in.Park()
		in.ReleaseBlobs()
		if len(want) > 0 || in.Buffered() != 0 || in.BufferSize() > ownSizeKept {
			t.Fatalf("seed %d: %d commands are missing, %d bytes are held", seed, len(want), in.BufferSize())
		}
	}
}

// expectCommands compares the complete commands in the input with the beginning of want, and returns the rest of want.
// A nil element stands for a discarded command.
func expectCommands(t *testing.T, in *Input, want [][]string) (rest [][]string) {
	for ; ; want = want[1:] {
		args, err := in.Next(true)
		switch {
		case args == nil && err == nil:
			return want
		case want[0] == nil && errors.Is(err, ErrDiscarded):
		case err != nil || in.CommandSize() != len(client.AppendCommand(nil, want[0]...)) ||
			!slices.EqualFunc(in.Keep(args), want[0], func(a []byte, w string) bool { return string(a) == w }):
			t.Fatalf("got %.9q of %d bytes and %v, want %.9q", args, in.CommandSize(), err, want[0])
		}
	}
}
