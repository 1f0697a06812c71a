package resp

import (
	"iter"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// longList returns the command that creates the list q, and the reply of a BLMPOP that takes the whole list.
func longList() (push []string, reply string) {
	element := strings.Repeat("x", 100)
	push = append([]string{"RPUSH", "q"}, slices.Repeat([]string{element}, 10_000)...)
	return push, "*2\r\n$1\r\nq\r\n*10000\r\n" + strings.Repeat("$100\r\n"+element+"\r\n", 10_000)
}

var popAll = strings.Fields("BLMPOP 0 1 q LEFT COUNT 10000")

// suspendMidReply applies a command of another node until the entry is suspended with 300 KB of a reply to a blocked
// call in the buffer. finish applies the rest of the entry.
func (h *harness) suspendMidReply(words ...string) (finish func()) {
	h.t.Helper()
	next, stop := iter.Pull(func(yield func(struct{}) bool) {
		h.rep.eng.OnPause(1, func(bool) {
			if h.srv.busy.unblockedReply.Len() > 300_000 {
				h.rep.eng.OnPause(0, nil)
				yield(struct{}{})
			}
		})
		h.applyFromNode(7, words...)
	})
	h.t.Cleanup(stop)

	if _, isSuspended := next(); !isSuspended {
		h.t.Fatal("the entry does not yield while it encodes the reply")
	}
	h.srv.Suspend(nil, false)
	return func() {
		h.srv.Resume()
		stop()
		h.srv.EntryDone()
		h.srv.CaughtUp()
	}
}

func TestOtherOutputStaysOutsideALargeReplyToABlockedCall(t *testing.T) {
	h := newHarness(t).withOwnOrigin()
	a, other := h.dial(), h.dial()
	a.do("HELLO", "3")
	a.do("SUBSCRIBE", "c")
	a.expectBlocks(popAll...)
	a.send("ECHO", "later")

	push, reply := longList()
	finish := h.suspendMidReply(push...)
	other.expect(":1\r\n", "PUBLISH", "c", "m")
	h.passReceiptDelay(a)
	if used := h.srv.replyMemory.used(); used < 300_000 || h.srv.OwesReceipts() {
		t.Errorf("replies count as %d bytes; the server owes a receipt: %v", used, h.srv.OwesReceipts())
	}

	finish()
	h.runUntilIdle(a)
	const message = ">3\r\n$7\r\nmessage\r\n$1\r\nc\r\n$1\r\nm\r\n"
	if got, want := a.takeOutput(), message+reply+"$5\r\nlater\r\n"; got != want {
		t.Errorf("got %d bytes, want %d: %.80q", len(got), len(want), got)
	}
	h.passReceiptDelay(a)
	h.expectPopStats(0, 0)
}

func TestBufferedReplyEqualsTheReplyWithoutWaiting(t *testing.T) {
	for _, proto := range []string{"2", "3"} {
		h := newHarness(t)
		for range 30 { // A reply with a few large stream entries must be buffered too.
			h.applyFromNode(7, "XADD", "from", "*", "f", strings.Repeat("v", 50_000))
		}
		a := h.dial()
		a.do("HELLO", proto)
		a.expectBlocks("XREAD", "BLOCK", "0", "STREAMS", "s", "0")

		h.suspendMidReply("RENAME", "from", "s")()
		h.runUntilIdle(a)
		got := a.takeOutput()
		if want := a.do("XREAD", "BLOCK", "0", "STREAMS", "s", "0"); got != want || len(got) < 30*50_000 {
			t.Errorf("RESP%s: got %d bytes, want %d: %.80q", proto, len(got), len(want), got)
		}
	}
}

func TestElementsAreRequeuedIfTheClientLeavesWhileItsReplyIsBuffered(t *testing.T) {
	h := newHarness(t).withOwnOrigin()
	a, other := h.dial(), h.dial()
	a.expectBlocks(popAll...)

	push, _ := longList()
	finish := h.suspendMidReply(push...)
	a.Closed()
	finish()
	if used := h.srv.replyMemory.used(); used != 0 {
		t.Errorf("replies still hold %d bytes", used)
	}

	h.passReceiptDelay(other)
	other.expect(":10000\r\n", "LLEN", "q")
}

func TestAbandonedEntrySendsNothingOfABufferedReply(t *testing.T) {
	h := newHarness(t)
	a := h.dial()
	a.expectBlocks(popAll...)

	push, _ := longList()
	h.suspendMidReply(push...)
	h.srv.Abandon()
	if used := h.srv.replyMemory.used(); used != 0 {
		t.Errorf("replies still hold %d bytes", used)
	}

	h.srv.CaughtUp()
	h.srv.Restored()
	h.runUntilIdle(a)
	if got := a.takeOutput(); got != "" || !a.sock.isWriteClosed && !a.sock.closed {
		t.Errorf("got %.80q, want a closed connection, which stands for an unknown outcome", got)
	}
}

func TestBufferedErrorCountsAgainstTheBlockedCommand(t *testing.T) {
	h := newHarness(t)
	a, b, writer := h.dial(), h.dial(), h.dial()
	a.expectBlocks("BLMOVE", "q", "text", "LEFT", "LEFT", "0")
	b.expectBlocks(popAll...)
	writer.expect("+OK\r\n", "SET", "text", "v")

	push, reply := longList()
	writer.expect(":10000\r\n", push...)
	h.runUntilIdle(a, b)
	if got := a.takeOutput(); got != "-"+string(engine.ErrWrongType)+"\r\n" {
		t.Errorf("BLMOVE gets %.80q", got)
	}
	if got := b.takeOutput(); got != reply {
		t.Errorf("the next call gets %.80q", got)
	}

	for line := range strings.Lines(writer.do("INFO", "commandstats")) {
		if strings.Contains(line, "failed_calls=1") != strings.HasPrefix(line, "cmdstat_blmove:") {
			t.Errorf("only BLMOVE has failed: %q", line)
		}
	}
}
