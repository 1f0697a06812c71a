package core

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/blocking"
)

// blockingNode is an engine with clients on several nodes. It stores the replies to blocked calls by call ID.
type blockingNode struct {
	t                testing.TB
	e                *Engine
	nowMs            int64
	term             uint64
	batch            BatchWriter
	reply            wireReply
	newlyBlocked     []uint64 // IDs of the calls that blocked in the last entry
	unblockedReplies map[uint64]*wireReply
}

func newBlockingNode(t testing.TB) *blockingNode {
	return &blockingNode{
		t: t, e: New(Options{HashSeed: [4]uint64{1, 2, 3, 4}}), nowMs: testStartMs, term: 1,
		reply: wireReply{proto: 2}, unblockedReplies: map[uint64]*wireReply{},
	}
}

func (c *blockingNode) Reply(int) Reply          { return &c.reply }
func (c *blockingNode) Done()                    {}
func (c *blockingNode) Blocked(_ int, id uint64) { c.newlyBlocked = append(c.newlyBlocked, id) }
func (c *blockingNode) Unblock(id uint64) Reply {
	if c.unblockedReplies[id] != nil {
		c.t.Errorf("call %d is answered twice", id)
	}
	c.unblockedReplies[id] = &wireReply{proto: 2}
	return c.unblockedReplies[id]
}

// apply applies the batch as an entry that the process origin proposed, and returns the immediate replies.
func (c *blockingNode) apply(origin uint64) string {
	c.t.Helper()
	c.reply.out, c.newlyBlocked = c.reply.out[:0], nil
	entry := Entry{
		Index: c.e.Applied() + 1, Term: c.term, UnixMs: c.nowMs, Seed: c.e.Applied() + 1, Origin: origin,
		Data: c.batch.Bytes(),
	}
	if err := c.e.Apply(entry, c); err != nil {
		c.t.Fatal(err)
	}
	c.batch.Reset()
	return string(c.reply.out)
}

func (c *blockingNode) do(origin uint64, line string) string {
	c.t.Helper()
	c.batch.Command(0, args(line))
	return c.apply(origin)
}

// block runs a command that must block, and returns the ID of the blocked call.
func (c *blockingNode) block(origin uint64, line string) uint64 {
	c.t.Helper()
	if got := c.do(origin, line); got != "" || len(c.newlyBlocked) != 1 {
		c.t.Fatalf("%s: answered %q, %d calls wait", line, got, len(c.newlyBlocked))
	}
	return c.newlyBlocked[0]
}

// wantReply checks the reply that a blocked call has received so far. An empty want means no reply.
func (c *blockingNode) wantReply(id uint64, want string) {
	c.t.Helper()
	got := ""
	if r := c.unblockedReplies[id]; r != nil {
		got = strings.ReplaceAll(string(r.out), "\r\n", " ")
	}
	if got != want {
		c.t.Errorf("call %d was answered %q, want %q", id, got, want)
	}
}

func popReply(key, val string) string {
	return fmt.Sprintf("*2 $%d %s $%d %s ", len(key), key, len(val), val)
}

func TestBlockedClientsOfAbsentNodeAreNotServed(t *testing.T) {
	c := newBlockingNode(t)
	dead, live := c.block(1, "BLPOP q 0"), c.block(2, "BLPOP q 0")
	c.batch.Absent(1)
	c.apply(3)
	if c.e.Present(1) || !c.e.Present(2) {
		t.Error("the wrong one is absent")
	}
	c.do(3, "RPUSH q a")
	c.wantReply(dead, "")
	c.wantReply(live, popReply("q", "a"))
	c.do(3, "RPUSH q b c")
	c.wantReply(dead, "")
	// Node 1 was only unreachable. Any entry that it proposes makes its blocked clients eligible again.
	c.apply(1)
	c.wantReply(dead, popReply("q", "b"))
	if got := c.do(3, "LPOP q"); got != "$1\r\nc\r\n" {
		t.Errorf("left in the list: %q", got)
	}
}

func TestReturningNodeCancelsBlockedCallsBeforeAnyIsServed(t *testing.T) {
	for level, replies := range map[int][2]string{6: {popReply("q", "a"), ""}, 7: {"*-1 ", popReply("q", "a")}} {
		c := newBlockingNode(t)
		apply := func(origin uint64) {
			c.batch.SetLevel(level)
			c.apply(origin)
		}
		c.batch.Command(0, args("BLPOP q 0"))
		c.batch.Command(0, args("BLPOP q 0"))
		apply(1)
		departed, waiting := c.newlyBlocked[0], c.newlyBlocked[1]
		c.batch.Absent(1)
		c.batch.Command(0, args("RPUSH q a"))
		apply(2)
		c.batch.Unblock(departed, UnblockTimeout)
		apply(1)
		c.wantReply(departed, replies[0])
		c.wantReply(waiting, replies[1])
	}
}

func TestBlockedXreadGetsDataFromTheEntryThatTimesItOut(t *testing.T) {
	const timedOut = "*-1 "
	const served = "*1 *2 $1 s *1 *2 $3 1-1 *2 $1 f $1 v "

	for level, read := range map[int]string{10: timedOut, 11: served} {
		c := newBlockingNode(t)
		apply := func(lines ...string) {
			for _, line := range lines {
				c.batch.Command(0, args(line))
			}
			c.batch.SetLevel(level)
			c.apply(1)
		}
		apply("XGROUP CREATE s g $ MKSTREAM", "LOCK l 100000")

		calls := []struct{ line, want string }{
			{"XREAD BLOCK 100 STREAMS s $", read},
			{"BLPOP q 0.1", timedOut},
			{"XREAD BLOCK 100 STREAMS quiet $", timedOut},
			{"XREADGROUP GROUP g c BLOCK 100 STREAMS s >", timedOut},
			{"LOCK l 1000 BLOCK 100", timedOut},
			{"XREAD BLOCK 105 STREAMS quiet s 0 0", read},
			{"XREAD BLOCK 106 STREAMS quiet $", ""},
		}
		var ids []uint64
		for _, call := range calls {
			apply(call.line)
			ids = append(ids, c.newlyBlocked[0])
		}

		c.nowMs += 105
		apply("RPUSH q a", "DEL l", "XADD s 1-1 f v")
		for i, call := range calls {
			c.wantReply(ids[i], call.want)
		}

		// A timeout must update lastExpiryOrTimeoutMs, because the leader uses that time to pace the entries that
		// trigger timeouts.
		c.nowMs++
		c.apply(1)
		c.wantReply(ids[len(ids)-1], timedOut)
		if c.e.expiry.lastExpiryOrTimeoutMs != c.nowMs {
			t.Errorf("level %d: the last timeout is recorded at %d, want %d",
				level, c.e.expiry.lastExpiryOrTimeoutMs, c.nowMs)
		}
	}
}

func TestPostponingTimeoutsOfBlockedReadsDoesNotAllocate(t *testing.T) {
	c := newBlockingNode(t)
	for range 100 {
		c.block(1, "XREAD BLOCK 1 STREAMS s $")
	}
	c.e.entry.clockMs++

	allocations := testing.AllocsPerRun(10, func() { c.e.blocked.timeOut(c) })
	if allocations != 0 || c.e.Blocked() != 100 {
		t.Errorf("%v allocations, and %d calls are left", allocations, c.e.Blocked())
	}
}

func TestNewTermKeepsBlockedCallsOfLiveNodes(t *testing.T) {
	c := newBlockingNode(t)
	c.batch.SetSettings(map[string]string{"pop-delivery": "at-most-once"}) // Receipts have deadlines of their own.
	c.apply(1)
	a, b, lost := c.block(1, "BLPOP q 0"), c.block(2, "BLPOP q 0"), c.block(3, "BLPOP q 0")
	c.term++
	c.do(2, "RPUSH q x y z")
	c.wantReply(a, "")
	c.wantReply(b, popReply("q", "x"))
	c.wantReply(lost, "")
	c.apply(1)
	c.wantReply(a, popReply("q", "y"))
	at, ok := c.e.Deadline()
	if want := c.nowMs + absenceTimeoutMs; !ok || at != want {
		t.Fatalf("the deadline is %d, %v, want %d", at, ok, want)
	}
	c.nowMs = at - 1
	c.apply(0)
	c.wantReply(lost, "")
	c.nowMs = at
	c.apply(0)
	c.wantReply(lost, "-"+string(errInstanceMoved)+" ")
	if _, ok := c.e.Deadline(); ok || c.e.Blocked() != 0 {
		t.Error("something still waits")
	}
	if got := c.do(1, "LLEN q"); got != ":1\r\n" {
		t.Errorf("LLEN q: %q", got)
	}
}

func TestUnblockEndsBlockedCalls(t *testing.T) {
	c := newBlockingNode(t)
	a, b := c.block(1, "BLMOVE q r LEFT LEFT 0"), c.block(1, "BLPOP q 0")
	for _, u := range []struct {
		id   uint64
		mode UnblockMode
		want string
	}{{a, UnblockTimeout, ":1\r\n"}, {b, UnblockError, ":1\r\n"}, {b, UnblockError, ":0\r\n"},
		{99, UnblockTimeout, ":0\r\n"}} {
		c.batch.Unblock(u.id, u.mode)
		if got := c.apply(2); got != u.want {
			t.Errorf("unblocking %d: %q, want %q", u.id, got, u.want)
		}
	}
	c.wantReply(a, "*-1 ")
	c.wantReply(b, "-UNBLOCKED client unblocked via CLIENT UNBLOCK ")
	c.do(1, "RPUSH q 1")
	if c.e.Blocked() != 0 || c.e.MemoryUsed() > 1000 {
		t.Errorf("%d calls wait, %d bytes used", c.e.Blocked(), c.e.MemoryUsed())
	}
}

// A blocked call times out only when a log entry reaches its deadline, and calls time out in the order of their
// deadlines.
func TestTimeoutIsExact(t *testing.T) {
	c := newBlockingNode(t)
	late, soon := c.block(1, "BLPOP q 0.1500001"), c.block(1, "BRPOPLPUSH q q .1")
	for _, want := range []int64{100, 151} {
		at, ok := c.e.Deadline()
		if !ok || at != testStartMs+want {
			t.Fatalf("the deadline is %d, %v, want %d", at-testStartMs, ok, want)
		}
		c.nowMs = at
		c.apply(0)
	}
	c.wantReply(soon, "*-1 ")
	c.wantReply(late, "*-1 ")
	// An element that is pushed in the entry that reaches the deadline comes too late.
	id := c.block(1, "BLPOP q 1")
	c.nowMs += 1000
	c.do(1, "RPUSH q x")
	c.wantReply(id, "*-1 ")
}

// Keys serve their blocked calls in the order in which the keys received data, even if a served call has emptied one of
// the keys in the meantime.
func TestBlockedCallsAreServedInKeyReadyOrder(t *testing.T) {
	c := newBlockingNode(t)
	fromB, fromD, last := c.block(1, "BRPOPLPUSH b d 0"), c.block(1, "BLMOVE d a LEFT RIGHT 0"),
		c.block(1, "BRPOP a b d 0")
	c.batch.Exec(0, nil, []Queued{{Args: args("RPUSH d 1")}, {Args: args("RPUSH b 2")}})
	c.apply(2)
	c.wantReply(fromD, "$1 1 ")
	c.wantReply(fromB, "$1 2 ")
	c.wantReply(last, popReply("a", "1"))
}

func TestPushCostIsIndependentOfBlockedCallCount(t *testing.T) {
	c := newBlockingNode(t)
	var ids []uint64
	for range 5000 {
		ids = append(ids, c.block(1, "BLPOP q 0"))
	}
	allocs := testing.AllocsPerRun(100, func() {
		c.do(2, "RPUSH q x")
	})
	if allocs > 60 {
		t.Errorf("%v allocations to serve one of many", allocs)
	}
	for i, id := range ids[:102] {
		if i < 101 {
			c.wantReply(id, popReply("q", "x"))
		} else {
			c.wantReply(id, "")
		}
	}
}

// blockingModel is a simple reference model of lists and blocked calls, built on slices.
type blockingModel struct {
	lists   map[string][]string
	calls   []*modelCall
	absent  map[uint64]bool
	answers map[uint64]string
}

type modelCall struct {
	id, origin  uint64
	keys        []string
	front       bool
	destination string // destination of BLMOVE, which pushes to its tail
	deadlineMs  int64
}

func (m *blockingModel) popElement(key string, front bool) string {
	l := m.lists[key]
	var v string
	if front {
		v, l = l[0], l[1:]
	} else {
		v, l = l[len(l)-1], l[:len(l)-1]
	}
	m.lists[key] = l
	if len(l) == 0 {
		delete(m.lists, key)
	}
	return v
}

// serveFromKey serves the call k from one key, and returns the reply and the keys that have received an element.
func (m *blockingModel) serveFromKey(k *modelCall, key string) (answer string, ready []string) {
	v := m.popElement(key, k.front)
	if k.destination == "" {
		return popReply(key, v), nil
	}
	m.lists[k.destination] = append(slices.Clone(m.lists[k.destination]), v)
	return fmt.Sprintf("$%d %s ", len(v), v), []string{k.destination}
}

func (m *blockingModel) serve(ready []string) {
	for ; len(ready) > 0; ready = ready[1:] {
		key := ready[0]
		for i := 0; i < len(m.calls); i++ {
			k := m.calls[i]
			if m.lists[key] == nil || m.absent[k.origin] || !slices.Contains(k.keys, key) {
				continue
			}
			m.calls = slices.Delete(m.calls, i, i+1)
			i--
			answer, more := m.serveFromKey(k, key)
			m.answers[k.id] = answer
			for _, key := range more {
				// A move within the key that is being served does not make that key ready again.
				if !slices.Contains(ready, key) {
					ready = append(ready, key)
				}
			}
		}
	}
}

func (m *blockingModel) endCalls(which func(k *modelCall) bool, answer string) {
	m.calls = slices.DeleteFunc(m.calls, func(k *modelCall) bool {
		if which(k) {
			m.answers[k.id] = answer
			return true
		}
		return false
	})
}

// markPresent records that an absent origin has proposed an entry, so that its blocked calls can be served again.
func (m *blockingModel) markPresent(origin uint64) {
	if !m.absent[origin] {
		return
	}
	delete(m.absent, origin)
	var ready []string
	for _, k := range m.calls {
		if k.origin != origin {
			continue
		}
		for _, key := range k.keys {
			if !slices.Contains(ready, key) {
				ready = append(ready, key)
			}
		}
	}
	m.serve(ready)
}

func TestBlockedCallsMatchAModel(t *testing.T) {
	for _, delivery := range []string{"at-least-once", "at-most-once"} {
		t.Run(delivery, func(t *testing.T) { compareBlockedCallsWithModel(t, delivery) })
	}
}

func compareBlockedCallsWithModel(t *testing.T, delivery string) {
	r := testRand(t)
	rounds := tier.Size(10_000, 100_000, 1_000_000)
	c := newBlockingNode(t)
	c.batch.SetSettings(map[string]string{"pop-delivery": delivery})
	c.apply(0)
	m := &blockingModel{lists: map[string][]string{}, absent: map[uint64]bool{}, answers: map[uint64]string{}}
	key := func() string { return string(rune('a' + r.IntN(4))) }
	for i := range rounds {
		origin := uint64(1 + r.IntN(3))
		c.nowMs += int64(r.IntN(30))
		if r.IntN(200) == 0 {
			c.term++
			for _, k := range m.calls {
				m.absent[k.origin] = true
			}
		}
		m.endCalls(func(k *modelCall) bool { return k.deadlineMs != 0 && k.deadlineMs <= c.nowMs }, "*-1 ")
		m.markPresent(origin)
		for o := range m.absent {
			if !slices.ContainsFunc(m.calls, func(k *modelCall) bool { return k.origin == o }) {
				delete(m.absent, o)
			}
		}
		var pops []uint64
		c.e.OnPop(func(p Pop) { pops = append(pops, p.ID) })
		stepBlockingModel(c, m, r, i, origin, key)
		if len(pops) > 0 {
			c.batch.Receipts(pops, nil)
			c.apply(0)
		}
		for id, want := range m.answers {
			c.wantReply(id, want)
			delete(c.unblockedReplies, id)
		}
		clear(m.answers)
		for id, reply := range c.unblockedReplies {
			t.Errorf("call %d was answered %q", id, reply.out)
		}
		if c.e.Blocked() != len(m.calls) {
			t.Errorf("%d calls wait, want %d", c.e.Blocked(), len(m.calls))
		}
		if t.Failed() {
			t.Fatalf("in round %d", i)
		}
		if r.IntN(50) == 0 {
			c.e = restoredEngine(t, c.e)
		}
	}
}

// stepBlockingModel applies one random operation to both the engine and the model. The model ignores absenceTimeoutMs,
// because an absent origin always returns within a few entries.
func stepBlockingModel(c *blockingNode, m *blockingModel, r *rand.Rand, i int, origin uint64, key func() string) {
	switch r.IntN(10) {
	case 0, 1, 2, 3: // Send a blocking command.
		k := &modelCall{origin: origin, front: r.IntN(2) == 0, keys: []string{key()}}
		timeout := 0
		if r.IntN(2) == 0 {
			timeout = 1 + r.IntN(300)
			k.deadlineMs = c.nowMs + int64(timeout)
			// Send half a millisecond less, which the engine rounds up to the intended timeout. An exact number of
			// milliseconds could be rounded up one too far, because it is inexact in binary.
			timeout = 10*timeout - 5
		}
		line := map[bool]string{true: "BLPOP", false: "BRPOP"}[k.front]
		if r.IntN(3) == 0 {
			k.destination = key()
			line = fmt.Sprintf("BLMOVE %s %s %s RIGHT %de-4", k.keys[0], k.destination,
				map[bool]string{true: "LEFT", false: "RIGHT"}[k.front], timeout)
		} else {
			k.keys = append(k.keys, key(), key())
			line = fmt.Sprintf("%s %s %de-4", line, strings.Join(k.keys, " "), timeout)
		}
		got := strings.ReplaceAll(c.do(origin, line), "\r\n", " ")
		at := slices.IndexFunc(k.keys, func(key string) bool { return m.lists[key] != nil })
		if at < 0 {
			if got != "" || len(c.newlyBlocked) != 1 {
				c.t.Fatalf("%s: answered %q, %d calls wait", line, got, len(c.newlyBlocked))
			}
			k.id = c.newlyBlocked[0]
			m.calls = append(m.calls, k)
			return
		}
		want, ready := m.serveFromKey(k, k.keys[at])
		if got != want {
			c.t.Errorf("%s: got %q, want %q", line, got, want)
		}
		m.serve(ready)
	case 4, 5, 6: // Push one or more elements.
		var queued []Queued
		var ready []string
		for range 1 + r.IntN(3) {
			to, v := key(), fmt.Sprint(i)
			queued = append(queued, Queued{Args: args("RPUSH " + to + " " + v)})
			m.lists[to] = append(slices.Clone(m.lists[to]), v)
			if !slices.Contains(ready, to) {
				ready = append(ready, to)
			}
		}
		c.batch.Exec(0, nil, queued)
		c.apply(origin)
		m.serve(ready)
	case 7:
		k := key()
		c.do(origin, "DEL "+k)
		delete(m.lists, k)
	case 8:
		if len(m.calls) > 0 {
			id := m.calls[r.IntN(len(m.calls))].id
			c.apply(origin) // The model has already served the calls of a returning origin.
			c.batch.Unblock(id, UnblockError)
			c.apply(origin)
			m.endCalls(func(k *modelCall) bool { return k.id == id }, "-"+string(errUnblocked)+" ")
		} else {
			c.apply(origin)
		}
	case 9:
		gone := uint64(1 + r.IntN(3))
		c.batch.Absent(gone)
		c.apply(origin)
		if gone != origin && slices.ContainsFunc(m.calls, func(k *modelCall) bool { return k.origin == gone }) {
			m.absent[gone] = true
		}
	}
}

// restoredEngine returns an engine restored from a snapshot of e, and checks that both engines write identical
// snapshots.
func restoredEngine(t testing.TB, e *Engine) *Engine {
	t.Helper()
	before := snapshotBytes(t, e)
	fresh, err := Restore(Options{}, bytes.NewReader(before))
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(before, snapshotBytes(t, fresh)) {
		t.Fatal("the snapshot of a restored engine is another one")
	}
	return fresh
}

// The blocked calls fill more than one block of the snapshot. Serving them afterwards must not change the open
// snapshot.
func TestBlockedCallSnapshotIsIsolatedFromLaterWrites(t *testing.T) {
	c := newBlockingNode(t)
	long := strings.Repeat("k", 300)
	for i := range 1000 {
		c.block(uint64(i%3), fmt.Sprintf("BLPOP %s%d q %d", long, i, i))
	}
	c.batch.Absent(2)
	c.apply(1)
	before := snapshotBytes(t, c.e)
	s := c.e.Snapshot()
	c.do(0, "RPUSH q 1 2 3 4 5 6 7 8 9")
	c.nowMs += 100_000
	c.apply(0)
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	s.Release()
	if !bytes.Equal(b.Bytes(), before) {
		t.Error("the snapshot has changed")
	}
	fresh, err := Restore(Options{}, bytes.NewReader(before))
	if err != nil {
		t.Fatal(err)
	}
	if fresh.Blocked() != 1000 || fresh.Present(2) || !fresh.Present(1) {
		t.Errorf("%d calls wait, present: %v, %v", fresh.Blocked(), fresh.Present(1), fresh.Present(2))
	}
}

// FuzzRestoreBlocked restores snapshots whose section of blocked calls has arbitrary bytes with valid checksums.
func FuzzRestoreBlocked(f *testing.F) {
	c := newBlockingNode(f)
	c.block(1, "BLPOP a b 0")
	c.block(2, "BZPOPMIN a 5")
	s := c.e.Snapshot()
	var waits, waiters []byte
	waits = append(waits, blockedVersion, 2, 2, 1, 0, 2, 0)
	s.blocked.calls.Scan(func(w *blocking.Call) bool {
		waiters = appendBlockedCall(waiters, w, blockedVersion)
		return true
	})
	f.Add(waits, waiters)
	var again []byte
	s.blocked.calls.Scan(func(w *blocking.Call) bool {
		again = appendBlockedCall(again, w,
			blockedVersionRetry)
		return true
	})
	f.Add(append([]byte{blockedVersionRetry}, waits[1:]...), again)
	f.Add([]byte{blockedVersion, 1, 0}, []byte{})
	f.Fuzz(func(t *testing.T, waits, waiters []byte) {
		var b bytes.Buffer
		w := newBlockWriter(&b)
		w.writeBlock(blockHeader, s.appendHeader(nil), nil)
		w.writeBlock(blockBlockedHeader, waits, nil)
		w.writeBlock(blockBlockedCalls, waiters, nil)
		w.writeBlock(blockEnd, binary.AppendUvarint(binary.AppendUvarint(nil, w.blocks), 0), nil)
		e, err := Restore(Options{}, &b)
		if err != nil {
			if !errors.Is(err, ErrSnapshot) {
				t.Fatal(err)
			}
			return
		}
		// If Restore accepts the data, the engine must be able to serve the calls and to write a snapshot.
		for i, line := range []string{"RPUSH a 1 2 3", "ZADD b 1 m", "RPUSH b 1"} {
			var batch BatchWriter
			batch.Command(0, args(line))
			if err := e.Apply(Entry{Index: e.Applied() + 1, UnixMs: testStartMs + int64(i), Origin: 1,
				Data: batch.Bytes()}, oneReply{Discard}); err != nil {
				t.Fatal(err)
			}
		}
		restoredEngine(t, e)
	})
}

func TestBlockedCallWithManyKeysIsAddedAndRemovedInSteps(t *testing.T) {
	const keys = 5000
	n := newNode(t)
	last, longest := 0, 0
	observe := func(bool) {
		now, _ := n.e.BlockedKeys()
		last, longest = now, max(longest, now-last, last-now)
	}
	n.e.OnPause(1<<20, observe)
	for _, step := range []struct {
		line string
		want int
	}{{"BLPOP other 0", 1}, {"BLPOP list" + manyKeys(keys, "") + " 0", keys + 2}, {"RPUSH list x", 1}} {
		n.batch.Command(0, args(step.line))
		n.apply()
		observe(true)
		if last != step.want || longest > keys/4 {
			t.Errorf("%.12s: %d keys, want %d; %d keys changed without a pause", step.line, last, step.want, longest)
		}
	}
}

// servedSink receives the reply to a blocked call, and records whether the entry was suspended after that reply had
// begun.
type servedSink struct {
	oneReply
	served *wireReply
	buffer *wireReply
	began  bool
}

func (s *servedSink) Unblock(uint64) Reply {
	s.began = true
	return s.served
}

func (s *servedSink) BufferReply(uint64) (Reply, func(Reply)) {
	s.buffer = &wireReply{proto: s.served.proto}
	return s.buffer, func(client Reply) { client.(*wireReply).out = s.buffer.out }
}

// Serving a blocked call with many elements must let the entry yield. The reply must equal that of the same command
// when it does not block.
func TestServingLargeBlockedCallYields(t *testing.T) {
	const elements = 2 * ShortRead
	for call, add := range map[string]string{
		"BLMPOP 0 1 k LEFT COUNT 100000": "RPUSH from %d", "BZMPOP 0 1 k MIN COUNT 100000": "ZADD from 1 %d",
		"XREAD BLOCK 0 STREAMS k 0": "XADD from 1-%d f v",
	} {
		for proto := 2; proto <= 3; proto++ {
			n := newNode(t)
			for i := 1; i <= elements; i++ {
				n.batch.Command(0, args(fmt.Sprintf(add, i)))
			}
			n.batch.Command(0, args("COPY from k"))
			n.apply()
			n.reply = wireReply{proto: proto}
			n.batch.Command(0, args(call))
			n.apply()

			sink, pauses := &servedSink{oneReply: oneReply{Discard}, served: &wireReply{proto: proto}}, 0
			n.e.OnPause(64, func(between bool) {
				if !between && !sink.began {
					pauses++
				}
			})
			for _, line := range []string{"DEL k", call, "RENAME from k"} {
				n.batch.Command(0, args(line))
			}
			entry := Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Origin: 1, Data: n.batch.Bytes()}
			if err := n.e.Apply(entry, sink); err != nil {
				t.Fatal(err)
			}
			got, want := string(sink.served.out), string(n.reply.out)
			if got != want || strings.Count(got, "\n") < elements || pauses < elements/ChangeMax {
				t.Errorf("%s in RESP%d: %.60q after %d pauses, want %.60q", call, proto, got, pauses, want)
			}
		}
	}
}

// XREAD with MAXCOUNT makes an extra pass over the stream entries before it writes the reply, and that pass must yield
// too.
func TestServedCallYieldsBeforeItsReplyBegins(t *testing.T) {
	const elements, stepsPerPause = 2 * ShortRead, 64
	n := newNode(t)
	for i := 1; i <= elements; i++ {
		n.batch.Command(0, args(fmt.Sprintf("XADD from 1-%d f v", i)))
	}
	n.apply()

	sink, pauses := &servedSink{oneReply: oneReply{Discard}, served: &wireReply{proto: 2}}, 0
	n.e.OnPause(stepsPerPause, func(bool) {
		if sink.buffer != nil && len(sink.buffer.out) == 0 {
			pauses++
		}
	})
	n.batch.Command(0, args("XREAD MAXCOUNT 100000 BLOCK 0 STREAMS k 0"))
	n.batch.Command(0, args("RENAME from k"))
	entry := Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Origin: 1, Data: n.batch.Bytes()}
	if err := n.e.Apply(entry, sink); err != nil {
		t.Fatal(err)
	}

	if want := elements / stepsPerPause; pauses < want {
		t.Errorf("%d pauses, want at least %d", pauses, want)
	}
}

// Only the client's own node buffers the reply to a blocked call and encodes it in the client's protocol. Other nodes,
// and a replay of the log, must still reach the same state.
func TestStateAfterServingIsIndependentOfTheSink(t *testing.T) {
	for call, add := range map[string]string{
		"BLMPOP 0 1 k LEFT COUNT 5000":                            "RPUSH from %d",
		"BZMPOP 0 1 k MIN COUNT 5000":                             "ZADD from 1 %d",
		"XREADGROUP GROUP g c MAXSIZE 100000 BLOCK 0 STREAMS k >": "XADD from 1-%d f v",
	} {
		stateWith := func(sink Sink) string {
			n := newNode(t)
			if strings.HasPrefix(call, "XREADGROUP") {
				n.batch.Command(0, args("XGROUP CREATE from g 0 MKSTREAM"))
				n.batch.Command(0, args("COPY from k"))
			}
			for i := 1; i <= 2*ShortRead; i++ {
				n.batch.Command(0, args(fmt.Sprintf(add, i)))
			}
			n.batch.Command(0, args(call))
			n.batch.Command(0, args("RENAME from k"))

			n.e.OnPause(64, func(bool) {})
			entry := Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Origin: 1, Data: n.batch.Bytes()}
			if err := n.e.Apply(entry, sink); err != nil {
				t.Fatal(err)
			}
			return string(snapshotBytes(t, n.e))
		}

		client := &servedSink{oneReply: oneReply{Discard}, served: &wireReply{proto: 3}}
		if stateWith(client) != stateWith(NoClients) {
			t.Errorf("%s: the state at the client's node differs from the state of a replay", call)
		}
		if client.buffer == nil || len(client.buffer.out) < ShortRead {
			t.Errorf("%s has not buffered a large reply", call)
		}
	}
}
