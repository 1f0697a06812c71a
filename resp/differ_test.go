package resp

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"net"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

// The differential tests send random commands of several clients to Foxtail and to a redis-server, and compare
// everything that each client receives. A difference is shrunk to a short list of commands. To run more commands:
//
//	go test ./resp -run Differ -differ-commands 2000000 -differ-seed 7 -timeout 0
//
// -differ-server selects a server other than the one on PATH: Redis 7.0 or later, or Valkey. The tests use only the
// commands and options that both servers have. The permitted differences and their reasons are in the comparison of
// replies below, and in notCompared, unfit, disagreesOn and resetErrnoCommand.
var (
	differCommands = flag.Int("differ-commands", 2500, "random commands that are compared with the other server")
	differSurvey   = flag.Bool("differ-survey", false, "list all differences, and shrink none")
	differSeed     = flag.Uint64("differ-seed", 1, "their seed")
)

// TestDiffer runs sessions of random commands, each with its own seed and an empty database. It uses one pair of
// servers for each CPU.
//
//ci:redis8
func TestDiffer(t *testing.T) {
	var mu sync.Mutex
	left := *differCommands
	seed := *differSeed
	faults := 0
	deal := func() (int, uint64) { // deal returns the length and the seed of the next session.
		mu.Lock()
		defer mu.Unlock()
		length := 600
		if seed%10 == 0 {
			length = 4000
		}
		length = min(length, left)
		if faults == 10 && !*differSurvey { // Stop after ten failed sessions.
			length = 0
		}
		left -= length
		seed++
		return length, seed - 1
	}
	for range runtime.GOMAXPROCS(0) {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			redis := startDifferServer(t)
			for length, seed := deal(); length > 0; length, seed = deal() {
				if differSession(t, redis, length, seed) {
					continue
				}
				mu.Lock()
				faults++
				mu.Unlock()
			}
		})
	}
}

// differSession runs one session of random commands on both servers. If the servers differ, it reports how.
func differSession(t *testing.T, redis *oracle, length int, seed uint64) bool {
	d := newDiffer(t, redis)
	r := rand.New(rand.NewPCG(seed, 1))
	var steps []differStep
	g := newCommandGenerator(r, redis.product)
	g.typeOf = d.typeOf
	g.blocked = func(client int) bool { return d.blockedIn[client] != nil }
	g.dbOf = func(client int) int { return d.clients[client].db }
	fault := ""
	for len(steps) < length && fault == "" {
		steps = append(steps, g.next())
		fault = d.do(steps[len(steps)-1])
	}
	if fault == "" {
		fault = d.compareFinalState(r)
	}
	d.close()
	if fault == "" {
		return true
	}
	first := fault
	if *differSurvey {
		t.Errorf("-differ-seed %d: %s", seed, fault)
		return false
	}
	steps, fault = shrink(steps, fault, func(s []differStep) (int, string) { return replay(t, redis, s) })
	var b strings.Builder
	for _, s := range steps {
		fmt.Fprintln(&b, s)
	}
	if fault != first {
		fmt.Fprintf(&b, "(before it was shrunk: %s)", first)
	}
	t.Errorf("-differ-seed %d: %s\n%s", seed, fault, b.String())
	return false
}

// String formats the step for a failure message, with the command quoted as for redis-cli.
func (s differStep) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%d>", s.client)
	for _, w := range s.words {
		fmt.Fprintf(&b, " %q", w)
	}
	for i, on := range []bool{s.continuesPipeline, s.isBlind, s.awaitsExpiry} {
		if on {
			b.WriteString([]string{" (and more)", " (unseen)", " (and a pause)"}[i])
		}
	}
	return b.String()
}

// differ sends the same commands from several clients to Foxtail and to redis-server, and compares the replies.
type differ struct {
	t         *testing.T
	ours      *harness
	clients   [differClients]*testConn
	inspector *testConn // an extra connection that inspects Foxtail's keys

	redis  *oracle
	theirs [differClients]*rawConn

	pipeline []differStep                  // one client's pipeline, not yet sent to redis-server
	toSend   [2][]byte                     // the encoded pipeline for Foxtail and for redis-server
	outputs  [differClients][]clientOutput // what Foxtail's clients received since the last comparison

	queued      [differClients][][]string // the commands of each client's open transaction
	blockedIn   [differClients][]string   // the command in which each client is blocked
	ids         [2][differClients]string
	inspectorDB int
}

// clientOutput is what one client received while a command ran.
type clientOutput struct {
	words  []string   // the client's own command, or nil if it sent none
	queued [][]string // the commands of the client's open transaction
	got    string
}

func newDiffer(t *testing.T, redis *oracle) *differ {
	t.Helper()
	d := &differ{t: t, ours: newHarness(t), redis: redis}
	d.ours.rep.eng = newEngineWithRealisticSeed()
	d.ours.rep.keepLog = true
	d.syncClock()
	for _, words := range [][]string{{"SELECT", "0"}, {"FLUSHALL"}, {"SCRIPT", "FLUSH"}, {"FUNCTION", "FLUSH"}} {
		if got := redis.do(words...); got != "+OK\r\n" {
			t.Fatalf("%q: %q", words, got)
		}
	}
	d.inspector = d.ours.dial()
	d.inspector.do("FLUSHALL") // The first write raises the cluster feature level.
	for i, proto := range differProtos {
		d.clients[i] = d.ours.dial()
		d.theirs[i] = dialRaw(t, redis.conn.RemoteAddr().String())
		for _, words := range [][]string{{"HELLO", strconv.Itoa(proto)}, {"CLIENT", "ID"}} {
			d.theirs[i].send(t, encode(nil, words))
			d.ids[0][i] = strings.Trim(d.clients[i].do(words...), ":\r\n")
			d.ids[1][i] = strings.Trim(d.received(i, 1), ":\r\n")
		}
	}
	return d
}

func (d *differ) close() {
	for i := range d.theirs {
		d.theirs[i].Close()
	}
	d.waitForRedis()
}

// syncClock sets Foxtail's simulated clock to the real time, which redis-server uses.
func (d *differ) syncClock() {
	now := time.Now().UnixMilli()
	d.ours.now = Instant{Mono: d.ours.now.Mono + time.Millisecond, UnixMs: now}
	d.ours.rep.unixMs = now
}

func (d *differ) typeOf(db int, key string) string {
	if db != d.inspectorDB {
		d.inspector.do("SELECT", strconv.Itoa(db))
		d.inspectorDB = db
	}
	return strings.Trim(d.inspector.do("TYPE", key), "+\r\n")
}

// do runs one step, and returns a description of any difference between the servers, or "". Foxtail runs the step
// immediately unless the step is blind. redis-server receives the steps of a pipeline together.
func (d *differ) do(s differStep) string {
	if len(d.pipeline) > 0 && (d.pipeline[0].client != s.client || d.pipeline[0].isBlind != s.isBlind) {
		if fault := d.flush(); fault != "" {
			return fault
		}
	}
	if d.blockedIn[s.client] != nil { // After shrinking, the step that unblocks this client may be missing.
		return ""
	}
	ours, theirs := s.words, s.words
	if n, ok := strings.CutPrefix(s.words[min(2, len(s.words)-1)], "id-of-"); ok {
		i, _ := strconv.Atoi(n)
		ours, theirs = append([]string{}, s.words...), append([]string{}, s.words...)
		ours[2], theirs[2] = d.ids[0][i], d.ids[1][i]
	}
	d.pipeline = append(d.pipeline, s)
	d.toSend[0], d.toSend[1] = encode(d.toSend[0], ours), encode(d.toSend[1], theirs)
	if !s.isBlind {
		d.runOnFoxtail()
	}
	if s.continuesPipeline && d.blockedIn[s.client] == nil {
		return ""
	}
	fault := d.flush()
	if fault != "" || !s.awaitsExpiry {
		return fault
	}
	// Let the key expire, and access it with a command, because Redis' background expiry may or may not have removed it
	// yet.
	time.Sleep(3 * time.Millisecond)
	d.syncClock()
	d.ours.rep.index++
	// A real node also applies an empty entry when a key expires.
	if err := d.ours.rep.eng.Apply(d.ours.rep.entry(nil), discardReplies{}); err != nil {
		return err.Error()
	}
	return d.do(differStep{client: s.client, words: []string{"EXISTS", s.words[1]}})
}

// runOnFoxtail sends the pending commands to Foxtail, and records what each client receives.
func (d *differ) runOnFoxtail() {
	own := d.pipeline[0].client
	d.syncClock()
	d.clients[own].sock.in = append(d.clients[own].sock.in, d.toSend[0]...)
	d.toSend[0] = d.toSend[0][:0]
	d.ours.runUntilIdle(d.clients[:]...)
	for i := range d.clients {
		got := d.clients[i].takeOutput()
		steps := d.pipeline[len(d.pipeline)-1:]
		if i == own && d.pipeline[0].isBlind { // Split the output into one reply for each step.
			steps = d.pipeline
		}
		for n, s := range steps {
			a := clientOutput{words: s.words, queued: d.queued[i], got: got}
			if i != own {
				a.words = d.blockedIn[i]
			}
			if n+1 < len(steps) {
				a.got = got[:replyLen([]byte(got))]
				got = got[len(a.got):]
			}
			if a.words != nil || a.got != "" {
				d.outputs[i] = append(d.outputs[i], a)
				d.updateClientState(i, a.words, a.got)
			}
		}
	}
}

// updateClientState updates the recorded state of client i after it has received got: whether it is blocked, and its
// open transaction.
func (d *differ) updateClientState(i int, words []string, got string) {
	d.blockedIn[i] = nil
	switch {
	case words == nil:
	case got == "":
		d.blockedIn[i] = words
	case got == "+QUEUED\r\n":
		d.queued[i] = append(d.queued[i], words)
	default:
		if name := strings.ToLower(words[0]); name == "multi" && got == "+OK\r\n" || name == "exec" ||
			name == "discard" || name == "reset" {
			d.queued[i] = nil
		}
	}
}

// flush sends the pending pipeline to redis-server, and returns a description of any difference from Foxtail's replies.
func (d *differ) flush() (fault string) {
	if len(d.pipeline) == 0 {
		return ""
	}
	if len(d.toSend[0]) > 0 {
		d.runOnFoxtail()
	}
	d.theirs[d.pipeline[0].client].send(d.t, d.toSend[1])
	d.toSend[1] = d.toSend[1][:0]
	d.waitForRedis()
	for i := range d.outputs {
		expected := 0
		for _, a := range d.outputs[i] {
			expected += countReplies(a.got)
		}
		if f := d.compare(i, d.received(i, expected)); f != "" && fault == "" {
			fault = fmt.Sprintf("client %d in RESP%d, %s", i, differProtos[i], f)
		}
		clear(d.outputs[i])
		d.outputs[i] = d.outputs[i][:0]
	}
	d.pipeline = d.pipeline[:0]
	return fault
}

// compare returns a description of how the output of Foxtail's client i differs from want, which is the output of the
// same client of redis-server.
func (d *differ) compare(i int, want string) string {
	for _, a := range d.outputs[i] {
		if strings.HasPrefix(want, a.got) {
			want = want[len(a.got):]
			continue
		}
		size := 0
		for range countReplies(a.got) {
			size += replyLen([]byte(want[size:]))
		}
		if a.words == nil {
			a.words = []string{"a push"}
		}
		if !d.redis.sameReply(a.words, a.queued, a.got, want[:size]) {
			return d.describeDifference(a, want[:size])
		}
		want = want[size:]
	}
	if want != "" {
		words := []string(nil)
		if n := len(d.outputs[i]); n > 0 {
			words = d.outputs[i][n-1].words
		}
		return difference(words, "", want)
	}
	return ""
}

// describeDifference describes the difference between two replies. For EXEC, it describes only the first queued command
// whose replies differ.
func (d *differ) describeDifference(a clientOutput, want string) string {
	g, _ := parseReply(a.got)
	w, _ := parseReply(want)
	if strings.EqualFold(a.words[0], "exec") && len(g.elements) == len(a.queued) && len(w.elements) == len(a.queued) {
		for i, words := range a.queued {
			if !d.redis.same(words, g.elements[i], w.elements[i]) {
				return "in EXEC, " + difference(words, g.elements[i].canonical(0), w.elements[i].canonical(0))
			}
		}
	}
	return difference(a.words, a.got, want)
}

// difference formats two replies for a failure message, starting shortly before the first byte that differs.
func difference(words []string, got, want string) string {
	same := 0
	for same < min(len(got), len(want)) && got[same] == want[same] {
		same++
	}
	from := max(same-60, 0)
	return fmt.Sprintf("%.300q (from byte %d of %d and %d)\ngot  %.400q\nwant %.400q", words, from, len(got), len(want),
		got[from:], want[from:])
}

// compareFinalState compares the final state of the two servers, after the last step.
func (d *differ) compareFinalState(r *rand.Rand) string {
	if fault := d.flush(); fault != "" {
		return fault
	}
	for i := range d.blockedIn { // Unblock all clients first, so that the data no longer changes.
		if d.blockedIn[i] != nil {
			if fault := d.runPipeline([]string{"RESET"},
				[]string{"CLIENT", "UNBLOCK", fmt.Sprintf("id-of-%d", i)}); fault != "" {
				return fault
			}
		}
	}
	for db := range differDBs {
		if fault := d.compareDatabase(db); fault != "" {
			return fmt.Sprintf("in the end, database %d: %s", db, fault)
		}
	}
	return compareWithRestoredReplica(r, d.ours.rep)
}

// runPipeline runs commands as one pipeline of client 0, and returns the first difference.
func (d *differ) runPipeline(commands ...[]string) string {
	for i, words := range commands {
		if fault := d.do(differStep{words: words, continuesPipeline: i+1 < len(commands)}); fault != "" {
			return fault
		}
	}
	return ""
}

// compareDatabase compares all keys of a database. It also copies each key to the other server with DUMP and RESTORE,
// and compares the copies.
func (d *differ) compareDatabase(db int) string {
	if fault := d.runPipeline([]string{"RESET"}, []string{"SELECT", strconv.Itoa(db)},
		[]string{"KEYS", "*"}); fault != "" {
		return fault
	}
	d.redis.do("SELECT", strconv.Itoa(db))
	keys, _ := parseReply(d.clients[0].do("KEYS", "*"))
	var here, there [][]string
	for _, key := range keys.elements {
		kind, to := d.typeOf(db, key.text), "copy of "+key.text
		theirs, _ := parseReply(d.redis.do("DUMP", key.text))
		ours, _ := parseReply(d.clients[0].do("DUMP", key.text))
		if got := d.clients[0].do("RESTORE", to, "0", theirs.text, "REPLACE"); got != "+OK\r\n" {
			return fmt.Sprintf("RESTORE of redis-server's DUMP %.200q: %q", theirs.text, got)
		}
		here = append(here, commandsToReadKey(kind, key.text)...)
		if !d.redis.canRestore(ours.text) {
			d.clients[0].do("DEL", to)
			continue
		}
		if want := d.redis.do("RESTORE", to, "0", ours.text, "REPLACE"); want != "+OK\r\n" {
			return fmt.Sprintf("redis-server restores the DUMP %.200q: %q", ours.text, want)
		}
		// Skip HyperLogLogs, because PFCOUNT of the copy may use a count that Redis has cached.
		if !strings.HasPrefix(key.text, "p") {
			there = append(there, commandsToReadKey(kind, to)...)
		}
	}
	return d.runPipeline(append(here, there...)...)
}

// commandsToReadKey returns the commands that read the complete value and the expiry time of a key.
func commandsToReadKey(kind, key string) [][]string {
	ttl := []string{"PEXPIRETIME", key}
	switch kind {
	case "string":
		if strings.HasPrefix(key, "p") {
			return [][]string{{"PFCOUNT", key}, ttl}
		}
		return [][]string{{"GET", key}, ttl}
	case "list":
		return [][]string{{"LRANGE", key, "0", "-1"}, ttl}
	case "set":
		return [][]string{{"SMEMBERS", key}, ttl}
	case "hash":
		return [][]string{{"HGETALL", key}, ttl}
	case "zset":
		return [][]string{{"ZRANGE", key, "0", "-1", "WITHSCORES"}, ttl}
	case "stream":
		return [][]string{{"XRANGE", key, "-", "+"}, {"XINFO", "STREAM", key}, {"XINFO", "GROUPS", key}, ttl}
	}
	return nil
}

// replay runs steps on empty servers, and returns the index of the first step that differs, with a description. The
// index is len(steps) if only the final state differs, and -1 if nothing differs.
func replay(t *testing.T, redis *oracle, steps []differStep) (int, string) {
	d := newDiffer(t, redis)
	defer d.close()
	for i, s := range steps {
		if fault := d.do(s); fault != "" {
			return i, fault
		}
	}
	if fault := d.compareFinalState(rand.New(rand.NewPCG(1, 1))); fault != "" {
		return len(steps) - 1, fault
	}
	return -1, ""
}

// shrink minimizes a failing list of steps. It removes ever smaller ranges of steps, as long as the rest still fails.
func shrink(steps []differStep, fault string, fails func([]differStep) (int, string)) ([]differStep, string) {
	deadline := time.Now().Add(30 * time.Second)
	for size := len(steps) / 2; size > 0 && time.Now().Before(deadline); {
		dropped := false
		for at := 0; at+size <= len(steps); {
			less := append(append([]differStep{}, steps[:at]...), steps[at+size:]...)
			if i, f := fails(less); i >= 0 && commandOfDifference(f) == commandOfDifference(fault) {
				steps = less[:i+1]
				fault = f
				dropped = true
				continue
			}
			at += size
		}
		if !dropped || size > len(steps) {
			size /= 2
		}
	}
	return steps, fault
}

// commandOfDifference returns the name of the command in the description of a difference.
func commandOfDifference(fault string) string {
	_, name, _ := strings.Cut(fault, `["`)
	name, _, _ = strings.Cut(name, `"`)
	return strings.ToLower(name)
}

// compareWithRestoredReplica applies the log to a second engine, which is restored from its own snapshot at random
// entries. It returns a description of the difference if the final snapshots of the two engines are not equal.
func compareWithRestoredReplica(r *rand.Rand, rep *stubReplica) string {
	replica := newEngineWithRealisticSeed()
	every := 1 + len(rep.log)/4
	for i, entry := range rep.log {
		if r.IntN(every) == 0 {
			again, err := engine.Restore(engine.DefaultOptions(), bytes.NewReader(snapshotOf(replica)))
			if err != nil {
				return fmt.Sprintf("entry %d: %v", i, err)
			}
			replica = again
		}
		if err := replica.Apply(entry, discardReplies{}); err != nil {
			return fmt.Sprintf("entry %d: %v", i, err)
		}
	}
	if !bytes.Equal(snapshotOf(rep.eng), snapshotOf(replica)) {
		return "a replica restored on the way has another snapshot"
	}
	return ""
}

func snapshotOf(e *engine.Engine) []byte {
	s := e.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		panic(err)
	}
	return b.Bytes()
}

// discardReplies discards the replies of an engine.
type discardReplies struct{}

func (discardReplies) Reply(int) engine.Reply      { return engine.Discard }
func (discardReplies) Done()                       {}
func (discardReplies) Blocked(int, uint64)         {}
func (discardReplies) Unblock(uint64) engine.Reply { return engine.Discard }

// newEngineWithRealisticSeed returns an engine with a random-looking hash seed, as real nodes have. With the small seed
// of newEngine, short keys have similar hashes, and WATCH mistakes the deletion of one key for the deletion of another.
func newEngineWithRealisticSeed() *engine.Engine {
	r := rand.New(rand.NewPCG(1, 1))
	return engine.New(engine.Options{HashSeed: [4]uint64{r.Uint64(), r.Uint64(), r.Uint64(), r.Uint64()}})
}

// rawConn is a client of redis-server.
type rawConn struct {
	net.Conn
	raw syscall.RawConn
	buf []byte
}

func dialRaw(t *testing.T, addr string) *rawConn {
	t.Helper()
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	raw, err := conn.(*net.TCPConn).SyscallConn()
	if err != nil {
		t.Fatal(err)
	}
	return &rawConn{Conn: conn, raw: raw}
}

// encode appends the RESP encoding of a command to b.
func encode(b []byte, words []string) []byte {
	head := func(kind byte, n int) {
		b = append(strconv.AppendInt(append(b, kind), int64(n), 10), "\r\n"...)
	}
	head('*', len(words))
	for _, w := range words {
		head('$', len(w))
		b = append(append(b, w...), "\r\n"...)
	}
	return b
}

func (c *rawConn) send(t *testing.T, b []byte) {
	if _, err := c.Write(b); err != nil {
		t.Fatal(err)
	}
}

// readAvailable appends the bytes that are available on the socket to c.buf, without blocking.
func (c *rawConn) readAvailable(t *testing.T) {
	t.Helper()
	var n int
	var err error
	for {
		if len(c.buf) == cap(c.buf) {
			c.buf = append(c.buf, make([]byte, max(4096, len(c.buf)))...)[:len(c.buf)]
		}
		if e := c.raw.Control(func(fd uintptr) { n, err = syscall.Read(int(fd), c.buf[len(c.buf):cap(c.buf)]) }); e != nil {
			t.Fatal(e)
		}
		switch {
		case errors.Is(err, syscall.EINTR):
		case errors.Is(err, syscall.EAGAIN):
			return
		case err != nil || n == 0:
			t.Fatalf("redis-server: %v after %q", err, c.buf)
		default:
			c.buf = c.buf[:len(c.buf)+n]
		}
	}
}

// waitForRedis waits until redis-server has run all commands sent so far, and has written up to 64 KB of replies to
// each client. It sends two PINGs, because Redis reads the second only after it has finished the event loop iteration
// of the first.
func (d *differ) waitForRedis() {
	// The deadline is long, because a busy machine may pause this process.
	if err := d.redis.conn.SetDeadline(time.Now().Add(10 * time.Minute)); err != nil {
		d.t.Fatal(err)
	}
	d.redis.do("PING")
	d.redis.do("PING")
}

// received returns the output of client i of redis-server. It waits until the expected number of complete replies has
// arrived.
func (d *differ) received(i, expected int) string {
	c := d.theirs[i]
	for range 1000 {
		c.readAvailable(d.t)
		if n, whole := countCompleteReplies(c.buf); whole && n >= expected {
			break
		}
		d.waitForRedis()
	}
	got := string(c.buf)
	c.buf = c.buf[:0]
	return got
}

// countCompleteReplies counts the replies in b, and reports whether the last one is complete.
func countCompleteReplies(b []byte) (n int, whole bool) {
	for len(b) > 0 {
		k := replyLen(b)
		if k == 0 {
			return n, false
		}
		b = b[k:]
		n++
	}
	return n, true
}

func countReplies(s string) int {
	n, _ := countCompleteReplies([]byte(s))
	return n
}

// These rules say how a reply may differ between Foxtail and the other server. Replies without a rule are compared byte
// for byte.
const (
	ruleAnyOrder      = iota + 1 // The elements may be in any order.
	rulePairsAnyOrder            // The pairs of elements may be in any order.
	ruleScan                     // The elements after the cursor may be in any order.
	ruleScanPairs
	ruleShapeOnly      // The elements are random, so only their number and types are compared.
	ruleTime           // The value is a TTL or an expiry time, which depends on the clock.
	ruleDouble         // Doubles are compared by value, because Redis 7.0 and 7.2 print them differently.
	ruleIgnoreIdleTime // The idle times in XPENDING and XREADGROUP CLAIM are ignored.
	ruleRoundedDouble  // The last digits of a distance may differ, because they depend on the math library.
	ruleNestedAnyOrder // The elements may be in any order, at every level of nesting.
	ruleGeoResults     // Geo results may be in any order, and their distances and coordinates are rounded.
)

var comparisonRules = map[string]int{
	"keys": ruleAnyOrder, "smembers": ruleAnyOrder, "sinter": ruleAnyOrder, "sunion": ruleAnyOrder,
	"sdiff": ruleAnyOrder, "spop": ruleAnyOrder, "function|list": ruleNestedAnyOrder,
	"pubsub|channels": ruleAnyOrder,
	"hkeys":           ruleAnyOrder, "hvals": ruleAnyOrder, "hgetall": rulePairsAnyOrder,
	"scan": ruleScan, "sscan": ruleScan, "hscan": ruleScanPairs, "zscan": ruleScanPairs,
	"srandmember": ruleShapeOnly, "hrandfield": ruleShapeOnly, "zrandmember": ruleShapeOnly,
	"ttl": ruleTime, "pttl": ruleTime, "expiretime": ruleTime, "pexpiretime": ruleTime,
	"httl": ruleTime, "hpttl": ruleTime, "hexpiretime": ruleTime, "hpexpiretime": ruleTime,
	"xpending": ruleIgnoreIdleTime, "xreadgroup": ruleIgnoreIdleTime,
	"geosearch": ruleGeoResults, "georadius": ruleGeoResults, "georadius_ro": ruleGeoResults,
	"georadiusbymember": ruleGeoResults, "georadiusbymember_ro": ruleGeoResults,
	"zincrby": ruleDouble, "zscore": ruleDouble, "zmscore": ruleDouble, "zadd": ruleDouble, "zrange": ruleDouble,
	"zrevrange": ruleDouble, "zrangebyscore": ruleDouble,
	"zrevrangebyscore": ruleDouble, "zpopmin": ruleDouble, "zpopmax": ruleDouble, "zmpop": ruleDouble,
	"bzmpop": ruleDouble, "bzpopmin": ruleDouble, "bzpopmax": ruleDouble,
	"zunion": ruleDouble, "zinter": ruleDouble, "zdiff": ruleDouble, "geodist": ruleDouble, "geopos": ruleDouble,
}

// negativeNaN removes the sign of a NaN. In Redis the sign depends on the CPU, while Foxtail always prints "-nan". The
// first pair handles MessagePack, where the length precedes the string.
var negativeNaN = strings.NewReplacer("\xa4-nan", "\xa3nan", "-nan", "nan")

// luaAddress matches the memory address that Lua prints for a table or function. Foxtail prints a counter instead.
var luaAddress = regexp.MustCompile(`(table|function): 0x[0-9a-f]{12}`)

// rewordedErrors pairs the error messages that another server words differently with Foxtail's messages.
var rewordedErrors = []struct{ theirs, ours *regexp.Regexp }{
	rewording("ERR Unbalanced (XREAD|'xread') list", "ERR Unbalanced 'xread(group)?' list"),
	rewording("ERR timeout is negative", "ERR timeout is out of range"),
	// The remaining messages are Valkey's.
	rewording("NOSCRIPT No matching script.$", "NOSCRIPT No matching script. Please"),
	rewording("(?s)ERR member .* does not exist", "ERR could not decode requested zset member"),
	rewording("ERR Command arguments must be", "ERR Lua redis lib command arguments must be"),
	rewording("ERR exactly one of BYRADIUS, BYBOX and BYPOLYGON", "ERR exactly one of BYRADIUS and BYBOX"),
}

func rewording(theirs, ours string) (r struct{ theirs, ours *regexp.Regexp }) {
	r.theirs, r.ours = regexp.MustCompile("^"+theirs), regexp.MustCompile("^"+ours)
	return r
}

// scriptName matches the name of the script in an error message. Valkey omits the name.
var scriptName = regexp.MustCompile(`script: \w+, on @`)

// reply is a parsed RESP value.
type reply struct {
	kind     byte
	text     string
	elements []reply
}

// parseReply parses a whole reply and returns what follows it.
func parseReply(s string) (reply, string) {
	line, rest, _ := strings.Cut(s, "\r\n")
	if line == "" {
		return reply{}, ""
	}
	v := reply{kind: line[0], text: line[1:]}
	n, _ := strconv.Atoi(v.text)
	switch v.kind {
	case '$', '=':
		if n >= 0 && n+2 <= len(rest) {
			v.text, rest = rest[:n], rest[n+2:]
		} else {
			v.kind = '_'
		}
	case '%':
		n *= 2
		fallthrough
	case '*', '~', '>':
		v.text = ""
		for range n {
			var e reply
			e, rest = parseReply(rest)
			v.elements = append(v.elements, e)
		}
	}
	return v, rest
}

// canonical formats a reply for comparison, without the parts that the rule allows to differ.
func (v reply) canonical(rule int) string {
	if v.elements == nil {
		switch {
		case rule == ruleTime && v.kind == ':' && len(v.text) > 2:
			return ":a time"
		case rule == ruleShapeOnly && (v.kind == '$' || v.kind == ','):
			return "a value"
		case (rule == ruleDouble || rule == ruleRoundedDouble) && (v.kind == '$' || v.kind == ','):
			if f, err := strconv.ParseFloat(v.text, 64); err == nil && !math.IsNaN(f) {
				digits := 17
				if rule == ruleRoundedDouble {
					digits = 12
				}
				return string(v.kind) + strconv.FormatFloat(f, 'g', digits, 64)
			}
		}
		return string(v.kind) + strconv.Quote(negativeNaN.Replace(v.text))
	}
	group, inner := 0, rule
	switch rule {
	case ruleAnyOrder, rulePairsAnyOrder:
		group, inner = rule, ruleDouble
	case ruleNestedAnyOrder:
		group = ruleAnyOrder
	case ruleGeoResults:
		group, inner = ruleAnyOrder, ruleRoundedDouble
	case ruleScan, ruleScanPairs:
		inner = rule - ruleScan + ruleAnyOrder
	case ruleIgnoreIdleTime:
		if len(v.elements) == 4 && v.elements[0].kind == '$' && v.elements[2].kind == ':' {
			v.elements[2].text = "idle"
		}
	}
	if v.kind == '%' && group == ruleAnyOrder {
		group = rulePairsAnyOrder
	}
	parts := make([]string, len(v.elements))
	for i, e := range v.elements {
		parts[i] = e.canonical(inner)
	}
	if group > 0 {
		parts = slices.Collect(func(yield func(string) bool) {
			for g := range slices.Chunk(parts, group) {
				if !yield(strings.Join(g, " ")) {
					return
				}
			}
		})
		slices.Sort(parts)
	}
	return string(v.kind) + "[" + strings.Join(parts, " ") + "]"
}

// commandName returns the key of a command in the map rules.
func commandName(words []string) string {
	name := strings.ToLower(words[0])
	if len(words) > 1 && (name == "object" || name == "pubsub" || name == "function") {
		name += "|" + strings.ToLower(words[1])
	}
	return name
}

// sameReply reports whether two replies to a command are equivalent. For EXEC, queued has the commands of the
// transaction.
func (p *product) sameReply(words []string, queued [][]string, got, want string) bool {
	if got == want {
		return true
	}
	got, want = luaAddress.ReplaceAllString(got, "$1: an address"), luaAddress.ReplaceAllString(want, "$1: an address")
	if got == want {
		return true
	}
	// Without arguments, Redis unsubscribes from the channels in hash table order.
	if strings.HasSuffix(strings.ToLower(words[0]), "unsubscribe") {
		return slices.Equal(normalizeUnsubscribe(got), normalizeUnsubscribe(want))
	}
	g, gotRest := parseReply(got)
	w, wantRest := parseReply(want)
	if gotRest != "" || wantRest != "" {
		return slices.Equal(sortedMessages(got), sortedMessages(want))
	}
	if strings.EqualFold(words[0], "exec") && g.kind == '*' && w.kind == '*' {
		if len(g.elements) != len(queued) || len(w.elements) != len(queued) {
			return false
		}
		for i := range queued {
			if !p.same(queued[i], g.elements[i], w.elements[i]) {
				return false
			}
		}
		return true
	}
	return p.same(words, g, w)
}

// normalizeUnsubscribe parses UNSUBSCRIBE replies. It returns the sorted channels, followed by the remaining
// subscription count of each reply.
func normalizeUnsubscribe(s string) (channels []string) {
	var counts []string
	for s != "" {
		var v reply
		if v, s = parseReply(s); len(v.elements) != 3 {
			return []string{s}
		}
		channels, counts = append(channels, v.elements[0].canonical(0)+v.elements[1].canonical(0)),
			append(counts, v.elements[2].canonical(0))
	}
	slices.Sort(channels)
	return append(channels, counts...)
}

// sortedMessages returns the replies and push messages in s, sorted, because the order of messages is undefined if
// several patterns match a channel.
func sortedMessages(s string) (all []string) {
	for s != "" {
		var v reply
		v, s = parseReply(s)
		all = append(all, v.canonical(0))
	}
	slices.Sort(all)
	return all
}

func (p *product) same(words []string, g, w reply) bool {
	if g.kind == '-' && w.kind == '-' && errorsDiffer(engine.Lookup([]byte(words[0]))) {
		return true
	}
	if strings.EqualFold(words[0], "xinfo") {
		// Foxtail lists the IDMP fields only if the stream has producers.
		if len(w.elements) == len(g.elements)+12 && w.elements[14].text == "idmp-duration" {
			w.elements = slices.Delete(w.elements, 14, 26)
		}
		for _, v := range []reply{g, w} {
			v.withoutFields("idle", "inactive")
			if !p.countsTrimmed() {
				v.withoutFields("entries-read", "lag")
			}
		}
		w.withoutNegativeLag()
	}
	rule := comparisonRules[commandName(words)]
	if rule == ruleScanPairs && hasAny(words, "NOVALUES", "NOSCORES") {
		rule = ruleScan
	}
	if rule == ruleDouble && len(words) > 1 && strings.HasPrefix(strings.TrimPrefix(words[1], "copy of "), "g") {
		rule = ruleRoundedDouble
	}
	return g.reword(w).canonical(rule) == w.canonical(rule)
}

// errorsDiffer reports whether the text of a command's errors is ignored. For commands added in Redis 7.4 or later,
// servers and versions disagree on the wording, and on which of two errors comes first.
func errorsDiffer(c *engine.Command) bool { return c != nil && c.Doc().Since >= "7.4" }

// withoutFields sets the values of the named fields to null, at all levels of a reply.
func (v reply) withoutFields(names ...string) {
	for i := range v.elements {
		if i%2 == 1 && slices.Contains(names, v.elements[i-1].text) {
			v.elements[i] = reply{kind: '_'}
		}
		v.elements[i].withoutFields(names...)
	}
}

// reword returns v with each error replaced by the other server's error in w, if the two are known to differ only in
// wording.
func (v reply) reword(w reply) reply {
	for _, r := range rewordedErrors {
		if w.kind == '-' && v.kind == '-' && r.theirs.MatchString(w.text) && r.ours.MatchString(v.text) {
			return w
		}
	}
	if v.kind == '-' && scriptName.ReplaceAllString(v.text, "script: on @") == w.text {
		return w
	}
	if len(v.elements) == len(w.elements) {
		for i := range v.elements {
			v.elements[i] = v.elements[i].reword(w.elements[i])
		}
	}
	return v
}
