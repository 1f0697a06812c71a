package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// behindProposedWrite returns a connection on which the commands are pipelined behind an INCR n that is proposed but
// not applied. No ReadIndex round has completed.
func (h *harness) behindProposedWrite(commands string) *testConn {
	h.rep.completesAtOnce = false
	c := h.dial()
	c.send("INCR", "n")
	h.runUntilIdle(c)
	c.sendPipeline(commands)
	h.runUntilIdle(c)
	return c
}

// applyProposed checks that want batches are in flight, and applies them without completing a ReadIndex round.
func (h *harness) applyProposed(want int) {
	h.t.Helper()
	if got := len(h.rep.proposed); got != want {
		h.t.Fatalf("%d batches are proposed, want %d", got, want)
	}
	for range want {
		if err := h.rep.applyOldest(); err != nil {
			h.t.Fatal(err)
		}
	}
}

// applyUnnoticed lets the batches in flight take effect without any reply, as when a snapshot replaces their entries.
func (h *harness) applyUnnoticed() {
	h.t.Helper()
	for _, b := range h.rep.proposed {
		h.rep.index++
		if err := h.rep.eng.Apply(h.rep.entry(b.Bytes(engine.Level)), h.srv.Foreign()); err != nil {
			h.t.Fatal(err)
		}
	}
}

// expectReplies compares the new replies with want, in which each CRLF is written as a space.
func (c *testConn) expectReplies(want string) {
	c.h.t.Helper()
	c.h.runUntilIdle(c)
	if got := strings.Join(strings.Fields(c.takeOutput()), " "); got != want {
		c.h.t.Errorf("got %q, want %q", got, want)
	}
}

func TestLaterWriteConfirmsTheReadsOfItsConnection(t *testing.T) {
	for commands, want := range map[string]string{
		"GET n|INCR n|GET n|INCR n":            ":1 $1 1 :2 $1 2 :3",
		"GET n|PING|PUBLISH c m|LLEN l|INCR n": ":1 $1 1 +PONG :0 :0 :2",
		"MULTI|GET n|EXEC|MULTI|INCR n|EXEC":   ":1 +OK +QUEUED *1 $1 1 +OK +QUEUED *1 :2",
		"GET n|BLPOP l 0":                      ":1 $1 1",
		"GET n|INCR n|GET n":                   ":1 $1 1 :2", // No write confirms the last read.
	} {
		t.Run(commands, func(t *testing.T) {
			h := newHarness(t)
			c := h.behindProposedWrite(commands)
			h.applyProposed(2)
			c.expectReplies(want)
		})
	}
}

func TestWriteWaitsBehindAScriptOrManyReads(t *testing.T) {
	for name, reads := range map[string]string{
		"script":     "GET n|EVAL_RO return(1) 0|GET n|",
		"many reads": strings.Repeat("GET n|", ticketsBeforeWriteMax+1),
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			h.dial().do("SCRIPT", "LOAD", "return(1)") // An unknown script would go through the log.
			c := h.behindProposedWrite(reads + "INCR n")
			h.applyProposed(1)

			h.commitAll(c)
			if got := c.takeOutput(); !strings.HasSuffix(got, "$1\r\n1\r\n:2\r\n") {
				t.Errorf("got %q, want 1 and 2 at the end", got)
			}
			if c.readsHoldBackWrites() {
				t.Error("answered reads still hold back writes")
			}
		})
	}
}

func TestReadDoesNotSeeALaterUncertainWrite(t *testing.T) {
	for _, isConfirmed := range []bool{false, true} {
		h := newHarness(t)
		c := h.behindProposedWrite("GET n|INCR n|GET n")
		if isConfirmed {
			h.rep.completeReadRound()
		}

		h.applyUnnoticed()
		h.rep.failOldest(ErrUncertain)
		h.rep.failOldest(ErrUncertain)
		h.rep.completeReadRound()

		c.expectReplies(string("-" + errUncertain + " -" + errMasterDown + " -" + errUncertain + " $1 2"))
	}
}

func TestReadBeforeARefusedWriteAwaitsItsTicket(t *testing.T) {
	h := newHarness(t)
	c := h.behindProposedWrite("GET n|INCR n")
	h.rep.fail(1, Refusal("NOSPACE full"))
	h.applyProposed(1)
	c.expectReplies(":1")

	h.rep.completeReadRound()
	c.expectReplies("$1 1 -NOSPACE full")
}

func TestWriteBehindAFailedReadGetsItsReply(t *testing.T) {
	h := newHarness(t)
	c := h.behindProposedWrite("CLIENT SETINFO lib-name ioredis|GET n|INCR n")
	h.srv.ReadsFailed(h.rep.ticket + 1)
	h.applyProposed(2)
	c.expectReplies(":1 +OK -" + string(errMasterDown) + " :2")
}

// A snapshot replaces a slow entry, and includes the connection's later write. The node releases the reads that waited
// for the slow entry before it fails that write, and the read must still not see the write.
func TestReadDoesNotSeeALaterWriteInASnapshot(t *testing.T) {
	h := newHarness(t)
	c := h.behindProposedWrite("GET n|INCR n")
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}
	h.srv.Suspend(nil, true)

	h.applyUnnoticed()
	h.srv.Abandon()
	h.rep.completeReadRound()
	h.srv.CaughtUp()
	h.rep.failOldest(ErrUncertain)

	c.expectReplies(string(":1 -" + errMasterDown + " -" + errUncertain))
}

// GET joins the batch of the first write, but stays queued behind the slow SINTERCARD after that batch has been
// applied. It must not see the second write, whose outcome becomes unknown.
func TestReadBehindALongReadDoesNotSeeALaterUncertainWrite(t *testing.T) {
	h, background := newBackgroundHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()
	for _, commands := range []string{"INCR n|SINTERCARD 2 set set|GET n", "INCR n"} {
		c.sendPipeline(commands)
		h.runUntilIdle(c)
	}
	if err := h.rep.applyOldest(); err != nil {
		t.Fatal(err)
	}

	h.applyUnnoticed()
	h.rep.failOldest(ErrUncertain)
	(*background)[0]()

	c.expectReplies(string(":1 :10000 -" + errMasterDown + " -" + errUncertain))
}
