package wire

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// A large argument must arrive intact however the reads split the stream and the buffers grow. Later input must neither
// overwrite the argument nor get lost.
func TestLargeArgumentSurvivesSplitReads(t *testing.T) {
	const seed = 3
	t.Log("seed", seed)
	r := rand.New(rand.NewPCG(seed, 1))
	for _, size := range []int{1 << 20, 3<<20 + 17, 9 << 20} {
		value := make([]byte, size)
		for i := range value {
			value[i] = byte(i * 7 >> 3)
		}
		small := client.AppendCommand(nil, "PING")
		stream := append(client.AppendCommand(bytes.Clone(small), "SET", "key", string(value), "EX", "10"), small...)
		in := NewInput(NewScratch(DefaultLimits))
		var got [][][]byte
		var big []byte
		for len(stream) > 0 {
			if grow := in.Growth(); grow != nil && r.IntN(2) == 0 {
				in.Grown(grow())
			}
			space := in.Space()
			n := copy(space[:min(len(space), 1+r.IntN(200000))], stream)
			stream = stream[n:]
			in.Filled(n)
			for {
				args, err := in.Next(true)
				if err != nil {
					t.Fatal(err)
				}
				if args == nil {
					break
				}
				copied := make([][]byte, len(args))
				for i, a := range args {
					copied[i] = bytes.Clone(a)
				}
				got = append(got, copied)
				if len(args) == 5 {
					big = args[2]
				}
			}
			in.Park()
		}
		if len(got) != 3 || string(got[0][0]) != "PING" || string(got[2][0]) != "PING" || !bytes.Equal(got[1][2], value) || !bytes.Equal(big, value) || string(got[1][4]) != "10" {
			t.Errorf("size %d: %d commands", size, len(got))
		}
	}
}

// BulkRef and RawRef reference the caller's bytes instead of copying them. Those bytes must be sent at the right
// position however the socket splits the output, and Rollback must remove them.
func TestReferencedBytesKeepOrderAndCanBeRolledBack(t *testing.T) {
	r := rand.New(rand.NewPCG(4, 1))
	big := bytes.Repeat([]byte("0123456789"), refMin/8)
	for range tier.Sample(40, 200) {
		w, want := NewWriter(NewScratch(DefaultLimits), 2), NewWriter(nil, 2)
		var got []byte
		for range 20 {
			mark := w.Mark()
			switch r.IntN(6) {
			case 0:
				w.BulkRef(big)
				want.Bulk(big)
			case 1:
				w.RawRef(big)
				want.Raw(big)
			case 2:
				w.Int(5)
				want.Int(5)
			case 3:
				w.OK()
				w.BulkRef(big)
				w.BulkRef(big)
				w.Int(1)
				w.Rollback(mark)
			case 4:
				from := NewWriter(nil, 2)
				for _, to := range []*Writer{&from, &want} {
					to.OK()
					to.BulkRef(big)
					to.Int(7)
				}
				w.Take(&from)
			default:
				if w.HasRefs() && r.IntN(2) == 0 {
					parts, size := w.PendingParts(1 + r.IntN(3*refMin))
					n := max(r.IntN(1+size), size*r.IntN(2))
					got = append(got, bytes.Join(parts[:], nil)[:n]...)
					w.SentParts(n)
				}
				n := r.IntN(1 + len(w.Pending()))
				got = append(got, w.Pending()[:n]...)
				w.Sent(n)
			}
		}
		for w.Len() > 0 {
			got = append(got, w.Pending()...)
			w.Sent(len(w.Pending()))
		}
		var all []byte
		for want.Len() > 0 {
			all = append(all, want.Pending()...)
			want.Sent(len(want.Pending()))
		}
		if !bytes.Equal(got, all) || w.BufferSize() != 0 {
			t.Fatalf("%d bytes, want %d; %d are held", len(got), len(all), w.BufferSize())
		}
	}
}
