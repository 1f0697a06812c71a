package reactor

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"testing"
	"time"
)

// heldSender is a reactor whose sender goroutine does not run until the test calls start. The test also sets its clock.
type heldSender struct {
	*sender
	t     *testing.T
	r     *Reactor
	l     *Listener
	now   time.Duration
	start func()
}

func holdSender(t *testing.T, writesMin int) *heldSender {
	r, err := New()
	if err != nil {
		t.Fatal(err)
	}
	h := &heldSender{sender: newSender(writesMin), t: t, r: r, l: listen(t, r, "tcp", "127.0.0.1:0")}
	h.clock = func() time.Duration { return h.now }
	h.start = sync.OnceFunc(func() { go h.run(nil) })
	r.poll.(*epoll).gather.sender = h.sender
	t.Cleanup(func() {
		h.start()
		if err := r.Close(); err != nil {
			t.Error(err)
		}
	})
	return h
}

func (h *heldSender) connect() (*Conn, net.Conn) {
	peer := dial(h.t, h.l)
	return accept(h.t, h.r), peer
}

// reply writes text to the connections in one iteration of the event loop, and checks that wantAway batches are then
// with the sender.
func (h *heldSender) reply(text string, wantAway int, conns ...*Conn) {
	h.t.Helper()
	for _, c := range conns {
		if n, err := c.Write([]byte(text)); n != len(text) || err != nil {
			h.t.Fatal(n, err)
		}
	}
	if _, err := h.r.Wait(time.Now()); err != nil || len(h.away) != wantAway {
		h.t.Fatalf("%d batches are away, want %d; error %v", len(h.away), wantAway, err)
	}
}

func expectInput(t *testing.T, peer net.Conn, want string) {
	t.Helper()
	got := make([]byte, len(want))
	peer.SetReadDeadline(time.Now().Add(20 * time.Second))
	if _, err := io.ReadFull(peer, got); err != nil || string(got) != want {
		t.Errorf("received %.40q, want %.40q; error %v", got, want, err)
	}
}

func TestSenderTakesManyRepliesButNotALoneOne(t *testing.T) {
	h := holdSender(t, 2)
	a, peerA := h.connect()
	b, peerB := h.connect()
	h.reply("lone", 0, a)
	expectInput(t, peerA, "lone")
	h.reply("both", 1, a, b)
	h.start() // The loop does not run again, so only the sender can deliver.
	expectInput(t, peerA, "both")
	expectInput(t, peerB, "both")
}

func TestNothingOvertakesAQueuedWrite(t *testing.T) {
	large := bytes.Repeat([]byte("x"), gatherWriteMax+1)
	for name, next := range map[string]func(c *Conn) (int, error){
		"short write": func(c *Conn) (int, error) { return c.Write(large[:1]) },
		"large write": func(c *Conn) (int, error) { return c.Write(large) },
		"parts":       func(c *Conn) (int, error) { return c.WriteParts([3][]byte{large}) },
		"half close":  func(c *Conn) (int, error) { return 0, c.CloseWrite() },
	} {
		t.Run(name, func(t *testing.T) {
			h := holdSender(t, 1)
			c, peer := h.connect()
			h.reply("first", 1, c)
			n, err := next(c)
			h.start()
			if err := errors.Join(err, h.r.Close()); err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(peer); err != nil || string(got) != "first"+string(large[:n]) {
				t.Errorf("received %d bytes, %.20q; error %v", len(got), got, err)
			}
		})
	}
}

func TestQueuedWriteNeverReachesAReusedDescriptor(t *testing.T) {
	h := holdSender(t, 1)
	old, oldPeer := h.connect()
	h.reply("secret", 1, old)
	// Dial before Close, so that the accepted socket gets the freed descriptor.
	newPeer := dial(t, h.l)
	old.Close()
	h.reply("public", 1, accept(t, h.r))
	h.start()
	expectInput(t, oldPeer, "secret")
	expectInput(t, newPeer, "public")
}

func TestLoopSendsForAStalledSender(t *testing.T) {
	h := holdSender(t, 1)
	c, peer := h.connect()
	h.reply("one", 1, c)
	deadline := time.Now().Add(20 * time.Second)
	if _, err := h.r.Wait(deadline); err != nil || time.Now().After(deadline) {
		t.Fatal("the loop slept although a batch was away; error", err)
	}
	h.now += senderPatience
	h.reply("", 0)
	expectInput(t, peer, "one")
	h.reply("two", 0, c)
	expectInput(t, peer, "two")
}

func TestLoopSendsWhenTheSendersQueueIsFull(t *testing.T) {
	h := holdSender(t, 1)
	for i := range senderBatchesMax {
		c, _ := h.connect()
		h.reply("queued", i+1, c)
	}
	c, peer := h.connect()
	h.reply("direct", senderBatchesMax, c)
	expectInput(t, peer, "direct")
}

// Clients connect and disconnect while others are served, so batches and file descriptors are constantly reused.
func TestEachOfManyClientsGetsItsOwnReplies(t *testing.T) {
	each(t, func(t *testing.T, r *Reactor) {
		const clients, visits, requests = 3 * senderBatchSize, 3, 8
		l := listen(t, r, "tcp", "127.0.0.1:0")
		var wg sync.WaitGroup
		for client := range clients {
			wg.Go(func() {
				for visit := range visits {
					peer, err := net.Dial("tcp", l.Addr())
					if err != nil {
						t.Error(err)
						return
					}
					for request := range 1 + (client+visit)%requests {
						text := fmt.Sprintln(client, visit, request)
						io.WriteString(peer, text)
						expectInput(t, peer, text)
					}
					io.WriteString(peer, "a request whose reply nobody reads")
					peer.Close()
				}
			})
		}
		e := &echoer{buf: make([]byte, 64)}
		turn(t, r, e.handle, func() bool { return e.served == clients*visits })
		wg.Wait()
	})
}
