package wire

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Of a discarded command, only the name is kept, however the reads split the stream. The commands before and after it
// stay intact.
func TestDiscardedCommandIsNotBuffered(t *testing.T) {
	long := strings.Repeat("x", 5000)
	stream := client.AppendCommand(nil, "PING")
	stream = client.AppendCommand(stream, "SET", "key", long, "", "*1\r\n", long)
	stream = client.AppendCommand(stream, long, "a")
	stream = client.AppendCommand(stream, "GET", "key")
	for piece := 1; piece < 40; piece++ {
		in := NewInput(NewScratch(DefaultLimits))
		var got []string
		for part := range slices.Chunk(stream, piece) {
			in.Filled(copy(in.Space(), part))
			for {
				args, err := in.Next(true)
				if err != nil && !errors.Is(err, ErrDiscarded) {
					t.Fatal(err)
				}
				if args != nil {
					got = append(got, fmt.Sprintf("%s %t", args, err != nil))
				} else if size, _ := in.Announced(); size > 1000 {
					in.Discard()
				} else {
					break
				}
			}
			in.Park()
			if in.BufferSize() > 128 {
				t.Fatalf("pieces of %d: a buffer of %d bytes", piece, in.BufferSize())
			}
		}
		if want := []string{"[PING] false", "[SET] true", "[] true", "[GET key] false"}; !slices.Equal(got, want) {
			t.Errorf("pieces of %d: got %q, want %q", piece, got, want)
		}
	}
}

func TestAnnouncedWordsAreCompleteAndShort(t *testing.T) {
	want := []string{"ONCE", "", "1"}
	stream := client.AppendCommand(nil, "ONCE", "", "1", strings.Repeat("x", nameSizeMax+1), "a", "b")
	in := NewInput(NewScratch(DefaultLimits))
	var got []string
	for _, b := range stream[:len(stream)-1] {
		in.Filled(copy(in.Space(), []byte{b}))
		if args, err := in.Next(true); args != nil || err != nil {
			t.Fatalf("an incomplete command gives %q and %v", args, err)
		}
		if size, _ := in.Announced(); size == 0 {
			continue
		}
		got = nil
		for _, word := range in.AnnouncedWords(5) {
			got = append(got, string(word))
		}
		if len(got) > len(want) || !slices.Equal(got, want[:len(got)]) {
			t.Fatalf("got %q, want a prefix of %q", got, want)
		}
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

// All buffers that are allocated for a command add up to a small multiple of its size. For one large value, the last
// buffer is barely larger than the command.
func TestGrowthIsLinear(t *testing.T) {
	for _, c := range []struct{ args, size, lastPercent int }{
		{4000, 1000, 210}, {400000, 1, 210}, {40, 100000, 210}, {1, 5 << 20, 101},
	} {
		stream := fmt.Appendf(nil, "*%d\r\n$3\r\nSET\r\n", c.args+2)
		arg := fmt.Sprintf("$%d\r\n%s\r\n", c.size, strings.Repeat("x", c.size))
		stream = append(stream, strings.Repeat(arg, c.args)...)
		stream = append(stream, "$2\r\nNX\r\n"...)
		in := NewInput(NewScratch(DefaultLimits))
		var args [][]byte
		var err error
		total, last := 0, 0
		for rest := stream; len(rest) > 0 && err == nil; {
			n := copy(in.Space(), rest)
			in.Filled(n)
			rest = rest[n:]
			if in.BufferSize() != last {
				last = in.BufferSize()
				total += last
			}
			args, err = in.Next(true)
		}
		if err != nil || len(args) != c.args+2 || total > 5*len(stream) || last > len(stream)/100*c.lastPercent {
			t.Errorf("%+v: %d arguments, error %v; %d bytes took buffers of %d, the last of %d",
				c, len(args), err, len(stream), total, last)
		}
	}
}
