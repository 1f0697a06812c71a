package resp

import (
	"strings"
	"testing"
)

func TestLargeReplyDoesNotCountAsUnsentInvalidations(t *testing.T) {
	h := newHarness(t)
	cache, writer := h.dialTracking(), h.dial()
	writer.expect(":2500000\r\n", "SETRANGE", "large", "2499999", "x")
	key := strings.Repeat("k", unsentInvalidationsMax/3)

	// The invalidations of all rounds exceed the limit, so those that were sent must not count either.
	for round := range 5 {
		cache.sock.writeCapacity = 0
		cache.sendLines("GET "+key, "GET large")
		h.runUntilIdle(cache)
		writer.expect("+OK\r\n", "SET", key, "v")
		if cache.out.Len() < 2*unsentInvalidationsMax {
			t.Fatalf("round %d: only %d bytes are unsent", round, cache.out.Len())
		}

		cache.sock.writeCapacity = -1
		for cache.out.Len() > 0 {
			cache.Writable()
		}
		if got := cache.takeOutput(); !strings.HasSuffix(got, invalidationPush(key)) {
			t.Fatalf("round %d: the output ends with %q", round, got[len(got)-50:])
		}
	}
}
