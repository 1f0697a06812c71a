package resp

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// waitCase describes how to make a request wait for one reason (a flow.Wait), and how the request must end. The
// expected replies are written out here instead of derived from the table in package flow, so that the test detects a
// wrong entry in that table.
type waitCase struct {
	stall   func(w *waitFixture) // creates the condition that the request waits for
	lines   []string             // the commands to send; the last one is the request under test
	release func(w *waitFixture) // ends the wait normally
	reply   string               // the expected reply after release
	// replyByEvent has the expected reply for each event that ends the wait before release. "dropped" means that the
	// request gets no reply. "closed" means that it gets no reply, but still takes effect.
	replyByEvent  map[flow.Event]string
	isRemote      bool       // Database 0 is on the other shard.
	excludedPaths []waitPath // the paths on which the wait cannot occur
}

type eventReplies = map[flow.Event]string

var (
	refusedInShutdownOrOutage = eventReplies{flow.ShutdownLate: "MASTERDOWN", flow.Outage: "MASTERDOWN",
		flow.OutageLate: "MASTERDOWN"}
	refusedWithoutKeys = eventReplies{flow.Outage: "MASTERDOWN", flow.OutageLate: "MASTERDOWN",
		flow.Busy: "BUSY", flow.Reload: "LOADING"}
	unblockReplies = eventReplies{flow.Unblock: "nil", flow.UnblockError: "UNBLOCKED"}
	largeValue     = strings.Repeat("v", 1<<20+1)
)

func mergeEventReplies(all ...eventReplies) eventReplies {
	sum := eventReplies{}
	for _, some := range all {
		maps.Copy(sum, some)
	}
	return sum
}

func stallLog(w *waitFixture)         { w.stallsLog = true }
func stallReads(w *waitFixture)       { w.stallsReads = true }
func stallRemoteShard(w *waitFixture) { w.stallsRemoteShard = true }
func suspend(w *waitFixture)          { w.local.srv.Suspend(nil, true) }

// outlastWait advances the clock past the timeout of WAIT in one step, and keeps the node from interpreting the jump as
// a pause of its process.
func outlastWait(w *waitFixture) {
	w.local.now.Mono += 9 * time.Second
	w.local.srv.resumption.awakeAt = w.local.now.Mono
}

var waitCases = map[flow.Wait]waitCase{
	flow.Order: {stall: stallReads, lines: []string{"GET k", "INCR n"}, reply: "1",
		replyByEvent: refusedWithoutKeys},
	flow.Pause: {stall: func(w *waitFixture) { w.doAsAdmin("CLIENT PAUSE 100000 WRITE") }, lines: []string{"INCR n"},
		release: func(w *waitFixture) { w.local.srv.pause.end() }, reply: "1",
		replyByEvent: eventReplies{flow.Silence: "dropped", flow.Shutdown: "1", flow.ShutdownLate: "1",
			flow.Outage: "MASTERDOWN", flow.OutageLate: "MASTERDOWN"}},
	flow.LongEntry: {stall: suspend, lines: []string{"INCR n"}, reply: "1",
		replyByEvent: mergeEventReplies(refusedInShutdownOrOutage,
			eventReplies{flow.Busy: "BUSY", flow.Reload: "LOADING"})},
	flow.Contention: {stall: claimKey, lines: []string{"WATCH hot"}, reply: "OK",
		replyByEvent: refusedInShutdownOrOutage, release: func(w *waitFixture) {
			w.local.srv.Foreign().(engine.WatchSink).WatchesHeld(otherNode, []engine.Watch{{Key: []byte("hot")}})
		}},
	flow.Memory: {stall: fillBatch, lines: []string{"INCR n"}, reply: "1",
		excludedPaths: []waitPath{pathBehindForwardedWrite},
		replyByEvent: mergeEventReplies(refusedInShutdownOrOutage,
			eventReplies{flow.Busy: "BUSY", flow.Reload: "LOADING"})},
	flow.Users: {stall: stallReads, lines: []string{"PUBSUB NUMPAT"}, reply: "0",
		replyByEvent: mergeEventReplies(refusedInShutdownOrOutage,
			eventReplies{flow.Busy: "BUSY", flow.Reload: "LOADING"})},
	flow.Upload: {stall: func(w *waitFixture) { w.heldReplica.isHeld = true }, lines: []string{"SET n " + largeValue},
		reply: "OK", excludedPaths: []waitPath{pathForwarded, pathHTTP},
		replyByEvent: eventReplies{flow.ShutdownLate: "dropped", flow.Outage: "dropped", flow.OutageLate: "dropped"}},
	flow.Turn: {stall: func(w *waitFixture) { w.heldReplica.isHeld = true },
		lines: []string{"SET first 1", "EXISTS first"},
		reply: "1", replyByEvent: eventReplies{flow.Outage: "MASTERDOWN", flow.OutageLate: "MASTERDOWN",
			flow.Busy: "MASTERDOWN", flow.Reload: "MASTERDOWN"}},
	flow.Ticket: {stall: stallReads, lines: []string{"GET k"}, reply: "nil",
		replyByEvent: refusedWithoutKeys},
	flow.Entry: {stall: stallLog, lines: []string{"INCR n"}, reply: "1",
		replyByEvent: eventReplies{flow.Close: "closed", flow.Outage: "UNCERTAIN", flow.OutageLate: "UNCERTAIN"}},
	flow.Eviction: {stall: fillCache, lines: []string{"BF.RESERVE n 0.01 36000000"}, reply: "OK",
		release: func(w *waitFixture) { w.applyForeign(w.local, "DEL", "filler") },
		replyByEvent: mergeEventReplies(refusedWithoutKeys,
			eventReplies{flow.EOF: "dropped", flow.Silence: "dropped"})},
	flow.Element: {lines: []string{"BLPOP jobs 0"},
		release: func(w *waitFixture) { w.applyForeign(w.local, "RPUSH", "jobs", "j") },
		reply:   "array",
		replyByEvent: mergeEventReplies(unblockReplies, eventReplies{flow.EOF: "dropped", flow.Silence: "dropped",
			flow.InputFull: "dropped", flow.Shutdown: "nil", flow.ShutdownLate: "nil", flow.Outage: "UNCERTAIN",
			flow.OutageLate: "UNCERTAIN", flow.Rights: "NOPERM"})},
	flow.Acks: {lines: []string{"WAIT 1 9000"}, release: outlastWait,
		reply: "0", excludedPaths: []waitPath{pathBehindForwardedWrite},
		replyByEvent: eventReplies{flow.Silence: "dropped", flow.Shutdown: "0",
			flow.ShutdownLate: "0", flow.Outage: "0", flow.OutageLate: "0", flow.Unblock: "0",
			flow.UnblockError: "UNBLOCKED"}},
	flow.Stop: {lines: []string{"SHUTDOWN NOSAVE"}, release: func(w *waitFixture) { w.local.srv.acks.refuseShutdown() },
		reply: "ERR", excludedPaths: []waitPath{pathBehindForwardedWrite},
		replyByEvent: eventReplies{flow.Silence: "dropped"}},
	flow.LongRead: {stall: addLargeSet, lines: []string{"SMEMBERS set"}, reply: "array",
		excludedPaths: []waitPath{pathBehindForwardedWrite},
		replyByEvent:  eventReplies{flow.Silence: "later ERR", flow.OutageLate: "later MASTERDOWN"}},
	flow.Operation: {lines: []string{"RAFT SNAPSHOT NOW"},
		release: func(w *waitFixture) { w.local.rep.operator.done[0](nil) },
		reply:   "OK", excludedPaths: []waitPath{pathBehindForwardedWrite}},
	flow.RemoteRead: {isRemote: true, stall: stallRemoteShard, lines: []string{"GET k"}, reply: "nil",
		replyByEvent: eventReplies{flow.Silence: "ERR", flow.ShutdownLate: "MASTERDOWN",
			flow.OutageLate: "MASTERDOWN"}},
	flow.RemoteWrite: {isRemote: true, stall: stallRemoteShard, lines: []string{"INCR n"}, reply: "1",
		replyByEvent: eventReplies{flow.Close: "closed", flow.ShutdownLate: "UNCERTAIN", flow.OutageLate: "UNCERTAIN"}},
	flow.RemoteElement: {isRemote: true, lines: []string{"BLPOP jobs 0"}, reply: "array",
		release: func(w *waitFixture) { w.applyForeign(w.remote, "RPUSH", "jobs", "j") },
		replyByEvent: mergeEventReplies(unblockReplies,
			eventReplies{flow.EOF: "dropped", flow.Silence: "dropped", flow.InputFull: "dropped",
				flow.Shutdown: "nil", flow.ShutdownLate: "nil", flow.OutageLate: "UNCERTAIN", flow.Rights: "NOPERM"})},
	flow.RemoteAcks: {isRemote: true, lines: []string{"WAIT 1 9000"}, reply: "0",
		excludedPaths: []waitPath{pathBehindForwardedWrite},
		release:       func(w *waitFixture) { w.remote.now.Mono += 9 * time.Second },
		replyByEvent: eventReplies{flow.Silence: "dropped", flow.Shutdown: "0", flow.ShutdownLate: "0",
			flow.OutageLate: "MASTERDOWN", flow.Unblock: "0", flow.UnblockError: "UNBLOCKED"}},
	flow.Replies: {stall: stallLog, lines: []string{"SET first 1", "ECHO hi"}, reply: "hi",
		replyByEvent: eventReplies{flow.Outage: "hi", flow.OutageLate: "hi"}},
}

// claimKey gives another node priority on the contended key "hot" for the whole test, so that a local WATCH of that key
// has to wait.
func claimKey(w *waitFixture) {
	n := &w.local.srv.contention
	n.claimsByKey[watchHash(0, []byte("hot"))] = []claim{
		{contender: contender{origin: otherNode}, failures: claimFailures, timeout: time.Hour, expiresAt: time.Hour},
	}
}

// fillBatch makes the replica hold back writes, and fills the current batch, so that the next write has no room.
func fillBatch(w *waitFixture) {
	w.heldReplica.isHeld = true
	w.local.srv.writes.batch.enc.Command(0, [][]byte{[]byte("SET"), []byte("filler"), []byte(largeValue[:900<<10])})
	w.local.srv.writes.registerInternalOp(nil)
}

// fillCache fills the node up to maxmemory under an eviction policy. No eviction runs, so writes that need memory wait.
func fillCache(w *waitFixture) {
	w.applyForeign(w.local, "BF.RESERVE", "filler", "0.01", "47000000")
	w.doAsAdmin("CONFIG SET maxmemory 64mb maxmemory-policy allkeys-random")
}

func addLargeSet(w *waitFixture) {
	w.stallsJobs = true
	w.applyForeign(w.local, append([]string{"SADD", "set"}, numbers(5000)...)...)
}

// trigger is one way to cause a flow.Event, such as a disconnect or a shutdown.
type trigger struct {
	name  string
	cause func(w *waitFixture)
	delay time.Duration // the time from the cause until the event occurs
}

func endInput(w *waitFixture) { w.sock.eof = true }
func shutDown(w *waitFixture) { w.local.srv.BeginShutdown() }
func loseQuorum(w *waitFixture) {
	w.local.srv.disconnector.begin(causeNoQuorum)
}

var triggers = map[flow.Event][]trigger{
	flow.EOF:     {{cause: endInput}},
	flow.Silence: {{cause: endInput, delay: halfClosedIdleMax}},
	flow.InputFull: {{cause: func(w *waitFixture) {
		w.local.srv.replyMemory.freeBytes = readAheadMin / 2
		w.local.srv.replyMemory.refreshAt = time.Hour
		w.sock.in = append(w.sock.in, strings.Repeat("\r\n", readAheadMin)...)
	}, delay: 200 * time.Millisecond}},
	flow.Close: {
		{name: "reset", cause: func(w *waitFixture) { w.owner.Closed() }},
		{name: "kill", cause: func(w *waitFixture) { w.doAsAdmin("CLIENT KILL ID %d", w.conn.id) }},
		{name: "deluser", cause: func(w *waitFixture) {
			w.apply(w.local, func(b *engine.BatchWriter) { b.DelUsers([]string{"app"}) })
		}},
	},
	flow.Shutdown:     {{cause: shutDown}},
	flow.ShutdownLate: {{cause: shutDown, delay: drainTimeout}},
	flow.Outage:       {{cause: loseQuorum}},
	flow.OutageLate:   {{cause: loseQuorum, delay: outageRemoteTimeout}},
	flow.Busy: {{cause: func(w *waitFixture) {
		suspend(w)
		w.local.srv.busy.suspendedAt -= time.Hour
	}}},
	flow.Reload: {{cause: func(w *waitFixture) { Reload{w.local.srv}.Begin() }}},
	flow.Rights: {{cause: func(w *waitFixture) {
		for _, h := range []*harness{w.local, w.remote} {
			w.apply(h, func(b *engine.BatchWriter) { b.SetUser("app", nil, []string{"-blpop"}) })
		}
	}}},
	flow.Unblock:      {{cause: func(w *waitFixture) { w.doAsAdmin("CLIENT UNBLOCK %d", w.conn.id) }}},
	flow.UnblockError: {{cause: func(w *waitFixture) { w.doAsAdmin("CLIENT UNBLOCK %d ERROR", w.conn.id) }}},
}

// The test combines every reason to wait with every event that can interrupt a wait, on every path of a request. It
// iterates over the enumerations of package flow, so it fails if a new wait or event has no case here.
func TestEveryWaitEndsAtEveryEventAsDefined(t *testing.T) {
	for wait := range flow.Waits {
		c, hasCase := waitCases[wait]
		if !hasCase {
			t.Errorf("the wait %v has no case", wait)
			continue
		}
		for event := range flow.Events {
			if len(triggers[event]) == 0 {
				t.Fatalf("the event %v has no trigger", event)
			}
			paths := []waitPath{pathLocal, pathBehindForwardedWrite, pathForwarded, pathHTTP}
			// The default tier tries one path for each pair of a wait and an event.
			for _, path := range tier.Sample([]waitPath{paths[(int(wait)+int(event))%len(paths)]}, paths) {
				for _, by := range triggers[event] {
					// A forwarded session is never forwarded again, and CLIENT KILL works only at the node of the
					// client.
					if slices.Contains(c.excludedPaths, path) ||
						path == pathForwarded && (c.isRemote || by.name == "kill") {
						continue
					}
					t.Run(fmt.Sprintf("%v/%v%s/%s", wait, event, by.name, path), func(t *testing.T) {
						t.Parallel()
						c.run(newWaitFixture(newShardPair(t), path), wait, event, by)
					})
				}
			}
		}
	}
}

// begin sends the request, checks that it waits, and returns the number of replies that precede its reply.
func (c waitCase) begin(w *waitFixture, wait flow.Wait) (before int) {
	lines := c.lines
	if c.isRemote {
		w.setPlacement(0, 2)
	}
	if w.path == pathBehindForwardedWrite {
		lines = append([]string{"SELECT 3", "SET other 1", "SELECT 0"}, lines...)
	}
	if w.path == pathBehindForwardedWrite && wait == flow.RemoteElement { // By default, the pop would be held.
		w.apply(w.local, func(b *engine.BatchWriter) { b.SetSettings(map[string]string{"pop-delivery": "at-most-once"}) })
	}
	w.send(lines...)
	request := w.sock.in
	w.sock.in = nil
	// Hold back the last byte, so that the HTTP headers log in before the node is stalled.
	if w.path == pathHTTP && wait != flow.Users {
		w.sock.in, request = request[:len(request)-1], request[len(request)-1:]
	}
	w.advance(10 * time.Millisecond)
	if c.stall != nil {
		c.stall(w)
	}
	w.stallsRemoteShard = w.stallsRemoteShard || w.path == pathBehindForwardedWrite
	w.sock.in = request
	w.conn.routedPlacementVersion = w.local.srv.topology.placementVersion
	w.advance(50 * time.Millisecond)
	if w.conn.queue.Empty() || w.conn.queue.Back().Wait() != wait {
		w.t.Fatalf("the request does not wait for %v, and the replies are %q", wait, w.replies())
	}
	w.conn.watches.delayedUntil = time.Hour // Otherwise the delay of WATCH would end before the slower events occur.
	isBlocked := slices.Contains([]flow.Wait{flow.Pause, flow.Element, flow.Acks, flow.Stop, flow.RemoteElement,
		flow.RemoteAcks}, wait)
	if flags, n := w.conn.flags(), w.local.srv.clients.blockedCount(); strings.Contains(flags, "b") != isBlocked ||
		n != b2i(isBlocked && w.path != pathForwarded) {
		w.t.Errorf("CLIENT LIST has the flags %q, and blocked_clients is %d", flags, n)
	}
	return len(lines) - 1
}

func (c waitCase) run(w *waitFixture, wait flow.Wait, event flow.Event, by trigger) {
	t := w.t
	before := c.begin(w, wait)
	if event == flow.EOF && w.path == pathForwarded {
		event = flow.Silence // Another node never half-closes a session.
	}
	want, isEarly := c.replyByEvent[event]
	if wait == flow.RemoteRead && event == flow.Silence && w.path == pathBehindForwardedWrite {
		// The read shares its forwarded session with the earlier write, so the session must stay open.
		want, isEarly = "", false
	}
	isStopped := (wait == flow.Element || wait == flow.RemoteElement) &&
		(event == flow.Shutdown || event == flow.ShutdownLate)
	switch {
	case isStopped && w.path == pathLocal:
		want = "dropped" // The call has no timeout, so the application does not expect a nil reply.
	case wait == flow.Users && w.path == pathHTTP && want == "MASTERDOWN":
		want = "dropped" // The HTTP front end itself responds that the request was not applied.
	case wait == flow.Element && w.path == pathLocal && want == "UNCERTAIN":
		want = "dropped" // The server closes instead of replying, because no write precedes the call.
	case by.name == "deluser" && wait == flow.Users && w.path == pathHTTP:
		want = "HTTP" // The session has no user yet, and the request gets the status 401.
	case by.name == "deluser" && wait == flow.Element && w.path != pathBehindForwardedWrite:
		// The entry that deletes the user fails the blocked call before the connection closes.
		want, isEarly = "NOPERM", true
	case by.name == "deluser" && wait == flow.Entry:
		want = "dropped" // The deletion of the user precedes the write in the log, so the write is refused.
	case event == flow.Close && !isEarly:
		want, isEarly = "dropped", true
	}
	// The prefix "later" marks a reply that arrives only when the background read next pauses.
	want, isLater := strings.CutPrefix(cmp.Or(want, c.reply), "later ")
	isSilent := want == "dropped" || want == "closed"

	by.cause(w)
	w.advance(10 * time.Millisecond)
	if w.path == pathBehindForwardedWrite && wait != flow.RemoteRead && wait != flow.RemoteWrite {
		w.stallsRemoteShard = false
	}
	w.advance(by.delay + 100*time.Millisecond)
	if isGone := w.sock.closed || w.sock.isWriteClosed; isSilent && !isGone {
		t.Error("the connection is still open")
	} else if got := w.replies(); !isSilent && (len(got) > before) != (isEarly && !isLater) {
		t.Errorf("the replies before the ordinary end of the wait are %q, want %d before %q", got, before, want)
	}

	c.resume(w)
	switch got := w.replies(); {
	case isSilent && len(got) > before && !slices.Equal(got, []string{"HTTP"}):
		t.Errorf("the replies are %q, want none to the request", got)
	case !isSilent && (len(got) != before+1 || got[before] != want):
		t.Errorf("the replies are %q, want %d before %q", got, before, want)
	}
	c.checkData(w, want)
	// A shutdown gives the transaction time to reach its EXEC.
	if wait == flow.Contention && event == flow.Shutdown {
		w.advance(drainTimeout)
	}
	isSpared := (wait == flow.Stop || wait == flow.Operation) && (event == flow.Outage || event == flow.OutageLate)
	if isLeaving := (event.Lasts() || event == flow.Silence) && !isSpared; isLeaving && !w.sock.closed {
		t.Error("the connection has all its replies, and is still open")
	}

	w.owner.Closed()
	w.admin.Closed()
	w.advance(retryPause + 100*time.Millisecond)
	if left := append(leakedState(w.local), leakedState(w.remote)...); len(left) > 0 {
		t.Errorf("the clients have left behind %q", left)
	}
}

// resume resumes everything that the case or the event has stalled.
func (c waitCase) resume(w *waitFixture) {
	w.stallsLog, w.stallsReads, w.stallsJobs, w.stallsRemoteShard, w.heldReplica.isHeld = false, false,
		false, false, false
	w.local.srv.SetLoading(false)
	w.local.srv.CaughtUp()
	w.advance(20 * time.Millisecond)
	if c.release != nil {
		c.release(w)
	}
	w.advance(500 * time.Millisecond)
	w.sock.eof = w.sock.eof || w.sock.isWriteClosed // A client closes its side after the server has closed its own.
	w.advance(20 * time.Millisecond)
}

// checkData checks that the request has written its key, or popped an element of the list "jobs", if and only if the
// reply says that the request ran.
func (c waitCase) checkData(w *waitFixture, reply string) {
	at := w.local
	request := strings.Fields(c.lines[len(c.lines)-1])
	if c.isRemote {
		at = w.remote
	}
	hasRun := reply == c.reply || reply == "closed"
	switch {
	case request[0] == "BLPOP" && w.exists(at, "jobs") == hasRun:
		w.t.Errorf("the reply is %q, and the job is in its list: %v", reply, hasRun)
	case request[1] == "n" && reply != "UNCERTAIN" && w.exists(at, "n") != hasRun:
		w.t.Errorf("the reply is %q, and the write has taken effect: %v", reply, !hasRun)
	}
}

// A client sends a file of commands and half-closes the connection, as nc does. All commands must be applied, however
// long flow control holds one of them.
func TestBulkLoadSurvivesEveryWaitForFlowControl(t *testing.T) {
	tier.Medium(t)
	const writes = 20_000
	for _, wait := range []flow.Wait{flow.Order, flow.LongEntry, flow.Contention, flow.Memory, flow.Upload, flow.Turn,
		flow.Ticket, flow.Entry, flow.RemoteWrite} {
		t.Run(wait.String(), func(t *testing.T) {
			w := newWaitFixture(newShardPair(t), pathLocal)
			c := waitCases[wait]
			before := c.begin(w, wait)
			w.send(slices.Repeat([]string{"INCRBY total 1"}, writes)...)
			w.sock.eof = true
			w.advance(2 * halfClosedIdleMax)
			if w.conn.in.Buffered() > readAheadMin {
				t.Errorf("%d bytes were read ahead, so TCP does not slow the client down", w.conn.in.Buffered())
			}
			c.resume(w)
			got := w.replies()
			if len(got) != before+1+writes || got[len(got)-1] != fmt.Sprint(writes) || !w.sock.closed {
				t.Errorf("%d replies, want %d; the connection is closed: %v", len(got), before+1+writes, w.sock.closed)
			}
		})
	}
}

// The server keeps reading from a blocked or paused client, so that it notices a disconnect behind any amount of input.
// If the client stays connected, all of that input runs after the wait.
func TestInputBehindAnUnboundedWaitIsReadAhead(t *testing.T) {
	const writes = 3000
	for _, wait := range []flow.Wait{flow.Pause, flow.Element, flow.Acks, flow.RemoteElement, flow.RemoteAcks} {
		for _, leaves := range []bool{false, true} {
			t.Run(fmt.Sprint(wait, "/", leaves), func(t *testing.T) {
				w := newWaitFixture(newShardPair(t), pathLocal)
				c := waitCases[wait]
				c.begin(w, wait)
				w.send(slices.Repeat([]string{"APPEND log " + strings.Repeat("x", 1000)}, writes)...)
				w.sock.eof = leaves
				w.advance(halfClosedIdleMax + time.Second)
				if len(w.sock.in) > 0 || w.sock.closed != leaves {
					t.Errorf("%d bytes are unread, and the connection is closed: %v", len(w.sock.in), w.sock.closed)
				}
				c.resume(w)
				got := w.replies()
				if leaves {
					c.checkData(w, "dropped")
				} else if len(got) != 1+writes || got[writes] != fmt.Sprint(writes*1000) {
					t.Errorf("%d replies, want %d", len(got), 1+writes)
				}
			})
		}
	}
}

// The wait ends while a background job copies the input into a larger buffer. No request may run twice.
func TestWaitEndsWhileTheInputBufferGrows(t *testing.T) {
	const writes = 3000
	w := newWaitFixture(newShardPair(t), pathLocal)
	c := waitCases[flow.Element]
	c.begin(w, flow.Element)
	w.stallsJobs = true
	w.send(slices.Repeat([]string{"APPEND log " + strings.Repeat("x", 1000)}, writes)...)
	w.advance(time.Second)
	if !w.conn.in.Growing() {
		t.Fatal("the input buffer does not grow in the background")
	}
	c.release(w)
	w.advance(100 * time.Millisecond)
	w.stallsJobs = false
	w.advance(time.Second)
	if got := w.replies(); len(got) != 1+writes || got[writes] != fmt.Sprint(writes*1000) {
		t.Errorf("%d replies, want %d", len(got), 1+writes)
	}
}

// The arguments of a large paused request point into the input buffer. Reading further input must not overwrite them.
func TestHeldArgumentsSurviveTheInputBehindThem(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
	members := numbers(60_000)
	c.expect("", append([]string{"RPUSH", "list"}, members...)...)
	for range 100 {
		c.expect("", "ECHO", strings.Repeat("e", 10_000))
	}
	admin.expect("+OK\r\n", "CLIENT", "UNPAUSE")
	h.runUntilIdle(c)
	admin.expect("$1\r\n0\r\n", "LINDEX", "list", "0")
	admin.expect("$5\r\n59998\r\n", "LINDEX", "list", "-1")
}

func TestInputOfAWaitingClientIsLimited(t *testing.T) {
	h := newHarness(t, "--client-query-buffer-limit", "1mb", "--requirepass", "p")
	admin := h.dial()
	blocked := h.dial()
	stranger := h.dial()
	web := h.dialHTTP()
	admin.expect("+OK\r\n", "AUTH", "p")
	blocked.expect("+OK\r\n", "AUTH", "p")
	flood := strings.Repeat("PING\r\n", 400_000)

	blocked.expectBlocks("BLPOP", "jobs", "0")
	blocked.sock.in = []byte(flood)
	h.runUntilIdle(blocked)
	web.send(webRequest("POST /", `["BLPOP","jobs","0"]`, "Authorization: Basic ZGVmYXVsdDpw") + flood)
	if !blocked.sock.closed || !web.sock.closed || h.rep.eng.Blocked() != 0 {
		t.Errorf("closed: %v, by HTTP: %v; %d calls wait", blocked.sock.closed, web.sock.closed, h.rep.eng.Blocked())
	}

	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "ALL")
	stranger.send("AUTH", "guess")
	stranger.sock.in = append(stranger.sock.in, flood...)
	h.runUntilIdle(stranger)
	if stranger.in.Buffered() > 2*readAheadMin {
		t.Errorf("%d bytes were read from a client that has not logged in", stranger.in.Buffered())
	}
}

func TestDisconnectedPipeliningHTTPClientPopsNothing(t *testing.T) {
	w := newWaitFixture(newShardPair(t), pathHTTP)
	c := waitCases[flow.Element]
	c.begin(w, flow.Element)
	for range 1000 {
		w.send("PING")
	}
	w.sock.eof = true
	w.advance(200 * time.Millisecond)
	c.resume(w)
	c.checkData(w, "dropped")
}

// A half-closed client pipelines BLPOPs for another shard, and only that shard knows whether a call blocks. Under
// at-most-once, the calls that find an element must still get their replies.
func TestHalfClosedClientGetsTheElementsThatAnotherShardHas(t *testing.T) {
	w := newWaitFixture(newShardPair(t), pathLocal)
	w.setPlacement(0, 2)
	w.remote.srv.writes.batch.enc.SetSettings(map[string]string{"pop-delivery": "at-most-once"})
	w.remote.srv.writes.registerInternalOp(nil)
	w.remote.runUntilIdle()
	w.send("RPUSH jobs a b", "BLPOP jobs 0", "BLPOP jobs 0", "BLPOP jobs 0", "SET n 1")
	w.sock.eof = true
	w.advance(time.Second)
	got := w.replies()
	if !slices.Equal(got, []string{"2", "array", "array"}) || !w.sock.closed || w.exists(w.remote, "n") {
		t.Errorf("the replies are %q, and the connection is closed: %v", got, w.sock.closed)
	}
}

// When a wait ends, the server parses the buffered input over several turns, so that the event loop stays responsive.
// This must hold even if the requests cause no replies.
func TestInputThatWasReadAheadIsParsedOverSeveralTurns(t *testing.T) {
	h := newHarness(t)
	admin, c := h.dial(), h.dial()
	c.do("CLIENT", "REPLY", "OFF")
	c.do("BLPOP", "jobs", "0")
	c.sock.in = []byte(strings.Repeat("ECHO "+strings.Repeat("e", 100)+"\r\n", 40_000))
	h.runUntilIdle(c)
	admin.send("RPUSH", "jobs", "j")
	h.turn(admin)
	if c.in.Buffered() < 2*parseSizeMax {
		t.Errorf("one turn has parsed all but %d bytes", c.in.Buffered())
	}
	h.runUntilIdle(c)
	if c.in.Buffered() != 0 {
		t.Errorf("%d bytes were never parsed", c.in.Buffered())
	}
}

// A client of a follower always sends new reads before the earlier ones are answered, so its queue never empties. The
// memory of the completed requests must still be released.
func TestHeapStaysFlatWhileTheQueueIsNeverEmpty(t *testing.T) {
	tier.Medium(t)
	const rounds, reads = 10_000, 100
	h := newHarness(t)
	h.rep.completesAtOnce = false
	c := h.dial()
	for range reads {
		c.send("GET", strings.Repeat("k", 100))
	}
	batch := c.sock.in
	early := uint64(0)
	heap := func() uint64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return m.HeapAlloc
	}
	for round := range rounds {
		c.sock.in = batch
		h.turn(c)
		h.rep.ticket++
		h.srv.ReadsReady(h.rep.ticket - 1)
		if c.queue.Empty() {
			t.Fatal("the queue has become empty")
		}
		c.sock.out.Reset()
		if round == rounds/10 {
			early = heap()
		}
	}
	if late := heap(); late > early+4<<20 {
		t.Errorf("the heap has grown from %d to %d bytes over %d requests", early, late, rounds*reads)
	}
	runtime.KeepAlive(c)
}

// A half-closed client gets halfClosedIdleMax to receive its reply. That time starts when its input ends, however long
// the request has already waited.
func TestSilenceTimeoutStartsAtEndOfInput(t *testing.T) {
	for _, wait := range []flow.Wait{flow.Pause, flow.Acks, flow.RemoteRead, flow.RemoteAcks} {
		t.Run(wait.String(), func(t *testing.T) {
			w := newWaitFixture(newShardPair(t), pathLocal)
			c := waitCases[wait]
			c.begin(w, wait)
			w.advance(halfClosedIdleMax + time.Second)
			w.sock.eof = true
			w.advance(halfClosedIdleMax / 2)
			c.resume(w)
			if got := w.replies(); !slices.Equal(got, []string{c.reply}) {
				t.Errorf("the replies are %q, want %q", got, c.reply)
			}
		})
	}
}

// The client has disconnected, so the requests behind its blocked call must not run, even if the other shard never
// confirms that the call has ended.
func TestRequestsBehindAnAbandonedCallAtAnotherShardNeverRun(t *testing.T) {
	for _, isStalled := range []bool{false, true} {
		t.Run(fmt.Sprint(isStalled), func(t *testing.T) {
			w := newWaitFixture(newShardPair(t), pathLocal)
			c := waitCases[flow.RemoteElement]
			c.begin(w, flow.RemoteElement)
			w.send("SET n 1")
			w.advance(halfClosedIdleMax + time.Second)
			w.sock.eof, w.stallsRemoteShard = true, isStalled
			w.advance(halfClosedIdleMax + time.Second)
			c.resume(w)
			if w.exists(w.remote, "n") || !w.sock.closed {
				t.Errorf("the replies are %q, and the connection is closed: %v", w.replies(), w.sock.closed)
			}
		})
	}
}

// A large write that is held by CLIENT PAUSE keeps its memory, so the server must not receive a second large request
// meanwhile.
func TestPausedUploadKeepsItsMemoryReservation(t *testing.T) {
	tier.Medium(t)
	const size = 17 << 20 // Two requests of this size exceed the free memory.
	h := newHarness(t, "--maxmemory", "1mb")
	admin, first, second := h.dial(), h.dial(), h.dial()
	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
	for _, c := range []*testConn{first, second} {
		c.send("SET", "k", strings.Repeat("x", size))
		h.runUntilIdle(c)
	}
	if !first.queue.Has(flow.Pause) || second.in.BufferSize() >= size {
		t.Errorf("the second client has an input of %d bytes", second.in.BufferSize())
	}
	admin.expect("+OK\r\n", "CLIENT", "UNPAUSE")
	runTurns(h, first, second)
	if second.queue.Has(flow.Upload) {
		t.Error("the second client still waits after the pause")
	}
}

// The input that the server has read ahead for a blocked client counts against the same budget as large requests.
func TestUploadsLeaveRoomForInputThatWasReadAhead(t *testing.T) {
	// Two requests of this size fit into the budget, but not together with the blocked client's input.
	const size = 7_800_000
	h := newHarness(t, "--maxmemory", "1mb")
	blocked, first, second := h.dial(), h.dial(), h.dial()
	blocked.expectBlocks("BLPOP", "jobs", "0")
	blocked.sock.in = []byte(strings.Repeat("PING\r\n", size/6))
	runTurns(h, blocked)
	h.runUntilIdle(blocked)
	if blocked.in.Buffered() < size {
		t.Fatalf("only %d bytes were read ahead", blocked.in.Buffered())
	}
	for _, c := range []*testConn{first, second} {
		c.send("ECHO", strings.Repeat("x", size))
		c.sock.in = c.sock.in[:1<<20]
		runTurns(h, c)
	}
	if first.in.BufferSize() < size || second.in.BufferSize() >= size {
		t.Errorf("the uploads have %d and %d bytes", first.in.BufferSize(), second.in.BufferSize())
	}
}

// A large argument of a paused request stays in the input buffer, and must count only once against maxmemory-clients.
func TestHeldArgumentCountsOnce(t *testing.T) {
	h := newHarness(t, "--maxmemory-clients", "6mb")
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", "CLIENT", "PAUSE", "100000", "WRITE")
	c.send("SET", "k", strings.Repeat("x", 4<<20))
	h.runUntilIdle(c)
	if c.sock.closed || c.memory() < 4<<20 {
		t.Errorf("the client counts with %d bytes, and is closed: %v", c.memory(), c.sock.closed)
	}
}

// A half-closed HTTP client has pipelined requests behind a paused one. If the pause is short, all of them must run.
func TestHalfClosedHTTPPipelineSurvivesAShortPause(t *testing.T) {
	const requests = 50
	w := newWaitFixture(newShardPair(t), pathHTTP)
	c := waitCases[flow.Pause]
	c.begin(w, flow.Pause)
	for range requests - 1 {
		w.send("INCR n")
	}
	w.sock.eof = true
	w.advance(halfClosedIdleMax / 2)
	c.resume(w)
	w.advance(time.Second)
	if got := strings.Count(w.sock.out.String(), "200 OK"); got != requests || !w.sock.closed {
		t.Errorf("%d responses, want %d; the connection is closed: %v", got, requests, w.sock.closed)
	}
}

// waitPath is the way by which the request of a test reaches the node.
type waitPath string

const (
	pathLocal                waitPath = "local"
	pathBehindForwardedWrite waitPath = "behind"    // The request follows a write that waits for another shard.
	pathForwarded            waitPath = "forwarded" // The connection is the session of another node's client.
	pathHTTP                 waitPath = "http"
)

// waitFixture is a node with one client under test, and a second shard that owns database 3. The test can stall each
// thing that a request may wait for, such as the log, reads or the other shard.
type waitFixture struct {
	*shardPair
	path        waitPath
	admin       *testConn
	conn        *Conn
	sock        *stubSocket
	owner       SocketOwner // receives the events of sock
	jobs        backgroundJobs
	heldReplica *heldReplica

	stallsLog, stallsReads, stallsJobs, stallsRemoteShard bool
}

func newWaitFixture(s *shardPair, path waitPath) *waitFixture {
	w := &waitFixture{shardPair: s, path: path, sock: newSocket()}
	h := s.local
	w.admin = h.dial()
	// The administrator's commands must work while reads are stalled.
	w.admin.recency = recency{isProven: true, isHTTP: true}
	w.admin.expect("+OK\r\n", "ACL", "SETUSER", "app", "on", ">p", "~*", "&*", "+@all")
	s.apply(s.remote, func(b *engine.BatchWriter) { b.LoadUsers([]string{"user app on nopass ~* &* +@all"}) })
	switch path {
	case pathForwarded:
		w.conn = h.srv.AcceptFar(w.sock, []byte(`{"user":"app","proto":2}`))
		w.owner = w.conn
	case pathHTTP:
		w.owner = AcceptHTTP(h.srv, w.sock)
		w.conn = h.srv.clients.order[len(h.srv.clients.order)-1]
	default:
		c := h.dial()
		c.expect("+OK\r\n", "AUTH", "app", "p")
		w.conn = c.Conn
		w.sock = c.sock
		w.owner = c.Conn
	}
	h.rep.completesAtOnce = false
	h.rep.probesAtOnce = true // A stalled read alone is no outage.
	h.rep.origin = ownNode
	h.srv.SetOrigin(ownNode)
	h.srv.background = func(work, done func()) { w.jobs = append(w.jobs, func() { work(); done() }) }
	w.heldReplica = &heldReplica{Replica: h.srv.replica}
	h.srv.replica = w.heldReplica
	return w
}

// send has the client send commands, whose words are separated by spaces.
func (w *waitFixture) send(lines ...string) {
	var commands [][]string
	for _, line := range lines {
		commands = append(commands, strings.Fields(line))
	}
	if w.path != pathHTTP {
		for _, words := range commands {
			w.sock.in = client.AppendCommand(w.sock.in, words...)
		}
		return
	}
	body, err := json.Marshal(commands)
	if err != nil {
		w.t.Fatal(err)
	}
	w.sock.in = append(w.sock.in, webRequest("POST /pipeline", string(body),
		"Authorization: Basic YXBwOnA=", "Upstash-Response-Format: resp2")...)
}

// advance advances the simulated clock by d in steps of 10 ms, and runs turns at each step.
func (w *waitFixture) advance(d time.Duration) {
	for ; d > 0; d -= 10 * time.Millisecond {
		for range 3 {
			w.turn()
		}
		w.local.now.Mono += 10 * time.Millisecond
		w.remote.now.Mono += 10 * time.Millisecond
	}
}

func (w *waitFixture) turn() {
	h := w.local
	h.srv.Begin(h.now)
	if s := w.sock; !s.closed && s.wantsRead && (len(s.in) > 0 || s.eof) {
		w.owner.Readable()
	}
	for _, p := range w.pipes {
		if !p.closed && p.wantsRead && (len(p.in) > 0 || p.eof) && !w.stallsRemoteShard {
			p.owner.Readable()
		}
	}
	if len(w.admin.sock.in) > 0 {
		w.admin.Readable()
	}
	h.srv.ProposeBatch()
	for !w.stallsLog && len(h.rep.proposed) > 0 {
		if err := h.rep.applyOldest(); err != nil {
			w.t.Fatal(err)
		}
	}
	if !w.stallsReads {
		h.rep.completeReadRound()
	}
	for !w.stallsJobs && len(w.jobs) > 0 {
		w.jobs.runFirst()
	}
	h.srv.Flush(h.now)
	w.remote.turn()
}

// doAsAdmin sends a command on the administrator's connection, and lets the command run.
func (w *waitFixture) doAsAdmin(format string, args ...any) {
	w.admin.send(strings.Fields(fmt.Sprintf(format, args...))...)
	w.advance(10 * time.Millisecond)
}

// applyForeign applies a command that a client of another node has sent.
func (w *waitFixture) applyForeign(at *harness, words ...string) {
	var args [][]byte
	for _, word := range words {
		args = append(args, []byte(word))
	}
	w.apply(at, func(b *engine.BatchWriter) { b.Command(0, args) })
}

// replies returns what the client has received, with one word for each reply: a number, "nil", "array", the status, or
// the code of an error. An HTTP response that is an error counts as one reply.
func (w *waitFixture) replies() (words []string) {
	text := w.sock.out.String()
	if w.path == pathHTTP {
		web := webClient{h: w.local, sock: newSocket()}
		web.sock.out.WriteString(text)
		status, body, _ := strings.Cut(strings.TrimSuffix(web.response("POST"), " closes"), " ")
		text = body
		if status == "no" {
			return nil
		} else if status != "200" {
			return []string{"HTTP"}
		}
	}
	for in := bufio.NewReader(strings.NewReader(text)); ; {
		first, err := in.Peek(1)
		if err != nil {
			return words
		}
		kind := first[0]
		v, err := client.ReadReply(in, 0)
		switch {
		case err != nil:
			w.t.Fatalf("the replies %.200q cannot be parsed: %v", text, err)
		case kind == '>' && v.Elems[0].Str == "pop":
			// popMark precedes a popped element in a forwarded session, and is no reply.
		case kind == ':':
			words = append(words, fmt.Sprint(v.Int))
		case len(v.Elems) > 0:
			words = append(words, "array")
		case v.Str == "":
			words = append(words, "nil")
		default:
			words = append(words, strings.Fields(v.Str)[0])
		}
	}
}

// exists reports whether a key of database 0 exists at a shard.
func (w *waitFixture) exists(at *harness, key string) bool {
	reply := w.admin.newReplyBuffer()
	row := at.srv.table.find([]byte("exists")).row
	at.rep.eng.View(0, row, [][]byte{[]byte("exists"), []byte(key)}, at.now.UnixMs, reply, 0)
	return string(reply.Pending()) == ":1\r\n"
}

// leakedState returns the names of the server's collections and counters that are not empty. After all clients have
// disconnected, each of them is a leak.
func leakedState(h *harness) (names []string) {
	s := h.srv
	sizes := map[string]int{
		"clients": len(s.clients.byID), "client memory": s.clients.memoryBytes, "unsent replies": s.clients.unsentBytes,
		"copied replies": s.clients.copiedBytes, "flushes": len(s.clients.flushQueue),
		"ending":        len(s.interrupts.endingConns),
		"blocked calls": s.Blocked(), "calls in the engine": h.rep.eng.Blocked(), "tickets": len(s.reads.waiting),
		"failed ends": len(s.blocked.failedCancellations), "busy": len(s.busy.waiting),
		"retries": len(s.forwardRetries.waiting),
		"uploads": s.writes.uploads.Len(), "questions": len(s.peerQueries.open), "postponed": len(s.writes.postponed),
		"long reads": len(s.backgroundReads.running) + len(s.backgroundReads.waiting) +
			s.backgroundReads.earlyViewCount,
		"long scans": len(s.backgroundReads.waitingScans),
	}
	for w := range flow.Waits {
		if w.State() == flow.Held {
			sizes["held for "+w.String()] = s.gate.Holds(w)
		}
	}
	for name, n := range sizes {
		if n != 0 {
			names = append(names, fmt.Sprintf("%s: %d", name, n))
		}
	}
	return names
}
