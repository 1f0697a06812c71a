package reactor

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// All bytes that partial writes have accepted must arrive in order, even if the peers start to read only after Close or
// CloseWrite.
func TestShortWritesToSlowReaders(t *testing.T) {
	tier.Medium(t)
	each(t, func(t *testing.T, r *Reactor) {
		l := listen(t, r, "tcp", "127.0.0.1:0")
		const peers = 4
		var conns [peers]*Conn
		var there [peers]net.Conn
		var sent [peers][]byte
		var full [peers]bool
		for i := range conns {
			there[i] = dial(t, l)
			conns[i] = accept(t, r)
		}
		all := func(list [peers]bool) bool { return list == [peers]bool{true, true, true, true} }
		for piece := 0; !all(full); piece++ {
			for i, c := range conns {
				if full[i] {
					continue
				}
				p := bytes.Repeat([]byte{byte(piece), byte(piece >> 8), byte(i)}, 1000+i)
				n, err := c.Write(p)
				if err != nil {
					t.Fatal(err)
				}
				sent[i] = append(sent[i], p[:n]...)
				full[i] = n < len(p)
			}
			if _, err := r.Wait(time.Now().Add(-1)); err != nil { // Wait sends the gathered writes.
				t.Fatal(err)
			}
		}
		for i, c := range conns {
			if i == 0 {
				if err := c.CloseWrite(); err != nil {
					t.Fatal(err)
				}
				continue
			}
			c.Close()
		}
		read := false
		go func() {
			for i, nc := range there {
				if p, err := io.ReadAll(nc); err != nil || !bytes.Equal(p, sent[i]) {
					t.Errorf("connection %d: %d bytes have arrived of %d, %v", i, len(p), len(sent[i]), err)
				}
			}
			r.Post(func() { read = true })
		}()
		turn(t, r, func(*Event) {}, func() bool { return read })
	})
}

// If the owner reads only part of a connection's input, the next Wait reports the connection again, and no input is
// lost.
func TestUnreadInputIsReportedAgain(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		l := listen(t, r, "tcp", "127.0.0.1:0")
		want := bytes.Repeat([]byte("0123456789"), 2000)
		var conns []*Conn
		for range 3 {
			nc := dial(t, l)
			conns = append(conns, accept(t, r))
			if _, err := nc.Write(want); err != nil {
				t.Fatal(err)
			}
			nc.Close()
		}
		got := map[*Conn][]byte{}
		ended := 0
		turn(t, r, func(ev *Event) {
			if !ev.Readable {
				return
			}
			p := make([]byte, 700)
			n, err := ev.Conn.Read(p)
			got[ev.Conn] = append(got[ev.Conn], p[:n]...)
			if errors.Is(err, io.EOF) {
				ended++
				ev.Conn.Close()
			} else if len(got[ev.Conn])%2100 == 0 { // Sometimes stop reading for a while.
				c := ev.Conn
				c.WantRead(false)
				r.Post(func() { c.WantRead(true) })
			}
		}, func() bool { return ended == len(conns) })
		for i, c := range conns {
			if !bytes.Equal(got[c], want) {
				t.Errorf("connection %d: %d bytes of %d", i, len(got[c]), len(want))
			}
		}
	})
}

func TestPeerResetClosesOnlyItsConnection(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		l := listen(t, r, "tcp", "127.0.0.1:0")
		e := &echoer{buf: make([]byte, 4096)}
		const peers = 3
		var there [peers]net.Conn
		for i := range there {
			there[i] = dial(t, l)
		}
		turn(t, r, e.handle, func() bool { return e.open == peers })
		for _, nc := range there {
			if _, err := nc.Write([]byte("x")); err != nil {
				t.Fatal(err)
			}
		}
		if err := errors.Join(there[1].(*net.TCPConn).SetLinger(0), there[1].Close()); err != nil {
			t.Fatal(err)
		}
		go func() {
			for _, i := range []int{0, 2} {
				if n, err := there[i].Read(make([]byte, 10)); n != 1 || err != nil {
					t.Errorf("connection %d: %d, %v", i, n, err)
				}
				there[i].Close()
			}
		}()
		turn(t, r, e.handle, func() bool { return e.served == peers })
	})
}
