package reactor

import (
	"io"
	"testing"
)

// After CloseWrite, the peer receives the written data and then EOF, and can still send data in the other direction.
func TestCloseWrite(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		l := listen(t, r, "tcp", "127.0.0.1:0")
		peer := dial(t, l)
		c := accept(t, r)
		c.Cork(true)
		if _, err := c.Write([]byte("last")); err != nil {
			t.Fatal(err)
		}
		if err := c.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		read := make(chan string)
		go func() {
			b, err := io.ReadAll(peer)
			if err == nil {
				_, err = peer.Write([]byte("late"))
			}
			if err != nil {
				t.Error(err)
			}
			peer.Close()
			read <- string(b)
		}()
		var got []byte
		ended := false
		turn(t, r, func(ev *Event) {
			var buf [16]byte
			n, err := c.Read(buf[:])
			got = append(got, buf[:n]...)
			ended = ended || err == io.EOF
		}, func() bool { return ended })
		if b := <-read; b != "last" || string(got) != "late" {
			t.Errorf("the peer gets %q, and sends %q", b, got)
		}
	})
}
