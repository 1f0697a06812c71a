package reactor

import (
	"bytes"
	"io"
	"testing"
)

// The parts arrive in order, after an earlier write that is still being gathered, however the socket splits them.
func TestWritePartsPreservesOrder(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		peer := dial(t, listen(t, r, "tcp", "127.0.0.1:0"))
		c := accept(t, r)
		c.Gather()
		if n, err := c.Write([]byte("first")); n != len("first") || err != nil {
			t.Fatal(n, err)
		}
		parts := [3][]byte{[]byte("head"), bytes.Repeat([]byte("0123456"), 1<<20), []byte("tail")}
		want := append([]byte("first"), bytes.Join(parts[:], nil)...)
		got := make([]byte, len(want))
		read := make(chan error, 1)
		go func() {
			_, err := io.ReadFull(peer, got)
			read <- err
		}()
		c.WantWrite(true)
		turn(t, r, func(*Event) {
			n, err := c.WriteParts(parts)
			if err != nil {
				t.Fatal(err)
			}
			for i, p := range parts {
				k := min(n, len(p))
				parts[i] = p[k:]
				n -= k
			}
		}, func() bool { return len(parts[2]) == 0 })
		if err := c.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if err := <-read; err != nil || !bytes.Equal(got, want) {
			t.Errorf("the peer has read other bytes: %v", err)
		}
	})
}
