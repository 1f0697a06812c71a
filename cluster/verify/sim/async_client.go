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
	of   replyHandler
	p    *proc
	sock *socket // nil while the client is not connected
	in   []byte  // received bytes that do not form a complete reply yet
	out  []byte  // encoded commands that are not written to the socket yet
	made int     // counts scheduled callbacks; only the latest callback runs

	accept func(*socket) socketHandler // if not nil, replaces proc.acceptClient
}

// replyHandler is implemented by the owner of an asyncClient, to receive replies and to learn of a broken connection.
type replyHandler interface {
	received(v respclient.Value)
	dropped() // the connection broke
}

// then schedules f to run after the delay d, and cancels the client's previously scheduled callback.
func (t *asyncClient) then(d time.Duration, f func()) {
	t.made++
	made := t.made
	t.w.after(d, func() {
		if t.made == made {
			f()
		}
	})
}

// connect connects to a random node, and then calls next, even if the attempt has failed.
func (t *asyncClient) connect(next func()) { t.connectTo(t.w.load.somewhere(t.rand), next) }

// connectTo is like connect, but for the node p. t.sock is set only on success.
func (t *asyncClient) connectTo(p *proc, next func()) {
	if !p.used || p.node == nil {
		t.then(10*time.Millisecond, next)
		return
	}
	// This callback is the timeout. Each later call of then cancels the callback and changes t.made, which marks this
	// attempt as outdated.
	t.then(2*dialTimeout, next)
	made := t.made
	accept := p.acceptClient
	if t.accept != nil {
		accept = t.accept
	}
	t.w.net.connect(t.w.outside, p, accept, func(sock *socket, err error) socketHandler {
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

// Writable implements socketHandler. It sometimes writes only part of the pending output, to split commands across
// packets.
func (t *asyncClient) Writable() {
	piece := len(t.out)
	if piece > 0 && t.rand.IntN(4) == 0 {
		piece = 1 + t.rand.IntN(piece)
	}
	n, err := t.sock.Write(t.out[:piece])
	t.out = t.out[n:]
	if err != nil {
		t.of.dropped()
		return
	}
	t.sock.WantWrite(len(t.out) > 0)
}

// Closed implements socketHandler.
func (t *asyncClient) Closed() { t.of.dropped() }

// Readable implements socketHandler.
func (t *asyncClient) Readable() {
	var buf [4096]byte
	sock := t.sock
	for t.sock == sock {
		n, err := sock.Read(buf[:])
		t.in = append(t.in, buf[:n]...)
		if n > 0 && err == nil {
			continue
		}

		// The handler of a reply may hang up, so the socket is compared again after each reply.
		for t.sock == sock && len(t.in) > 0 {
			b := bytes.NewReader(t.in)
			r := bufio.NewReaderSize(b, 64)
			v, fault := respclient.ReadReply(r, 0)
			if errors.Is(fault, io.ErrUnexpectedEOF) {
				break
			} else if fault != nil {
				t.w.failf("node %d sends what is no reply: %v: %q", t.p.i, fault, t.in)
			}
			// The bytes that remain in either reader belong to later replies.
			t.in = t.in[len(t.in)-b.Len()-r.Buffered():]
			t.of.received(v)
		}

		if err != nil && t.sock == sock {
			t.of.dropped()
		}
		return
	}
}
