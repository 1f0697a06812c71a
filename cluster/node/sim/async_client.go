package sim

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"time"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// asyncClient is a client's connection to some node, over which it sends commands without waiting for replies.
type asyncClient struct {
	w    *world
	rand *rand.Rand
	of   talking
	p    *proc
	sock *socket // nil: none
	in   []byte  // received, not a whole reply yet
	out  []byte  // not sent yet
	made int     // counts what it begins, so that what was planned before has no effect
}

// talking is who uses a talker.
type talking interface {
	received(v respclient.Value)
	dropped() // the connection broke
}

// then has the client do something after a while, if nothing else happens before.
func (t *asyncClient) then(d time.Duration, f func()) {
	t.made++
	made := t.made
	t.w.after(d, func() {
		if t.made == made {
			f()
		}
	})
}

// connect connects to a random node, and then calls next. It does so as well when that fails.
func (t *asyncClient) connect(next func()) {
	p := t.w.load.somewhere(t.rand)
	if !p.used || p.node == nil {
		t.then(10*time.Millisecond, next)
		return
	}
	t.then(2*dialTimeout, next)
	made := t.made
	t.w.net.connect(t.w.outside, p, p.acceptClient, func(sock *socket, err error) user {
		if err != nil || t.made != made {
			if sock != nil {
				sock.abort()
			}
			return nil
		}
		t.p, t.sock = p, sock
		t.then(0, next)
		return t
	})
}

// hangUp closes the connection.
func (t *asyncClient) hangUp() {
	if t.sock != nil {
		t.sock.Close()
	}
	t.sock, t.in, t.out = nil, nil, nil
}

func (t *asyncClient) send(commands ...[]string) {
	for _, args := range commands {
		t.out = respclient.AppendCommand(t.out, args...)
	}
	if t.sock != nil {
		t.Writable()
	}
}

// Writable implements user. Some of the output may go in a packet of its own.
func (t *asyncClient) Writable() {
	piece := len(t.out)
	if piece > 0 && t.rand.IntN(4) == 0 {
		piece = 1 + t.rand.IntN(piece)
	}
	n, err := t.sock.Write(t.out[:piece])
	if t.out = t.out[n:]; err != nil {
		t.of.dropped()
		return
	}
	t.sock.WantWrite(len(t.out) > 0)
}

// Closed implements user.
func (t *asyncClient) Closed() { t.of.dropped() }

// Readable implements user.
func (t *asyncClient) Readable() {
	var buf [4096]byte
	sock := t.sock
	for t.sock == sock {
		n, err := sock.Read(buf[:])
		t.in = append(t.in, buf[:n]...)
		if n > 0 && err == nil {
			continue
		}
		for t.sock == sock && len(t.in) > 0 {
			b := bytes.NewReader(t.in)
			r := bufio.NewReaderSize(b, 64)
			v, fault := respclient.ReadReply(r, 0)
			if errors.Is(fault, io.ErrUnexpectedEOF) {
				break
			} else if fault != nil {
				t.w.failf("node %d sends what is no reply: %v: %q", t.p.i, fault, t.in)
			}
			t.in = t.in[len(t.in)-b.Len()-r.Buffered():]
			t.of.received(v)
		}
		if err != nil && t.sock == sock {
			t.of.dropped()
		}
		return
	}
}
