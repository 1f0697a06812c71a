package core_test

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/core"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// After each step of each session script, a replica that applies the replication stream must have the primary's data.
// The replica's clock stands still, which reveals relative expiry times in the stream. Scripts with streams use the
// primary's clock, because each node records when it last saw a consumer.
func TestReplicaMatchesPrimaryAfterSessionScripts(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	for _, f := range sessiontest.Files(t, "../../testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewBare(1, sessiontest.Reopen)
			if err := b.Apply(func(w *engine.BatchWriter) { w.Feed(engine.FeedOn) }); err != nil {
				t.Fatal(err)
			}
			r := &replica{e: engine.New(engine.DefaultOptions()),
				sameClock: strings.Contains(f.Name, "stream") || strings.Contains(f.Name, "script")}
			rep, err := f.Run(b, transcript.Options{Bare: true,
				Between: func() error { return r.applyFeedOf(b.Engines()[0]) }})
			sessiontest.Report(t, rep, err)
		})
	}
}

// The commands are random writes of all types, on few keys so that they interact.
func TestReplicaMatchesPrimaryAfterRandomCommands(t *testing.T) {
	t.Parallel()
	rnd, writes := core.TestRand(t), []*engine.Command(nil)
	for _, c := range engine.Commands() {
		if c.Flags&engine.Write != 0 && c.Do != nil {
			writes = append(writes, c)
		}
	}
	for range core.Repeats(tier.Sample(2, 6), 30) {
		b := transcript.NewBare(1, sessiontest.Reopen)
		if err := b.Apply(func(w *engine.BatchWriter) { w.Feed(engine.FeedOn) }); err != nil {
			t.Fatal(err)
		}
		r := &replica{e: engine.New(engine.DefaultOptions()), sameClock: true}
		var done []string
		for client := range 300 { // Each command uses a new client, because the previous client may be blocked.
			args := core.RandomArgs(rnd, writes[rnd.IntN(len(writes))])
			if client%20 == 1 { // Sometimes create a change stream.
				args = bytes.Fields(fmt.Appendf(nil, "FOXTAIL CHANGES k%d MATCH k* MAXLEN 100", rnd.IntN(5)))
			}
			done = append(done, fmt.Sprintf("%.200q", args))
			name := strconv.Itoa(client)
			if client%10 == 0 {
				if _, _, err := b.Do(name, [][]byte{[]byte("SELECT"), []byte("1")}); err != nil {
					t.Fatal(err)
				}
			}
			if _, _, err := b.Do(name, args); err != nil {
				t.Fatal(err)
			}
			if err := r.applyFeedOf(b.Engines()[0]); err != nil {
				t.Fatalf("%v\nafter %s", err, strings.Join(done[max(0, len(done)-8):], "\n      "))
			}
		}
	}
}

// A Redis replica sees expired set members until the replication stream removes them. The removal must precede every
// write that reads those members, even if background expiry lags behind.
func TestFeedRemovesExpiredMembersBeforeWrites(t *testing.T) {
	e, r := engine.New(engine.DefaultOptions()), &replica{e: engine.New(engine.DefaultOptions())}
	apply := func(unixMs int64, lines ...string) {
		t.Helper()
		var b engine.BatchWriter
		b.Feed(engine.FeedOn)
		for _, line := range lines {
			b.Command(0, bytes.Fields([]byte(line)))
		}
		entry := engine.Entry{Index: e.Applied() + 1, UnixMs: unixMs, Data: b.Bytes()}
		if err := e.Apply(entry, &replica{}); err != nil {
			t.Fatal(err)
		}
	}
	lines := []string{"SET text x", "SADDEX all PXAT 11 MEMBERS 1 a"}
	for i := range 21_000 {
		lines = append(lines, fmt.Sprint("SADDEX first PXAT 10 MEMBERS 1 ", i))
	}
	for i := range 3 {
		lines = append(lines, fmt.Sprintf("SADD s%d a b", i), fmt.Sprintf("SPEXPIREAT s%d 11 MEMBERS 1 a", i))
	}
	apply(1)
	e.FeedLog().Keep(0, 0)
	apply(1, lines...)
	apply(20, "SUNIONSTORE d0 s0", "ZUNIONSTORE d1 1 s1", "SADD s2 a", "SUNIONSTORE d2 all text")
	if at, ok := e.Deadline(); !ok || at != 10 {
		t.Fatalf("Deadline = %d %v: entries don't lag", at, ok)
	}
	apply(20, "DEL first")
	if err := r.applyFeedOf(e); err != nil {
		t.Error(err)
	}
}

// Log entries can be lost with appendfsync everysec, or when a majority of the nodes is lost. A Redis replica that
// received the lost entries must not resume partially, but one that did not receive them may. No replica may resume at
// a cluster that was restored from a backup.
func TestReplicaWithLostEntriesCannotResume(t *testing.T) {
	at := uint64(0)
	apply := func(e *engine.Engine, term uint64, fill func(*engine.BatchWriter)) (id string, end int64) {
		t.Helper()
		var b engine.BatchWriter
		fill(&b)
		at++
		if err := e.Apply(engine.Entry{Index: at, Term: term, UnixMs: 1, Seed: at, Data: b.Bytes()},
			&replica{}); err != nil {
			t.Fatal(err)
		}
		id, _ = e.FeedState()
		return id, e.FeedLog().Last()
	}
	set := func(value string) func(*engine.BatchWriter) {
		return func(b *engine.BatchWriter) { b.Command(0, [][]byte{[]byte("SET"), []byte("a"), []byte(value)}) }
	}
	lost := engine.New(engine.DefaultOptions())
	apply(lost, 1, func(b *engine.BatchWriter) { b.Feed(engine.FeedOn) })
	id, kept := apply(lost, 1, set("kept"))
	left, err := sessiontest.Reopen(lost)
	if err != nil {
		t.Fatal(err)
	}
	_, end := apply(lost, 1, set("lost"))
	at--
	apply(left, 2, set("came instead, and is longer"))
	// A snapshot has the former replication IDs, but not the bytes of the stream.
	if left, err = sessiontest.Reopen(left); err != nil {
		t.Fatal(err)
	}
	next, last := apply(left, 2, set("next"))
	if next == id || last <= end {
		t.Fatalf("the feed is %s up to %d", next, last)
	}
	if left.FeedGoesOn(id, end) {
		t.Error("a replica with a lost write goes on")
	}
	other, err := sessiontest.Reopen(lost)
	if err != nil {
		t.Fatal(err)
	}
	at++
	apply(other, 2, set("in the next term"))
	if !other.FeedGoesOn(id, end) || other.FeedGoesOn(id, end+1) || kept > end {
		t.Error("a replica does not go on in the next term, or with what it can't have")
	}
	other.Detach()
	if other.FeedGoesOn(id, end) {
		t.Error("a replica goes on at a restored cluster")
	}
}

// replica imitates a Redis replica: it applies a replication stream to its own engine.
type replica struct {
	e           *engine.Engine
	offset      int64
	db          int
	lastCommand string
	lastError   engine.Error

	sameClock bool
}

func (r *replica) applyFeedOf(master *engine.Engine) error {
	var stream []byte
	log := master.FeedLog()
	for log.Last() > r.offset {
		p := log.After(r.offset)
		stream = append(stream, p...)
		r.offset += int64(len(p))
	}
	in := bufio.NewReader(bytes.NewReader(stream))
	for {
		args, err := readCommand(in)
		if err == io.EOF {
			break
		} else if err != nil {
			return fmt.Errorf("the feed has %q: %w", stream, err)
		}
		switch r.lastCommand = string(bytes.Join(args, []byte(" "))); args[0][0] {
		case 'M', 'E':
			if len(args) == 1 { // Skip MULTI and EXEC.
				continue
			}
		}
		if string(args[0]) == "SELECT" {
			r.db, _ = strconv.Atoi(string(args[1]))
			continue
		}
		var b engine.BatchWriter
		b.Command(r.db, args)
		entry := engine.Entry{Index: r.e.Applied() + 1, Seed: 1, Data: b.Bytes()}
		if r.sameClock {
			entry.UnixMs = master.ClockMs()
		}
		// Only a primary may combine IDMP with an explicit entry ID.
		core.ActAsReplica(r.e, strings.HasPrefix(r.lastCommand, "XADD "))
		if err := r.e.Apply(entry, r); err != nil {
			return err
		}
		if r.lastError != "" {
			return fmt.Errorf("%.300q: %s", r.lastCommand, r.lastError)
		}
	}
	here, there := contents(r.e, master.ClockMs()), contents(master, master.ClockMs())
	for key, v := range there {
		if here[key] != v {
			return fmt.Errorf("%s is %.200q, and on the replica %.200q after %.300q", key, v, here[key], stream)
		}
	}
	for key := range here {
		if _, ok := there[key]; !ok {
			return fmt.Errorf("%s is on the replica only after %.300q", key, stream)
		}
	}
	return nil
}

func readCommand(in *bufio.Reader) (args [][]byte, err error) {
	number := func(kind string) int {
		line, e := in.ReadString('\n')
		n, bad := strconv.Atoi(strings.TrimSpace(strings.TrimPrefix(line, kind)))
		if err = e; err == nil {
			err = bad
		}
		return n
	}
	n := number("*")
	for i := 0; i < n && err == nil; i++ {
		arg := make([]byte, number("$")+2)
		if _, err = io.ReadFull(in, arg); err == nil {
			args = append(args, arg[:len(arg)-2])
		}
	}
	return args, err
}

// contents returns, for every key that exists at nowMs, the replies of the commands that read it, sorted where the
// order is unspecified. It omits the times of stream consumers, which each node records by its own clock.
func contents(e *engine.Engine, nowMs int64) map[string]string { return contentsOf(e, nowMs, nil) }

// contentsOf is like contents, but only for the given keys. A nil slice selects all keys.
func contentsOf(e *engine.Engine, nowMs int64, keys []string) map[string]string {
	all := map[string]string{}
	ask := func(db int, args ...string) transcript.Value {
		words := make([][]byte, len(args))
		for i, a := range args {
			words[i] = []byte(a)
		}
		r := &transcript.Recorder{Version: 2}
		cmd := engine.Lookup(words[0])
		if args[0] == "BLESS" {
			cmd = engine.LookupSub(cmd, words[1])
		}
		e.View(db, cmd, words, e.ClockMs(), r, 0)
		return r.Take()[0]
	}
	for db := range 16 {
		for _, k := range ask(db, "KEYS", "*").Elems {
			key := string(k.Str)
			if keys != nil && !slices.Contains(keys, key) {
				continue
			}
			until := ask(db, "PEXPIRETIME", key)
			if until.Int > 0 && until.Int <= nowMs {
				continue
			}
			v := until.String() + ask(db, "BLESS", "GET", key).String()
			switch kind := string(ask(db, "TYPE", key).Str); kind {
			case "set":
				var members []transcript.Value
				for _, m := range ask(db, "SMEMBERS", key).Elems {
					members = append(members, m, ask(db, "SPEXPIRETIME", key, "MEMBERS", "1", string(m.Str)))
				}
				v += joinSortedGroups(members, 2)
			case "hash":
				pairs := ask(db, "HGETALL", key).Elems
				var fields []transcript.Value
				for pair := range slices.Chunk(pairs, 2) {
					deadline := ask(db, "HPEXPIRETIME", key, "FIELDS", "1", string(pair[0].Str))
					fields = append(fields, pair[0], pair[1], deadline)
				}
				v += joinSortedGroups(fields, 3)
			case "vectorset":
				for _, m := range ask(db, "VRANGE", key, "-", "+").Elems {
					name := string(m.Str)
					v += name + ask(db, "VEMB", key, name, "RAW").String() + ask(db, "VGETATTR", key, name).String()
				}
			case "stream":
				v += consumerTimes.ReplaceAllString(ask(db, "XINFO", "STREAM", key, "FULL", "COUNT", "0").String(), "")
			default:
				read := readCommandByType[kind]
				v += ask(db, append([]string{read[0], key}, read[1:]...)...).String()
			}
			all[fmt.Sprintf("%q in database %d", key, db)] = v
		}
	}
	all["functions"] = ask(0, "FUNCTION", "LIST", "WITHCODE").String()
	return all
}

var (
	consumerTimes     = regexp.MustCompile(`(?s)"(seen|active)-time"\n[^\n]*\n`)
	readCommandByType = map[string][]string{
		"string": {"GET"}, "list": {"LRANGE", "0", "-1"}, "zset": {"ZRANGE", "0", "-1", "WITHSCORES"},
		"ReJSON-RL": {"JSON.GET"}, "MBbloom--": {"DUMP"}, "trietype0": {"DUMP"},
	}
)

// joinSortedGroups splits elems into groups of n, sorts the groups, and joins them into one string.
func joinSortedGroups(elems []transcript.Value, n int) string {
	var groups []string
	for i := 0; i < len(elems); i += n {
		groups = append(groups, fmt.Sprint(elems[i:i+n]))
	}
	slices.Sort(groups)
	return fmt.Sprint(groups)
}

func (r *replica) Reply(int) engine.Reply      { r.lastError = ""; return errorRecorder{engine.Discard, r} }
func (r *replica) Done()                       {}
func (r *replica) Blocked(int, uint64)         { r.lastError = "it waits" }
func (r *replica) Unblock(uint64) engine.Reply { return engine.Discard }

type errorRecorder struct {
	engine.Reply
	r *replica
}

func (f errorRecorder) Err(e engine.Error) { f.r.lastError = e }

// For XADD with IDMP, a replica must follow the primary's decision on which entries are duplicates, whatever IDs the
// replica itself remembers.
func TestPrimaryDecidesStreamEntryDeduplication(t *testing.T) {
	s, e := &shards{t: t, nowMs: 1000}, engine.New(engine.DefaultOptions())
	core.ActAsReplica(e, true)
	for _, line := range []string{
		"XADD q IDMP p a 1000-0 f v",
		"XADD q IDMP p a * f v",         // a duplicate
		"XADD q IDMP p forgotten * f v", // a duplicate that only the primary remembers
		"XADD q IDMP p a 1000-1 f v",    // the primary has forgotten the ID
		"XADD q IDMP p a 1000-1 f v",    // a duplicate, as Foxtail sends it
	} {
		s.do(e, strings.Fields(line)...)
	}
	core.ActAsReplica(e, false)
	id, length := s.do(e, "XADD", "q", "IDMP", "p", "a", "*", "f", "v"), s.do(e, "XLEN", "q")
	if id != "1000-1" || !strings.Contains(length, " 2") {
		t.Errorf("a retry gets the ID %s, and the length is %s", id, length)
	}
}

// A replica, and therefore a move between shards, must accept the command and the payload for such a group.
func TestOverflowedEntriesReadIsReplicatedAsUnknown(t *testing.T) {
	const greatest = "9223372036854775807"
	s, e := &shards{t: t, nowMs: 1000}, engine.New(engine.DefaultOptions())
	s.apply(e, func(b *engine.BatchWriter) { b.Feed(engine.FeedOn) })
	for _, line := range []string{
		"XADD x 1-1 f v", "XSETID x 1-1 ENTRIESADDED " + greatest, "XGROUP CREATE x g 1-1 ENTRIESREAD " + greatest,
		"XADD x 2-1 f v", "XREADGROUP GROUP g c STREAMS x >",
	} {
		s.do(e, strings.Fields(line)...)
	}
	s.do(e, "EVAL", "return redis.call('RESTORE', KEYS[2], 0, redis.call('DUMP', KEYS[1]))", "2", "x", "copy")

	const script = "return tostring(redis.call('XINFO', 'GROUPS', KEYS[1])[1][10])"
	if read := s.do(e, "EVAL", script, "1", "copy"); read != "false" {
		t.Errorf("entries-read of the copy is %s, want it unknown", read)
	}
	feed := &replica{e: engine.New(engine.DefaultOptions()), sameClock: true}
	s.do(e, "DEL", "x") // The replica's counter of x is unknown, and so differs.
	if err := feed.applyFeedOf(e); err != nil {
		t.Error(err)
	}
}

// The stream-idmp-* settings apply only to streams that are created afterwards. Their values must reach a replica whose
// own settings differ.
func TestIdempotenceSettingsAreReplicated(t *testing.T) {
	s, e := &shards{t: t, nowMs: 1000}, engine.New(engine.DefaultOptions())
	s.apply(e, func(b *engine.BatchWriter) { b.Feed(engine.FeedOn) })
	s.do(e, "XADD", "old", "*", "f", "v")
	s.apply(e, func(b *engine.BatchWriter) {
		b.SetSettings(map[string]string{"stream-idmp-maxsize": "1", "stream-idmp-duration": "777"})
	})
	s.do(e, "XGROUP", "CREATE", "made", "g", "0", "MKSTREAM")
	for _, key := range []string{"old", "made", "new"} { // Only "old" remembers two IDs, and already has an entry.
		for _, id := range []string{"a", "b", "a"} {
			s.do(e, "XADD", key, "IDMP", "p", id, "*", "f", "v")
		}
		length, info := s.do(e, "XLEN", key), s.do(e, "XINFO", "STREAM", key)
		if !strings.Contains(length, " 3") || strings.Contains(info, " 777\n") != (key != "old") {
			t.Errorf("%s has the length %s: %s", key, length, info)
		}
	}
	r := &replica{e: engine.New(engine.DefaultOptions()), sameClock: true}
	if err := r.applyFeedOf(e); err != nil {
		t.Error(err)
	}
}

func TestFeedReportsRequiredRedisVersion(t *testing.T) {
	s, e := &shards{t: t, nowMs: 1000}, engine.New(engine.DefaultOptions())
	s.apply(e, func(b *engine.BatchWriter) { b.Feed(engine.FeedOn) })
	for _, step := range [][2]string{
		{"XADD q 1 f v", "7.0"}, {"XADD q 2 f v", "7.0"}, {"XADD q 3 f v", "7.0"}, {"XGROUP CREATE q g 0", "7.0"},
		{"XREADGROUP GROUP g c STREAMS q >", "7.0"}, {"XACK q g 2", "7.0"}, {"XTRIM q MAXLEN 0 ACKED", "8.6"},
		{"XACKDEL q g DELREF IDS 1 1", "7.0"}, {"XNACK q g FAIL IDS 1 3", "8.8"}, {"COPY q q DB 1", "8.8"},
		{"XCFGSET q IDMP-MAXSIZE 5", "8.6"}, {"XADD q IDMPAUTO p * f v", "8.6"}, {"HSET h f v", "7.0"},
		{"HEXPIRE h 100 FIELDS 1 f", "7.4"}, {"SADDEX s EX 100 MEMBERS 1 m", "8.12"}, {"SET a 1", "7.0"},
		{"BITOP ONE b a a", "8.6"}, {"SADD plain m", "7.0"}, {"ZUNIONSTORE z 1 plain AGGREGATE COUNT", "8.8"},
		{"BLESS SET a NO-EVICT", "7.0"},
		{"MOVE a 1", "8.12"},
	} {
		offset := e.FeedLog().Last()
		s.do(e, strings.Fields(step[0])...)
		if got := engine.RedisName(e.FeedLog().Versions.After(offset)); got != step[1] {
			t.Errorf("%s needs Redis %s, not %s", step[0], got, step[1])
		}
	}
}

// Redis versions disagree on the listpack encoding of an element of 16,378 bytes. So DUMP must write that element
// outside a listpack, even if it shares its list node with other elements.
func TestDumpKeepsAmbiguousElementOutOfListpacks(t *testing.T) {
	random := make([]byte, 16378)
	if _, err := rand.NewChaCha8([32]byte{}).Read(random); err != nil {
		t.Fatal(err)
	}
	text, option := string(random), engine.DefaultOptions()
	option.Encoding.ListMaxListpackSize = -5
	s, e := &shards{t: t, nowMs: 1000}, engine.New(option)
	for range 4 { // The list grows from one listpack to several nodes.
		s.do(e, "RPUSH", "list", "a", text, text, "b", "1")
		payload := s.do(e, "DUMP", "list")
		s.do(e, "RESTORE", "copy", "0", payload, "REPLACE")
		if strings.Contains(payload, "\xf0\xfa\x3f\x00\x00"+text[:8]) {
			t.Error("a listpack has the element")
		}
		if s.do(e, "LRANGE", "copy", "0", "-1") != s.do(e, "LRANGE", "list", "0", "-1") {
			t.Error("the copy has other elements")
		}
	}
}
