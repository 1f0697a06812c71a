package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

const allKeysPush = invalidationPrefix + "_\r\n"

// dialTracking connects a RESP3 client that has turned CLIENT TRACKING on with the given options.
func (h *harness) dialTracking(options ...string) *testConn {
	c := h.dial()
	c.do("HELLO", "3")
	c.expect("+OK\r\n", append([]string{"CLIENT", "TRACKING", "ON"}, options...)...)
	return c
}

// Another client changes k after it was read, while the reply still waits for a long read. Only the invalidation of k
// must follow the old value (invariant T2 of package tracking).
func TestInvalidationFollowsALateReply(t *testing.T) {
	h, jobs := newBackgroundHarness(t)
	writer := h.dial()
	const longRead, script = "SINTERCARD 2 set set", "return(redis.call('GET','k'))"

	for name, requests := range map[string][]string{
		"long read":                   {"MGET k" + strings.Repeat(" none", engine.ShortRead)},
		"long transaction":            {"MULTI", "GET k", longRead, "EXEC"},
		"with a session command":      {"MULTI", "GET k", longRead, "ECHO a", "EXEC"},
		"long read before a write":    {"INCR n", "MULTI", "GET k", longRead, "EXEC", "INCR n"},
		"read behind a long read":     {"INCR n", longRead, "GET k", "INCR n"},
		"transaction behind one":      {"INCR n", longRead, "MULTI", "GET k", "INCR n", "EXEC"},
		"script behind one":           {"INCR n", longRead, "EVAL " + script + " 0"},
		"read-only script behind one": {"INCR n", longRead, "EVAL_RO " + script + " 0", "INCR n"},
	} {
		for _, mode := range []string{"", "NOLOOP", "OPTOUT", "BCAST", "BCAST PREFIX k"} {
			writer.expect("+OK\r\n", "SET", "k", "old")
			cache := h.dialTracking(strings.Fields(mode)...)
			cache.sendLines(requests...)
			h.runUntilIdle(cache)
			writer.expect("+OK\r\n", "SET", "k", "new")
			jobs.runAll(h, cache)

			before, after, hasOldValue := strings.Cut(cache.takeOutput(), "$3\r\nold\r\n")
			switch {
			case !hasOldValue || !strings.Contains(before, invalidationPush("k")):
				t.Errorf("%s, %q: the invalidation has not overtaken the old value: %.200q", name, mode, before)
			case strings.Count(after, invalidationPush("k")) != 1:
				t.Errorf("%s, %q: no invalidation follows the old value: %.200q", name, mode, after)
			case strings.Contains(before+after, allKeysPush) || strings.Contains(after, "set"):
				t.Errorf("%s, %q: unchanged keys are invalidated: %.200q", name, mode, after)
			}
			if cache.lateReplies.keys != nil || cache.lateReplies.bytes != 0 {
				t.Errorf("%s, %q: %d keys are still watched", name, mode, len(cache.lateReplies.keys))
			}
			cache.Closed()
		}
	}
}

func TestRedirectedInvalidationFollowsALateReply(t *testing.T) {
	h, jobs := newBackgroundHarness(t)
	receiver, writer := h.dial(), h.dial()
	receiver.do("HELLO", "3")
	cache := h.dialTracking("REDIRECT", fmt.Sprint(receiver.id))

	cache.expect("", "SINTERCARD", "2", "set", "set")
	writer.expect(":1\r\n", "SADD", "set", "new")
	receiver.takeOutput()
	jobs.runAll(h, cache, receiver)

	if got := receiver.takeOutput(); got != invalidationPush("set") {
		t.Errorf("with the reply, the target gets %q", got)
	}
}

func TestKeysOfALateReplyAreInvalidatedAgainAfterAFlush(t *testing.T) {
	h, jobs := newBackgroundHarness(t)
	cache := h.dialTracking()
	cache.expect("", "SINTERCARD", "2", "set", "set")
	h.dial().expect("+OK\r\n", "FLUSHALL")
	jobs.runAll(h, cache)

	if got, want := cache.takeOutput(), allKeysPush+":10000\r\n"+invalidationPush("set"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// The invalidations exceed unsentInvalidationsMax in total, but concern no key of the late reply.
func TestChangesOfOtherKeysAreNotRepeatedAfterALateReply(t *testing.T) {
	h, jobs := newBackgroundHarness(t)
	cache, writer := h.dialTracking("BCAST"), h.dial()
	cache.expect("", "SINTERCARD", "2", "set", "set")
	for i := range 200 {
		writer.do("SET", fmt.Sprint(strings.Repeat("k", 10_000), i), "v")
	}
	jobs.runAll(h, cache)

	if got := cache.takeOutput(); !strings.HasSuffix(got, ":10000\r\n") || strings.Contains(got, allKeysPush) {
		t.Errorf("the output ends with %q", got[len(got)-50:])
	}
}

func TestLateReplyWithTooManyKeysIsFollowedByAnInvalidationOfAllKeys(t *testing.T) {
	var waiting lateReplies
	replies := []*lateReply{{}, {}}
	for i, r := range replies {
		r.addKey([]byte(strings.Repeat(fmt.Sprint(i), lateKeysBytesMax/2)))
		waiting.hold(r)
	}
	if waiting.bytes > lateKeysBytesMax {
		t.Errorf("the keys take %d bytes", waiting.bytes)
	}

	waiting.noteInvalidation([]byte("*1\r\n$1\r\nk\r\n"))
	for i, r := range replies {
		if invalid, isAllInvalid := waiting.release(r); invalid != nil || isAllInvalid != (i == 1) {
			t.Errorf("reply %d: %d keys are invalid, all keys: %v", i, len(invalid), isAllInvalid)
		}
	}
}

// A replaced session closes with its last reply, so no shard tracks the key of that reply.
func TestInvalidationFollowsTheLastReplyOfAForwardedSession(t *testing.T) {
	s := newShardPair(t)
	cache := s.local.dialTracking()
	s.expect(cache, "+OK\r\n+OK\r\n", "SELECT 3", "SET a old")

	cache.sendLines("GET a")
	s.local.turn(cache)
	cache.forwarder.sessionForResend(2)
	s.runTurns(cache)

	if got := cache.takeOutput(); !strings.HasSuffix(got, "$3\r\nold\r\n"+allKeysPush) {
		t.Errorf("got %q", got)
	}
}
