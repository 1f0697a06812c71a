package resp

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/internal/memory"
)

// appender is a client that appends to its own key, so that the lengths in the replies show the order of its writes.
type appender struct {
	*testConn
	key   string
	added []int // added has the growth of the key for each request, or -1 for a write that lacks room.
}

func (a *appender) sendAny(rng *rand.Rand) {
	text := strings.Repeat("x", 1+rng.IntN(9))
	added := len(text)
	switch n := rng.IntN(30); {
	case n == 0:
		added = -1
		a.sendAll(growLarge)
	case n < 5:
		added = 0
		a.send("STRLEN", a.key)
	case n < 15:
		a.send("EVAL", "return redis.call('append', KEYS[1], ARGV[1])", "1", a.key, text)
	default:
		a.send("APPEND", a.key, text)
	}
	a.added = append(a.added, added)
}

func (a *appender) check(t *testing.T) {
	replies := strings.Split(a.got(), "\r\n")
	length := 0
	if replies = replies[:len(replies)-1]; len(replies) != len(a.added) && !a.sock.closed {
		t.Fatalf("%s has %d replies for %d requests", a.key, len(replies), len(a.added))
	}
	for i, reply := range replies {
		if strings.HasPrefix(reply, "-MASTERDOWN ") || a.added[i] < 0 && strings.HasPrefix(reply, "-OOM ") {
			continue
		}
		length += a.added[i]
		if reply != fmt.Sprint(":", length) {
			t.Fatalf("reply %d for %s is %q, want %d", i, a.key, reply, length)
		}
	}
}

// Nothing is evicted, so each large write is postponed as often as possible.
func TestPipelinesKeepTheirOrderWhenPostponedBatchesFail(t *testing.T) {
	for seed := range uint64(20) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkPostponedOrder(t, rand.New(rand.NewPCG(seed, 0))) })
	}
}

func checkPostponedOrder(t *testing.T, rng *rand.Rand) {
	h, _ := fullCache(t, "volatile-lru", 63)
	h.rep.atOnce = false
	clients := make([]appender, 6)
	conns := make([]*testConn, 6)
	for i := range clients {
		conns[i] = h.dial()
		clients[i] = appender{testConn: conns[i], key: fmt.Sprint("client:", i)}
	}
	for range 400 {
		switch n, a := rng.IntN(200), &clients[rng.IntN(len(clients))]; {
		case n == 0:
			a.kill()
		case n < 80:
			a.sendAny(rng)
		case n < 120:
			h.now.Mono += memory.StallTime
			h.rep.readsReady()
		case len(h.rep.queue) == 0:
		case n < 130:
			h.rep.fail(rng.IntN(len(h.rep.queue)), ErrDropped)
		default:
			if err := h.rep.applyOne(); err != nil {
				t.Fatal(err)
			}
		}
		h.turn(conns...)
	}
	for range 200 {
		h.commitAll(conns...)
		h.now.Mono += memory.StallTime
	}
	for i := range clients {
		clients[i].check(t)
	}
	names := leftovers(h)
	if len(h.srv.writes.postponed) > 0 || h.srv.writes.isRetrying {
		t.Errorf("writes still wait: %v", names)
	}
}
