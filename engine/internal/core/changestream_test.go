package core

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine/internal/feature"
	"github.com/laurocaetano/foxtail/engine/value"
)

// consumer imitates an application that reads a change stream to mirror the keys of database 0 that begin with "k".
type consumer struct {
	n        *node
	position value.StreamID
	keys     map[string]string // values of short strings; for other keys, only their existence
}

func (n *node) newConsumer(t *testing.T) *consumer {
	t.Helper()
	n.doInDB(0, "DEL none") // The first batch raises the feature level.
	if got := n.doInDB(0, "FOXTAIL CHANGES changes MATCH k* MAXLEN 200"); !strings.HasPrefix(got, "$") {
		t.Fatal(got)
	}
	f := &consumer{n: n, position: n.changeStream().Last}
	f.copyAll()
	return f
}

func (n *node) changeStream() *value.Stream {
	rec, found := n.e.data.dbs[0].space.Get([]byte("changes"))
	if !found {
		n.t.Fatal("the stream is gone")
	}
	return rec.Object().(*value.Stream)
}

const unknownValue = "a value that is in no entry"

func (f *consumer) copyAll() {
	f.keys = map[string]string{}
	f.n.e.data.dbs[0].space.Prefix([]byte("k"), func(rec Record) bool {
		f.keys[string(rec.Key())] = unknownValue
		if value.TypeOf(rec) == value.TypeString && len(rec.Value()) <= changeValueMax {
			f.keys[string(rec.Key())] = string(rec.Value())
		}
		return true
	})
}

// readNewEntries reads the new entries of the change stream, applies them to the consumer's keys, and returns them.
func (f *consumer) readNewEntries() (entries []string) {
	from, _ := f.position.Next()
	f.n.changeStream().Ascend(from, value.StreamIDMax, func(e value.StreamEntry) bool {
		fields := map[string]string{}
		e.Each(func(field, val value.Element) { fields[string(field.Append(nil))] = string(val.Append(nil)) })
		key, event := fields["key"], fields["event"]
		val, has := fields["value"]
		switch {
		case event == "flush":
			clear(f.keys)
		case event == "swapdb":
			f.copyAll()
		case has:
			f.keys[key] = val
		case slices.Contains([]string{"del", "expired", "evicted", "rename_from", "move_from"}, event):
			delete(f.keys, key)
		default:
			f.keys[key] = unknownValue
		}
		entries = append(entries, event+" "+key)
		f.position = e.ID
		return true
	})
	return entries
}

func (f *consumer) check(t *testing.T, after string) (entries []string) {
	t.Helper()
	entries = f.readNewEntries()
	got := f.keys
	f.copyAll()
	if fmt.Sprint(got) != fmt.Sprint(f.keys) {
		t.Fatalf("after %s, with the entries %q\n the copy has %.2000q\nthe database has %.2000q", after, entries, got,
			f.keys)
	}
	return entries
}

// After every random write command, the consumer's copy must equal the database, even if the engine is restored from a
// snapshot in between.
func TestChangeStreamConsumerMirrorsDatabase(t *testing.T) {
	rnd := testRand(t)
	var writes []*Command
	for _, c := range Commands() {
		// Bitmap commands and SETRANGE are left out, because they can create values of hundreds of megabytes.
		if c.Flags&Write != 0 && c.Do != nil && c.Flags&CatBitmap == 0 && c.Name != "setrange" {
			writes = append(writes, c)
		}
	}
	for range 20 {
		n := newNode(t)
		n.doInDB(0, "SET k1 before")
		f := n.newConsumer(t)
		for i := range 500 {
			c := writes[rnd.IntN(len(writes))]
			a := randomArgs(rnd, c)
			if _, fault := n.e.Resolve(a); fault != "" || c.Name == "swapdb" && rnd.IntN(4) > 0 ||
				c.Name == "flushall" && rnd.IntN(4) > 0 {
				continue
			}
			n.nowMs += int64(rnd.IntN(3)) * 400
			n.reply.out = n.reply.out[:0]
			n.batch.Command(rnd.IntN(8)/7, a)
			n.apply()
			f.check(t, fmt.Sprintf("%.300q", a))
			if i%100 == 99 {
				n.restore()
			}
		}
	}
}

// After any command, each active change stream's key must still hold a stream. A command that removes or replaces the
// key must end the recording (invariant C4).
func TestRecordingEndsUnlessKeyHoldsChangeStream(t *testing.T) {
	rnd := testRand(t)
	var writes []*Command
	for _, c := range Commands() {
		if c.Flags&Write != 0 && c.Do != nil && c.Flags&CatBitmap == 0 && c.Name != "setrange" {
			writes = append(writes, c)
		}
	}
	ended := 0
	for range 20 {
		n := newNode(t)
		n.batch.Feed(FeedOn)
		n.apply()
		recording := 0
		for i := range 600 {
			c := writes[rnd.IntN(len(writes))]
			if rnd.IntN(3) == 0 || strings.HasPrefix(c.Name, "flush") && rnd.IntN(4) > 0 {
				c = Lookup([]byte([]string{"xadd", "xtrim", "xsetid", "swapdb"}[rnd.IntN(4)]))
			}
			a := randomArgs(rnd, c)
			if rnd.IntN(10) == 0 {
				a = args(fmt.Sprintf("FOXTAIL CHANGES k%d MATCH %s MAXLEN %d", rnd.IntN(5),
					[]string{"*", "k1"}[rnd.IntN(2)], 1+rnd.IntN(200)))
			}
			n.nowMs += int64(rnd.IntN(3)) * 400
			n.reply.out = n.reply.out[:0]
			n.batch.Command(rnd.IntN(2), a)
			n.apply()
			now := 0
			for db := range n.e.data.dbs {
				for _, s := range n.e.data.dbs[db].changeStreams {
					now++
					rec, found := n.e.data.dbs[db].space.Get(s.key)
					if !found || value.TypeOf(rec) != value.TypeStream {
						t.Fatalf("after %.300q, the key %q of a change stream has none: %v", a, s.key, found)
					}
				}
			}
			if now < recording {
				ended++
			}
			recording = now
			if i%100 == 99 {
				n.restore()
			}
		}
	}
	if ended < 20 {
		t.Errorf("only %d recordings have ended", ended)
	}
}

// restore replaces the node's engine with one that is restored from its snapshot.
func (n *node) restore() {
	n.t.Helper()
	var err error
	if n.e, err = Restore(n.e.opt, bytes.NewReader(n.snapshotBytes())); err != nil {
		n.t.Fatal(err)
	}
}

func (n *node) snapshotBytes() []byte {
	n.t.Helper()
	var b bytes.Buffer
	s := n.e.Snapshot()
	defer s.Release()
	if _, err := s.WriteTo(&b); err != nil {
		n.t.Fatal(err)
	}
	return b.Bytes()
}

// A killed script is rolled back, so it leaves no entries in the change stream, and its DEL of the stream does not end
// the recording.
func TestKilledScriptIsNotRecorded(t *testing.T) {
	n := newNode(t)
	n.e.OnLong(0, func(LongScript, bool) Verdict { return Kill })
	n.doInDB(0, "SET k1 before")
	f := n.newConsumer(t)
	n.doInDB(0, "SET k1 a")
	want := n.doInDB(0, "FOXTAIL CHANGES") + n.doInDB(0, "XRANGE changes - +")
	const endless = `for i = 1, 300 do redis.call("SET", "k1", i) end redis.call("DEL", "changes") while true do end`
	n.do([][]byte{[]byte("EVAL"), []byte(endless), []byte("0")})
	if got := n.doInDB(0, "FOXTAIL CHANGES") + n.doInDB(0, "XRANGE changes - +"); got != want {
		t.Errorf("after the script\n got %s\nwant %s", got, want)
	}
	n.doInDB(0, "SET k1 b")
	f.check(t, "SET")
	if f.keys["k1"] != "b" {
		t.Errorf("the copy has %q", f.keys)
	}
}

// Eviction never removes a change stream, and the stream records the evicted keys. When only the stream is left,
// CanEvict must return false.
func TestEvictionSparesChangeStreams(t *testing.T) {
	n := newCache(t)
	for i := range 100 {
		n.doInDB(0, fmt.Sprintf("SET k%d x", i))
	}
	f := n.newConsumer(t)
	for rounds := 0; n.e.CanEvict(Eviction{By: EvictRandom}); rounds++ {
		if rounds == 100 {
			t.Fatalf("%d keys are left", n.e.data.dbs[0].len())
		}
		n.e.Evict(&n.batch, Eviction{By: EvictRandom}, 1<<20, 1, n.nowMs)
		n.apply()
	}
	f.check(t, "eviction")
	if len(f.keys) != 0 || n.changeStream().Length != 100 {
		t.Errorf("the copy has %d keys, the stream %d entries", len(f.keys), n.changeStream().Length)
	}
}

// A change stream keeps at least MAXLEN entries and not many more. Its size in bytes stays bounded even for very long
// keys.
func TestChangeStreamIsBounded(t *testing.T) {
	tier.Slow(t)
	n := newNode(t)
	f := n.newConsumer(t)
	for i := range 1000 {
		n.doInDB(0, fmt.Sprintf("SET k %d", i))
		if s := n.changeStream(); s.Length < min(i+1, 200) || s.Length > 300 {
			t.Fatalf("%d entries after %d changes", s.Length, i+1)
		}
	}
	got := n.doInDB(0, "XREAD STREAMS changes "+string(f.position.Append(nil)))
	if !strings.HasPrefix(got, "-TRIMMED ") {
		t.Errorf("reading what was trimmed away: %.100s", got)
	}
	since := n.e.data.dbs[0].changeStreams[0].completeAfter
	readOne := "XREAD COUNT 1 STREAMS changes " + string(since.Append(nil))
	if got := n.doInDB(0, readOne); !strings.HasPrefix(got, "*1 *2 ") {
		t.Errorf("reading all that is left: %.100s", got)
	}
	long := "k" + strings.Repeat("x", 1<<20)
	n.doInDB(0, "SET "+long+" 1")
	for range 100 {
		n.doInDB(0, "PERSIST "+long)
		n.doInDB(0, "PEXPIRE "+long+" 100000")
	}
	if got := n.changeStream().Bytes(); got > 200*changeEntryBytes+2<<20 {
		t.Errorf("the stream has %d bytes", got)
	}
}

// A user may create a change stream only for a pattern whose keys the user is allowed to read.
func TestChangeStreamRequiresReadPermission(t *testing.T) {
	for _, c := range []struct {
		rules, pattern string
		want           Denial
	}{
		{"~*", "*", Allowed}, {"~s %R~*", "k:*", Allowed}, {"~s %R~k:*", "k:*", Allowed},
		{"~s %R~k:*", "k:1*", Allowed}, {"~s %R~k:[ab]", "k:[ab]", Allowed},
		{"~s %W~*", "*", DeniedKey}, {"~s %R~k:*", "*", DeniedKey}, {"~s %R~k:?", "k:*", DeniedKey},
		{"~s %R~k:1*", "k:*", DeniedKey}, {"~s %R~k:[ab]*", "k:[ab]c", DeniedKey},
		{"%R~s %R~k:*", "k:*", DeniedKey}, {"~k:*", "k:*", DeniedKey}, {"~s %R~k\\:*", "k*", DeniedKey},
	} {
		n := newNode(t)
		n.batch.SetUser("u", nil, append([]string{"on", "+@all"}, strings.Fields(c.rules)...))
		n.apply()
		a := args("FOXTAIL CHANGES s MATCH " + c.pattern)
		cmd, _ := n.e.Resolve(a)
		if got, object := n.e.User("u").Check(0, cmd, a); got != c.want {
			t.Errorf("%s, MATCH %s: denied %q %q", c.rules, c.pattern, got, object)
		}
	}
}

// Database 0 cannot be partitioned while it has a change stream, and cannot get a change stream once it is partitioned.
func TestChangeStreamAndPartitioningAreMutuallyExclusive(t *testing.T) {
	n := newNode(t)
	n.newConsumer(t)
	n.batch.Cut()
	n.apply()
	if n.e.IsCut() {
		t.Fatal("it was cut while changes are recorded")
	}
	n.doInDB(0, "DEL changes")
	n.partition()
	n.wantInDB(0, "FOXTAIL CHANGES changes MATCH *", "-"+string(errChangesPartitioned))
	if got := n.doInDB(1, "FOXTAIL CHANGES changes MATCH *"); !strings.HasPrefix(got, "$") {
		t.Error(got)
	}
}

// While the engine replicates a Redis primary, change streams record the primary's writes, and new ones can be created.
func TestChangeStreamRecordsReplicatedWrites(t *testing.T) {
	n := newNode(t)
	n.doInDB(0, "SET k1 mine")
	f := n.newConsumer(t)
	n.becomeReplica("SET k2 1", "RPUSH k3 x", "SET k4 1 PX 100")
	if entries := f.check(t, "the copy"); entries[0] != "flush " || len(entries) < 4 {
		t.Errorf("the copy has made the entries %q", entries)
	}
	n.nowMs += 1000
	n.applyFromPrimary(1000, 1100, "INCR k2", "DEL k3")
	f.check(t, "commands of the source")
	if got := n.doInDB(0, "FOXTAIL CHANGES second MATCH *"); !strings.HasPrefix(got, "$") {
		t.Error(got)
	}
	n.applyFromPrimary(1100, 1200, "DEL k4", "SET k5 1", "FLUSHALL", "SET k6 1", "SWAPDB 0 1", "SWAPDB 0 1")
	f.check(t, "more of them")
	if n.e.Following().Fault != "" || len(f.keys) != 1 {
		t.Errorf("%+v, and the copy has %q", n.e.Following(), f.keys)
	}
	n.stopReplicating()
	n.doInDB(0, "SET k7 1")
	f.check(t, "REPLICAOF NO ONE")
	if got := n.doInDB(0, "XLEN second"); got != ":7" {
		t.Errorf("the stream that began later has %s entries", got)
	}
}

// A key that is written with an expiry time in the past expires when a blocked call examines it. The same operation
// must append the expiry to the change stream, because a snapshot does not contain pending changes.
func TestExpiryFoundByBlockedCallIsRecorded(t *testing.T) {
	n := newNode(t)
	f := n.newConsumer(t)
	n.doInDB(0, "BLPOP k 0")
	n.doInDB(0, "MSETEX 1 k 1 PXAT 10") // SET would not store an expired key at all.
	if got := f.check(t, "MSETEX"); !slices.Contains(got, "expired k") {
		t.Errorf("the stream has %q, want the expiry, too", got)
	}
}

// withTruncatedLog returns a node that has applied only the first entries of n's log, as after a restore from a backup.
// Its clock is set to clockMs. If marked is set, the node also applies the entry that records the data loss.
func (n *node) withTruncatedLog(entries int, clockMs int64, marked bool) *node {
	n.t.Helper()
	m := newNode(n.t)
	for _, entry := range n.log[:entries] {
		if err := m.e.Apply(entry, oneReply{Discard}); err != nil {
			n.t.Fatal(err)
		}
	}
	m.nowMs = clockMs
	if marked {
		m.applyGapEntry()
	}
	return m
}

func (n *node) applyGapEntry() {
	n.t.Helper()
	entry := Entry{Index: n.e.Applied() + 1, Term: 2, UnixMs: n.nowMs, Seed: 1 << 40, Data: GapBatch()}
	if err := n.e.Apply(entry, oneReply{Discard}); err != nil {
		n.t.Fatal(err)
	}
}

// The leader writes a gap entry, which records a data loss, as soon as all nodes support level 3. So GapBatch must not
// require the newer level of the leader's own version.
func TestGapIsRecordedOnceAllNodesSupportGaps(t *testing.T) {
	e := New(Options{Level: 3})
	if err := e.Apply(Entry{Index: 1, Term: 1, Data: GapBatch()}, oneReply{Discard}); err != nil {
		t.Error(err)
	}
}

// doInNewTerm runs a command like node.doInDB, but with a different term and seed than the entry that was lost at the
// same index.
func (n *node) doInNewTerm(line string) string {
	n.t.Helper()
	n.reply.out = n.reply.out[:0]
	n.batch.Command(0, args(line))
	entry := Entry{Index: n.e.Applied() + 1, Term: 2, UnixMs: n.nowMs, Seed: (n.e.Applied() + 77) * 15485863,
		Data: n.batch.Bytes()}
	if err := n.e.Apply(entry, oneReply{&n.reply}); err != nil {
		n.t.Fatal(err)
	}
	n.batch.Reset()
	return strings.ReplaceAll(string(n.reply.out), "\r\n", " ")
}

// A reader whose position lies in lost history gets -TRIMMED, whatever the clock shows after the loss. This holds even
// if new changes get the same timestamps as the lost ones, and even if no entry records the loss. If an entry records
// the loss, readers at earlier positions get -TRIMMED too, because they may have read keys that have been rolled back.
func TestChangeStreamPositionsInLostHistoryReportLoss(t *testing.T) {
	for _, clock := range []int64{0, 3, 1000, 1_000_000} {
		for _, known := range []bool{false, true} {
			n := newNode(t)
			n.doInDB(0, "DEL none")
			first := idOf(n.doInDB(0, "FOXTAIL CHANGES changes MATCH k*"))
			n.doInDB(0, "SET k1 right")
			kept := string(n.changeStream().Last.Append(nil))
			at := len(n.log)
			var gone []string
			for i := range 20 {
				n.nowMs += int64(i) % 3
				n.doInDB(0, fmt.Sprintf("SET k%d mistake", i))
				gone = append(gone, string(n.changeStream().Last.Append(nil)))
			}
			m := n.withTruncatedLog(at, testStartMs+clock, known)
			now := idOf(m.doInDB(0, "FOXTAIL CHANGES changes MATCH k*"))
			for i := range 30 {
				reads := func(place string, trimmed bool) {
					t.Helper()
					got := m.doInDB(0, "XREAD STREAMS changes "+place)
					if strings.HasPrefix(got, "-TRIMMED ") != trimmed {
						t.Fatalf("clock %d, known %v, after %d new changes: reading on after %s: %.200s", clock, known,
							i, place, got)
					}
				}
				for _, place := range gone {
					reads(place, true)
				}
				reads(first, known)
				reads(kept, known)
				reads(now, false)
				reads("0", false)
				reads(fmt.Sprint(m.nowMs+5000), true)
				m.nowMs += int64(i) % 2
				m.doInNewTerm(fmt.Sprintf("SET k%d new", i))
			}
		}
	}
}

func idOf(reply string) string { return strings.Fields(reply)[1] }

// A reader can use a plain timestamp as its stream position. A timestamp before a recorded data loss gets -TRIMMED.
func TestChangeStreamAcceptsTimestampsUnlessBeforeALoss(t *testing.T) {
	n := newNode(t)
	n.doInDB(0, "DEL none")
	n.doInDB(0, "FOXTAIL CHANGES changes MATCH k*")
	reads := func(ms int64, want string) {
		t.Helper()
		n.wantPrefix(fmt.Sprint("XREAD STREAMS changes ", testStartMs+ms), want)
	}
	for range 2 {
		n.nowMs += 1000
		n.doInDB(0, "SET k1 x")
	}
	reads(500, "*1 *2 $7 changes *2 ")
	reads(1500, "*1 *2 $7 changes *1 ")
	n.nowMs += 1000
	n.applyGapEntry()
	n.restore()
	n.nowMs += 1000
	n.doInDB(0, "SET k1 x")
	for _, ms := range []int64{500, 1500, 2500} {
		reads(ms, "-TRIMMED ")
	}
	reads(3500, "*1 *2 $7 changes *1 ")
	n.wantPrefix("XREAD STREAMS changes 0", "*1 *2 $7 changes *3 ")
}

// After a data loss, blocked readers get -TRIMMED at once. A consumer group gets -TRIMMED until XGROUP SETID gives it a
// new position.
func TestBlockedChangeReadersAreNotifiedOfLoss(t *testing.T) {
	n := newNode(t)
	n.doInDB(0, "DEL none")
	n.doInDB(0, "FOXTAIL CHANGES changes MATCH k*")
	n.doInDB(0, "XGROUP CREATE changes unread 0")
	n.doInDB(0, "XGROUP CREATE changes g $")
	n.doInDB(0, "SET k1 x")
	n.wantPrefix("XREADGROUP GROUP g c STREAMS changes >", "*1 ")
	for _, call := range []string{"XREADGROUP GROUP g c BLOCK 0 STREAMS changes >", "XREAD BLOCK 0 STREAMS changes $"} {
		n.batch.Command(0, args(call))
		n.apply()
	}
	sink := &unblockSink{replies: map[uint64]*wireReply{}}
	if err := n.e.Apply(Entry{Index: n.e.Applied() + 1, Term: 1, UnixMs: n.nowMs, Seed: 5, Data: GapBatch()},
		sink); err != nil {
		t.Fatal(err)
	}
	for _, id := range sink.order {
		if got := string(sink.replies[id].out); !strings.HasPrefix(got, "-TRIMMED ") {
			t.Errorf("a call that waits gets %q", got)
		}
	}
	if len(sink.order) != 2 {
		t.Errorf("%d calls have heard of it, not 2", len(sink.order))
	}
	for range 3 {
		for _, group := range []string{"g", "unread"} {
			n.wantPrefix("XREADGROUP GROUP "+group+" c STREAMS changes >", "-TRIMMED ")
		}
		n.nowMs += 5
		n.doInDB(0, "SET k1 y")
		n.restore()
	}
	place := idOf(n.doInDB(0, "FOXTAIL CHANGES changes MATCH k*"))
	n.doInDB(0, "XGROUP SETID changes g "+place)
	n.wantPrefix("XREADGROUP GROUP g c STREAMS changes >", "*-1")
	n.doInDB(0, "SET k1 z")
	n.wantPrefix("XREADGROUP GROUP g c STREAMS changes >", "*1 ")
}

func (n *node) wantPrefix(line, begins string) {
	n.t.Helper()
	if got := n.doInDB(0, line); !strings.HasPrefix(got, begins) {
		n.t.Errorf("%s: %.200s", line, got)
	}
}

// XREAD must accept the ID that FOXTAIL CHANGES returns, even after a client has changed the stream, as with XSETID.
func TestChangesIDRemainsAValidPosition(t *testing.T) {
	n := newNode(t)
	n.doInDB(0, "DEL none")
	n.doInDB(0, "FOXTAIL CHANGES changes MATCH k*")
	for _, change := range []string{"SET k1 x", "XSETID changes 1900000000000-5", "XADD changes * f v",
		"XTRIM changes MAXLEN 0", "SET k2 x", "XDEL changes LAST", "FLUSHALL"} {
		n.doInDB(0, strings.ReplaceAll(change, "LAST", string(n.changeStream().Last.Append(nil))))
		place := idOf(n.doInDB(0, "FOXTAIL CHANGES changes MATCH k*"))
		n.wantPrefix("XREAD STREAMS changes "+place, "*-1")
		n.doInDB(0, "SET k1 x")
		n.doInDB(0, "SET k1 x")
		n.wantPrefix("XREAD STREAMS changes "+place, "*1 *2 $7 changes *2 ")
	}
}

// The change stream expires together with more keys than one entry removes. Its recording must end although its key has
// not been removed yet.
func TestExpiredChangeStreamStopsRecording(t *testing.T) {
	n := newNode(t)
	n.doInDB(0, "DEL none")
	for i := range expiredPerEntryMax + 10 {
		n.batch.Command(0, args(fmt.Sprintf("SET x%d x PX 10", i)))
	}
	n.doInDB(0, "SET x x PX 10")
	n.doInDB(0, "FOXTAIL CHANGES changes MATCH k*")
	n.doInDB(0, "PEXPIRE changes 20")
	n.nowMs += 1000
	n.wantPrefix("FOXTAIL CHANGES changes MATCH k*", "$")
	n.doInDB(0, "SET k1 x")
	if got := n.doInDB(0, "XLEN changes"); got != ":1" {
		t.Errorf("the new recording has %s entries: %s", got, n.doInDB(0, "FOXTAIL CHANGES"))
	}
}

func TestExpiryInAnEmptyEntryIsRecorded(t *testing.T) {
	n := newNode(t)
	f := n.newConsumer(t)
	n.doInDB(0, "SET k 1 PX 10")

	n.nowMs += 1000
	n.apply()

	if got := f.readNewEntries(); !slices.Contains(got, "expired k") {
		t.Errorf("the stream has %q, want the expiry, too", got)
	}
}

// nodeAtLevel applies all commands at one feature level.
type nodeAtLevel struct {
	*node
	level int
}

func newNodeAtLevel(t *testing.T, level int) nodeAtLevel {
	n := nodeAtLevel{newNode(t), level}
	n.run("DEL none") // The first batch raises the feature level.
	return n
}

func (n nodeAtLevel) run(line string) string { return n.atLevel(n.level, strings.Fields(line)...) }

func (n nodeAtLevel) change(times int) {
	for range times {
		n.run("SET k 1")
	}
}

const readGroup = "XREADGROUP GROUP g c STREAMS changes >"

// A consumer group at the ID 0 gets -TRIMMED exactly if a change was removed after the group's creation.
func TestGroupAtZeroIsToldOfMissedChanges(t *testing.T) {
	firstID := func(n nodeAtLevel) string { return string(n.changeStream().First.Append(nil)) }
	for name, tt := range map[string]struct {
		changesBefore int
		after         func(n nodeAtLevel)
		hasMissed     bool
	}{
		"MAXLEN":           {0, func(n nodeAtLevel) { n.change(300) }, true},
		"a second trim":    {300, func(n nodeAtLevel) { n.change(100) }, true},
		"XTRIM":            {5, func(n nodeAtLevel) { n.run("XTRIM changes MAXLEN 2") }, true},
		"XADD with a trim": {5, func(n nodeAtLevel) { n.run("XADD changes MAXLEN 2 * f v") }, true},
		"XDEL":             {5, func(n nodeAtLevel) { n.run("XDEL changes " + firstID(n)) }, true},
		"XDELEX":           {5, func(n nodeAtLevel) { n.run("XDELEX changes IDS 1 " + firstID(n)) }, true},
		"no trim":          {0, func(n nodeAtLevel) { n.change(150) }, false},
		"an earlier trim":  {300, func(n nodeAtLevel) { n.change(5) }, false},
		"an empty trim":    {5, func(n nodeAtLevel) { n.run("XTRIM changes MAXLEN 0 ACKED") }, false},
		"FLUSHDB":          {5, func(n nodeAtLevel) { n.run("FLUSHDB") }, false},
	} {
		for _, level := range []int{feature.TrimInvalidatesUnreadGroups - 1, feature.TrimInvalidatesUnreadGroups} {
			n := newNodeAtLevel(t, level)
			n.run("FOXTAIL CHANGES changes MATCH k* MAXLEN 100")
			n.change(tt.changesBefore)
			n.run("XGROUP CREATE changes g 0")
			tt.after(n)
			n.restore()

			want := "*1"
			if tt.hasMissed && level >= feature.TrimInvalidatesUnreadGroups {
				want = "-TRIMMED "
			}
			if got := n.run(readGroup); !strings.HasPrefix(got, want) {
				t.Errorf("%s, level %d: got %.60q, want %q", name, level, got, want)
			}
		}
	}
}

// The entries that a stream had before the recording began are no changes.
func TestGroupAtZeroSurvivesTheRemovalOfOlderEntries(t *testing.T) {
	n := newNodeAtLevel(t, Level)
	n.run("XADD changes 1-1 f v")
	n.run("XADD changes 1-2 f v")
	n.run("XGROUP CREATE changes g 0")
	n.run("FOXTAIL CHANGES changes MATCH k*")
	n.change(3)
	n.want("XDEL changes 1-1", ":1")
	n.want("XTRIM changes MAXLEN 3", ":1")
	n.wantPrefix(readGroup, "*1 *2 $7 changes *3 ")
}

func TestPendingEntriesDoNotShortenAChangeStream(t *testing.T) {
	for level, wantsShort := range map[int]bool{feature.TrimIgnoresGroups - 1: true, feature.TrimIgnoresGroups: false} {
		n := newNodeAtLevel(t, level)
		n.run("FOXTAIL CHANGES changes MATCH k* MAXLEN 10")
		n.run("XGROUP CREATE changes g $")
		for range 1500 {
			n.run("SET k " + strings.Repeat("v", 2000))
			n.run(readGroup)
		}
		if length := n.changeStream().Length; length < 10 != wantsShort {
			t.Errorf("level %d: the stream keeps %d entries", level, length)
		}
	}
}

func TestReplacedChangeStreamIsRecordedInTheOthers(t *testing.T) {
	for line, entries := range map[string]int{
		"SET audit off": 1, "DEL audit": 1, "RENAME k audit": 2, "XADD audit * f v": 0, "EXPIRE audit 100": 0,
	} {
		for _, level := range []int{feature.ReplacedStreamsAreChanges - 1, feature.ReplacedStreamsAreChanges} {
			n := newNodeAtLevel(t, level)
			n.run("SET k 1")
			n.run("FOXTAIL CHANGES changes MATCH *")
			n.run("FOXTAIL CHANGES audit MATCH user:*")
			n.run(line)

			want := entries
			if level < feature.ReplacedStreamsAreChanges {
				want = max(entries-1, 0)
			}
			if got := n.changeStream().Length; got != want {
				t.Errorf("%s, level %d: %d entries, want %d", line, level, got, want)
			}
		}
	}
}
