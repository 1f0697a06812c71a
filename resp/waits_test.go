package resp

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
)

// waitCase brings a request into one wait, and says how the request must end. The expected replies are written down
// here, and are not derived from the table of package flow, so that a wrong cell of that table is noticed.
type waitCase struct {
	stall   func(w *waitWorld) // makes the request wait
	lines   []string           // the request is the last of them
	release func(w *waitWorld) // ends the wait in the ordinary way
	reply   string             // after release
	// early has the reply for the events that end the wait before release. The reply "dropped" is none, and "closed" is
	// none either, but the request still takes effect.
	early    map[flow.Event]string
	isRemote bool       // Database 0 is on the other shard.
	not      []waitPath // the paths on which the wait cannot occur
}

type ends = map[flow.Event]string

var (
	refusedWhenLeaving = ends{flow.ShutdownLate: "MASTERDOWN", flow.Outage: "MASTERDOWN", flow.OutageLate: "MASTERDOWN"}
	refusedWithoutKeys = ends{flow.Outage: "MASTERDOWN", flow.OutageLate: "MASTERDOWN", flow.Busy: "BUSY",
		flow.Reload: "LOADING"}
	unblocked  = ends{flow.Unblock: "nil", flow.UnblockError: "UNBLOCKED"}
	largeValue = strings.Repeat("v", 1<<20+1)
)

func merged(all ...ends) ends {
	sum := ends{}
	for _, some := range all {
		for e, reply := range some {
			sum[e] = reply
		}
	}
	return sum
}

func stallLog(w *waitWorld)   { w.stallsLog = true }
func stallReads(w *waitWorld) { w.stallsReads = true }
func stallFar(w *waitWorld)   { w.stallsFar = true }
func suspend(w *waitWorld)    { w.here.srv.Suspend(nil, true) }

// outlastWait lets the timeout of WAIT pass in one step, which the node does not take for a pause of its process.
func outlastWait(w *waitWorld) {
	w.here.now.Mono += 9 * time.Second
	w.here.srv.resumption.awakeAt = w.here.now.Mono
}

var waitCases = map[flow.Wait]waitCase{
	flow.Order: {stall: stallReads, lines: []string{"GET k", "INCR n"}, reply: "1",
		early: refusedWithoutKeys},
	flow.Pause: {stall: func(w *waitWorld) { w.operate("CLIENT PAUSE 100000 WRITE") }, lines: []string{"INCR n"},
		release: func(w *waitWorld) { w.here.srv.pause.end() }, reply: "1",
		early: ends{flow.Silence: "dropped", flow.Shutdown: "1", flow.ShutdownLate: "1", flow.Outage: "MASTERDOWN",
			flow.OutageLate: "MASTERDOWN"}},
	flow.LongEntry: {stall: suspend, lines: []string{"INCR n"}, reply: "1",
		early: merged(refusedWhenLeaving, ends{flow.Busy: "BUSY", flow.Reload: "LOADING"})},
	flow.Contention: {stall: claimKey, lines: []string{"WATCH hot"}, reply: "OK", early: refusedWhenLeaving,
		release: func(w *waitWorld) {
			w.here.srv.Foreign().(engine.WatchSink).WatchesHeld(otherNode, []engine.Watch{{Key: []byte("hot")}})
		}},
	flow.Memory: {stall: fillBatch, lines: []string{"INCR n"}, reply: "1", not: []waitPath{pathBehind},
		early: merged(refusedWhenLeaving, ends{flow.Busy: "BUSY", flow.Reload: "LOADING"})},
	flow.Users: {stall: stallReads, lines: []string{"PUBSUB NUMPAT"}, reply: "0",
		early: merged(refusedWhenLeaving, ends{flow.Busy: "BUSY", flow.Reload: "LOADING"})},
	flow.Upload: {stall: func(w *waitWorld) { w.memory.isHeld = true }, lines: []string{"SET n " + largeValue},
		reply: "OK", not: []waitPath{pathForwarded, pathHTTP},
		early: ends{flow.ShutdownLate: "dropped", flow.Outage: "dropped", flow.OutageLate: "dropped"}},
	flow.Turn: {stall: func(w *waitWorld) { w.memory.isHeld = true }, lines: []string{"SET first 1", "EXISTS first"},
		reply: "1", early: ends{flow.Outage: "MASTERDOWN", flow.OutageLate: "MASTERDOWN", flow.Busy: "MASTERDOWN",
			flow.Reload: "MASTERDOWN"}},
	flow.Ticket: {stall: stallReads, lines: []string{"GET k"}, reply: "nil",
		early: refusedWithoutKeys},
	flow.Entry: {stall: stallLog, lines: []string{"INCR n"}, reply: "1",
		early: ends{flow.Close: "closed", flow.Outage: "UNCERTAIN", flow.OutageLate: "UNCERTAIN"}},
	flow.Eviction: {stall: fillCache, lines: []string{"BF.RESERVE n 0.01 36000000"}, reply: "OK",
		release: func(w *waitWorld) { w.write(w.here, "DEL", "filler") },
		early:   merged(refusedWithoutKeys, ends{flow.EOF: "dropped", flow.Silence: "dropped"})},
	flow.Element: {lines: []string{"BLPOP jobs 0"},
		release: func(w *waitWorld) { w.write(w.here, "RPUSH", "jobs", "j") },
		reply:   "array", early: merged(unblocked, ends{flow.EOF: "dropped", flow.Silence: "dropped",
			flow.InputFull: "dropped", flow.Shutdown: "nil", flow.ShutdownLate: "nil", flow.Outage: "UNCERTAIN",
			flow.OutageLate: "UNCERTAIN", flow.Rights: "NOPERM"})},
	flow.Acks: {lines: []string{"WAIT 1 9000"}, release: outlastWait,
		reply: "0", not: []waitPath{pathBehind}, early: ends{flow.Silence: "dropped", flow.Shutdown: "0",
			flow.ShutdownLate: "0", flow.Outage: "0", flow.OutageLate: "0", flow.Unblock: "0",
			flow.UnblockError: "UNBLOCKED"}},
	flow.Stop: {lines: []string{"SHUTDOWN NOSAVE"}, release: func(w *waitWorld) { w.here.srv.acks.refuseShutdown() },
		reply: "ERR", not: []waitPath{pathBehind}, early: ends{flow.EOF: "dropped", flow.Silence: "dropped",
			flow.Shutdown: "dropped", flow.ShutdownLate: "dropped"}},
	flow.LongRead: {stall: addLargeSet, lines: []string{"SMEMBERS set"}, reply: "array", not: []waitPath{pathBehind},
		early: ends{flow.Silence: "later ERR", flow.OutageLate: "later MASTERDOWN"}},
	flow.Operation: {lines: []string{"RAFT SNAPSHOT NOW"},
		release: func(w *waitWorld) { w.here.rep.operator.done[0](nil) },
		reply:   "OK", not: []waitPath{pathBehind}},
	flow.RemoteRead: {isRemote: true, stall: stallFar, lines: []string{"GET k"}, reply: "nil",
		early: ends{flow.Silence: "ERR", flow.ShutdownLate: "MASTERDOWN", flow.OutageLate: "MASTERDOWN"}},
	flow.RemoteWrite: {isRemote: true, stall: stallFar, lines: []string{"INCR n"}, reply: "1",
		early: ends{flow.Close: "closed", flow.ShutdownLate: "UNCERTAIN", flow.OutageLate: "UNCERTAIN"}},
	flow.RemoteElement: {isRemote: true, lines: []string{"BLPOP jobs 0"}, reply: "array",
		release: func(w *waitWorld) { w.write(w.far, "RPUSH", "jobs", "j") },
		early: merged(unblocked, ends{flow.EOF: "dropped", flow.Silence: "dropped", flow.InputFull: "dropped",
			flow.Shutdown: "nil", flow.ShutdownLate: "nil", flow.OutageLate: "UNCERTAIN", flow.Rights: "NOPERM"})},
	flow.RemoteAcks: {isRemote: true, lines: []string{"WAIT 1 9000"}, reply: "0", not: []waitPath{pathBehind},
		release: func(w *waitWorld) { w.far.now.Mono += 9 * time.Second },
		early: ends{flow.Silence: "dropped", flow.Shutdown: "0", flow.ShutdownLate: "0", flow.OutageLate: "MASTERDOWN",
			flow.Unblock: "0", flow.UnblockError: "UNBLOCKED"}},
	flow.Replies: {stall: stallLog, lines: []string{"SET first 1", "ECHO hi"}, reply: "hi",
		early: ends{flow.Outage: "hi", flow.OutageLate: "hi"}},
}

// claimKey gives another node a claim on the key "hot" that lasts for the whole test.
func claimKey(w *waitWorld) {
	n := &w.here.srv.contention
	n.keys[watchHash(0, []byte("hot"))] = []claim{
		{contender: contender{origin: otherNode}, failures: claimFailures, patience: time.Hour, until: time.Hour},
	}
}

// fillBatch has the replica hold back writes, and another client fill the batch.
func fillBatch(w *waitWorld) {
	w.memory.isHeld = true
	w.here.srv.writes.batch.enc.Command(0, [][]byte{[]byte("SET"), []byte("filler"), []byte(largeValue[:900<<10])})
	w.here.srv.writes.own(nil)
}

// fillCache makes the node a full cache that evicts nothing.
func fillCache(w *waitWorld) {
	w.write(w.here, "BF.RESERVE", "filler", "0.01", "47000000")
	w.operate("CONFIG SET maxmemory 64mb maxmemory-policy allkeys-random")
}

func addLargeSet(w *waitWorld) {
	w.stallsJobs = true
	w.write(w.here, append([]string{"SADD", "set"}, numbers(5000)...)...)
}

// trigger is one way to cause an event.
type trigger struct {
	name  string
	cause func(w *waitWorld)
	takes time.Duration // until the event has occurred
}

func endInput(w *waitWorld) { w.sock.eof = true }
func shutDown(w *waitWorld) { w.here.srv.BeginShutdown() }
func loseQuorum(w *waitWorld) {
	w.here.srv.disconnector.begin(givingUp{rep: w.here.rep}, causeNoQuorum)
}

var triggers = map[flow.Event][]trigger{
	flow.EOF:     {{cause: endInput}},
	flow.Silence: {{cause: endInput, takes: silenceMax}},
	flow.InputFull: {{cause: func(w *waitWorld) {
		w.here.srv.replyMemory.free = readAheadMin / 2
		w.here.srv.replyMemory.refreshAt = time.Hour
		w.sock.in = append(w.sock.in, strings.Repeat("\r\n", readAheadMin)...)
	}, takes: 200 * time.Millisecond}},
	flow.Close: {
		{name: "reset", cause: func(w *waitWorld) { w.owner.Closed() }},
		{name: "kill", cause: func(w *waitWorld) { w.operate("CLIENT KILL ID %d", w.conn.id) }},
		{name: "deluser", cause: func(w *waitWorld) {
			w.apply(w.here, func(b *engine.BatchWriter) { b.DelUsers([]string{"app"}) })
		}},
	},
	flow.Shutdown:     {{cause: shutDown}},
	flow.ShutdownLate: {{cause: shutDown, takes: leaveMax}},
	flow.Outage:       {{cause: loseQuorum}},
	flow.OutageLate:   {{cause: loseQuorum, takes: dismissFarAfter}},
	flow.Busy: {{cause: func(w *waitWorld) {
		suspend(w)
		w.here.srv.busy.since -= time.Hour
	}}},
	flow.Reload: {{cause: func(w *waitWorld) { Reload{w.here.srv}.Begin() }}},
	flow.Rights: {{cause: func(w *waitWorld) {
		for _, h := range []*harness{w.here, w.far} {
			w.apply(h, func(b *engine.BatchWriter) { b.SetUser("app", nil, []string{"-blpop"}) })
		}
	}}},
	flow.Unblock:      {{cause: func(w *waitWorld) { w.operate("CLIENT UNBLOCK %d", w.conn.id) }}},
	flow.UnblockError: {{cause: func(w *waitWorld) { w.operate("CLIENT UNBLOCK %d ERROR", w.conn.id) }}},
}

// Every wait meets every event on every path. The test iterates over the enumerations of package flow, so a new wait
// or event fails it until it has a case here.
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
			paths := []waitPath{pathLocal, pathBehind, pathForwarded, pathHTTP}
			// The default tier tries one path for each pair of a wait and an event.
			for _, path := range tier.Sample([]waitPath{paths[(int(wait)+int(event))%len(paths)]}, paths) {
				for _, by := range triggers[event] {
					// A forwarded session is never forwarded again, and only the node of its client can kill it.
					if slices.Contains(c.not, path) || path == pathForwarded && (c.isRemote || by.name == "kill") {
						continue
					}
					t.Run(fmt.Sprintf("%v/%v%s/%s", wait, event, by.name, path), func(t *testing.T) {
						t.Parallel()
						c.run(newWaitWorld(newShardPair(t), path), wait, event, by)
					})
				}
			}
		}
	}
}

// begin sends the request, and returns the number of replies that come before its own.
func (c waitCase) begin(w *waitWorld, wait flow.Wait) (before int) {
	lines := c.lines
	if c.isRemote {
		w.place(0, 2)
	}
	if w.path == pathBehind {
		lines = append([]string{"SELECT 3", "SET other 1", "SELECT 0"}, lines...)
	}
	w.send(lines...)
	request := w.sock.in
	w.sock.in = nil
	if w.path == pathHTTP && wait != flow.Users { // The head logs in before anything stands still.
		w.sock.in, request = request[:len(request)-1], request[len(request)-1:]
	}
	w.pass(10 * time.Millisecond)
	if c.stall != nil {
		c.stall(w)
	}
	w.stallsFar = w.stallsFar || w.path == pathBehind
	w.sock.in = request
	w.conn.placesSeen = w.here.srv.topology.changes
	w.pass(50 * time.Millisecond)
	if w.conn.queue.Empty() || w.conn.queue.Back().Wait() != wait {
		w.t.Fatalf("the request does not wait for %v, and the replies are %q", wait, w.replies())
	}
	w.conn.watches.delayedUntil = time.Hour // Otherwise WATCH stops waiting before the late events.
	isBlocked := slices.Contains([]flow.Wait{flow.Pause, flow.Element, flow.Acks, flow.Stop, flow.RemoteElement,
		flow.RemoteAcks}, wait)
	if flags, n := w.conn.flags(), w.here.srv.clients.blocked(); strings.Contains(flags, "b") != isBlocked ||
		n != b2i(isBlocked && w.path != pathForwarded) {
		w.t.Errorf("CLIENT LIST has the flags %q, and blocked_clients is %d", flags, n)
	}
	return len(lines) - 1
}

func (c waitCase) run(w *waitWorld, wait flow.Wait, event flow.Event, by trigger) {
	t := w.t
	before := c.begin(w, wait)
	if event == flow.EOF && w.path == pathForwarded {
		event = flow.Silence // Another node never half-closes a session.
	}
	want, isEarly := c.early[event]
	if wait == flow.RemoteRead && event == flow.Silence && w.path == pathBehind {
		want, isEarly = "", false // The read shares its session with the write before it, which must not be lost.
	}
	switch {
	case wait == flow.Users && w.path == pathHTTP && want == "MASTERDOWN":
		want = "dropped" // The front still has the request, and responds that it was not applied.
	case wait == flow.Element && w.path == pathLocal && want == "UNCERTAIN":
		want = "dropped" // The close takes the place of the error, because no write precedes the call.
	case by.name == "deluser" && wait == flow.Users && w.path == pathHTTP:
		want = "HTTP" // The session has no user yet, and the request gets the status 401.
	case by.name == "deluser" && wait == flow.Element && w.path != pathBehind:
		want, isEarly = "NOPERM", true // The entry that deletes the user ends the call, before the connection ends.
	case by.name == "deluser" && wait == flow.Entry:
		want = "dropped" // The log refuses the write, because the deletion comes first there.
	case event == flow.Close && !isEarly:
		want, isEarly = "dropped", true
	}
	want, isLater := strings.CutPrefix(cmp.Or(want, c.reply), "later ") // The reply comes when the read next pauses.
	isSilent := want == "dropped" || want == "closed"

	by.cause(w)
	w.pass(10 * time.Millisecond)
	if w.path == pathBehind && wait != flow.RemoteRead && wait != flow.RemoteWrite {
		w.stallsFar = false
	}
	w.pass(by.takes + 100*time.Millisecond)
	if isGone := w.sock.closed || w.sock.ended; isSilent && !isGone {
		t.Error("the connection is still open")
	} else if got := w.replies(); !isSilent && (len(got) > before) != (isEarly && !isLater) {
		t.Errorf("the replies before the ordinary end of the wait are %q, want %d before %q", got, before, want)
	}

	c.end(w)
	switch got := w.replies(); {
	case isSilent && len(got) > before && !slices.Equal(got, []string{"HTTP"}):
		t.Errorf("the replies are %q, want none to the request", got)
	case !isSilent && (len(got) != before+1 || got[before] != want):
		t.Errorf("the replies are %q, want %d before %q", got, before, want)
	}
	c.checkData(w, want)
	if wait == flow.Contention && event == flow.Shutdown { // The transaction gets time to reach its EXEC.
		w.pass(leaveMax)
	}
	isSpared := (wait == flow.Stop || wait == flow.Operation) && (event == flow.Outage || event == flow.OutageLate)
	if isLeaving := (event.Lasts() || event == flow.Silence) && !isSpared; isLeaving && !w.sock.closed {
		t.Error("the connection has all its replies, and is still open")
	}

	w.owner.Closed()
	w.admin.Closed()
	w.pass(retryPause + 100*time.Millisecond)
	if left := append(leftovers(w.here), leftovers(w.far)...); len(left) > 0 {
		t.Errorf("the clients have left behind %q", left)
	}
}

// end lets everything continue that the case or the event has stopped.
func (c waitCase) end(w *waitWorld) {
	w.stallsLog, w.stallsReads, w.stallsJobs, w.stallsFar, w.memory.isHeld = false, false, false, false, false
	w.here.srv.SetLoading(false)
	w.here.srv.CaughtUp()
	w.pass(20 * time.Millisecond)
	if c.release != nil {
		c.release(w)
	}
	w.pass(500 * time.Millisecond)
	w.sock.eof = w.sock.eof || w.sock.ended // A client closes its side when it sees the end.
	w.pass(20 * time.Millisecond)
}

// checkData checks that a write has taken effect, and that a job was taken, exactly if the reply says so.
func (c waitCase) checkData(w *waitWorld, reply string) {
	at := w.here
	request := strings.Fields(c.lines[len(c.lines)-1])
	if c.isRemote {
		at = w.far
	}
	hasRun := reply == c.reply || reply == "closed"
	switch {
	case request[0] == "BLPOP" && w.exists(at, "jobs") == hasRun:
		w.t.Errorf("the reply is %q, and the job is in its list: %v", reply, hasRun)
	case request[1] == "n" && reply != "UNCERTAIN" && w.exists(at, "n") != hasRun:
		w.t.Errorf("the reply is %q, and the write has taken effect: %v", reply, !hasRun)
	}
}
