package importer

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/search"
	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/access"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// verifier checks that the cluster has the same keys, functions and search indexes as an import source.
type verifier struct {
	report
	node    *master // the connection to the target cluster
	db      int
	batch   []value.RDBRecord
	same    int
	differs int
	compare comparer
	slackMs int64 // the tolerance for expiry times, in milliseconds

	sourceKeys keyHashes
	extra      int           // the number of keys that only the cluster has
	libraries  *client.Value // the cluster's reply to FUNCTION LIST, or nil before the source's first library
}

// shownMax is the maximum number of differences that are printed.
const shownMax = 20

func newVerifier(ctx context.Context, node *access.Node, r report) (*verifier, error) {
	m, err := dial(ctx, node)
	if err != nil {
		return nil, err
	}
	return &verifier{report: r, node: m, db: -1, sourceKeys: keyHashes{}}, nil
}

func (v *verifier) command([][]byte) error { return errNoCommands }
func (v *verifier) progress(int, int)      {}

func (v *verifier) record(r *value.RDBRecord) error {
	if r.Function != nil {
		return v.library(r.Function)
	}
	v.sourceKeys.add(r.DB, r.Key)
	if missing, err := v.missing(r); missing {
		return err
	}
	if r.DB != v.db || len(v.batch) == scanCount {
		if err := v.flush(); err != nil {
			return err
		}
		v.db = r.DB
	}
	v.batch = append(v.batch, *r)
	return nil
}

// library compares the code of a library of functions in the source with the code in the cluster.
func (v *verifier) library(code []byte) error {
	if v.libraries == nil {
		replies, err := v.node.ask([]string{"FUNCTION", "LIST", "WITHCODE"})
		if err != nil {
			return err
		}
		v.libraries = &replies[0]
	}
	has := func(field, want string) bool {
		return slices.ContainsFunc(v.libraries.Elems, func(l client.Value) bool { return l.Field(field).Str == want })
	}

	name := libraryName(code)
	what := fmt.Sprintf("library %q", name)
	switch {
	case v.libraries.IsError():
		return v.leaveOut(what+" of the cluster", v.libraries.Str)
	case has("library_code", string(code)):
		v.same++
	case has("library_name", name):
		v.differ(what + " has different code")
	default:
		v.differ(what + " is missing")
	}
	return nil
}

// index compares the definition and aliases of a search index in the source with those in the cluster.
func (v *verifier) index(x *index) error {
	if _, err := v.askIn(x.db); err != nil {
		return err
	}
	here, err := v.node.index(x.db, x.name)
	switch {
	case err != nil:
		return err
	case here == nil:
		v.differ(x.String() + " is missing")
	case !sameDefinition(x, here):
		v.differ(x.String() + " has a different definition")
	case !x.hidesAliases && !here.hidesAliases && !slices.Equal(x.aliases, here.aliases):
		v.differ(x.String() + " has different aliases")
	default:
		v.same++
	}
	return nil
}

// sameDefinition reports whether two search indexes have equivalent definitions. It normalizes them first, because
// servers differ in which defaults they show.
func sameDefinition(a, b *index) bool {
	plain := func(x *index) [][]byte {
		args := x.definition()
		if d, err := search.ParseCreate(args, nil); err == nil {
			return d.Args()
		}
		return args
	}
	return slices.EqualFunc(plain(a), plain(b), bytes.Equal)
}

func (v *verifier) differ(text string) {
	v.differs++
	if v.differs <= shownMax {
		v.log(text)
	}
}

// askIn sends commands to a database of the cluster. A refused SELECT is an error, because the replies would describe
// another database.
func (v *verifier) askIn(db int, commands ...[]string) ([]client.Value, error) {
	replies, err := v.node.ask(append([][]string{{"SELECT", strconv.Itoa(db)}}, commands...)...)
	if err != nil {
		return nil, err
	}
	if replies[0].IsError() {
		return nil, fmt.Errorf("database %d: %s", db, replies[0].Str)
	}
	return replies[1:], nil
}

// expiryMarginMs is how long before its expiry time a key may be missing, because the leader's clock may be ahead.
const expiryMarginMs = 2000

// flush compares the values and expiry times of the batched keys with the cluster.
func (v *verifier) flush() error {
	if len(v.batch) == 0 {
		return nil
	}
	var commands [][]string
	for i := range v.batch {
		key := string(v.batch[i].Key)
		commands = append(commands, []string{"DUMP", key}, []string{"PEXPIRETIME", key})
	}
	replies, err := v.askIn(v.db, append(commands, []string{"TIME"})...)
	if err != nil {
		return err
	}
	nowMs, err := unixMs(replies[len(commands)])
	if err != nil { // The user may lack the permission for TIME.
		nowMs = time.Now().UnixMilli()
	}
	v.compare.dueMs = nowMs + expiryMarginMs

	for i := range v.batch {
		r := &v.batch[i]
		dump, until := replies[2*i], replies[2*i+1]
		what := ""
		switch {
		case dump.IsError():
			return fmt.Errorf("key %q: %s", r.Key, dump.Str)
		case until.IsError():
			return fmt.Errorf("key %q: %s", r.Key, until.Str)
		case (dump.Null || until.Int == -2) && r.UntilMs != 0 && r.UntilMs <= nowMs+expiryMarginMs:
			continue // the key has expired since the source was read
		case dump.Null && len(v.compare.read(r.Value, true)) == 0:
			continue // all fields of the key have expired
		case dump.Null:
			what = "is missing"
		case !v.sameDeadline(max(until.Int, 0), r.UntilMs):
			what = "has a different expiry time"
		case !v.compare.same(r.Value, []byte(dump.Str)):
			what = "has a different value"
		default:
			v.same++
			continue
		}
		v.differ(fmt.Sprintf("key %q in database %d %s", r.Key, r.DB, what))
	}
	v.batch = v.batch[:0]
	return nil
}

// sameDeadline reports whether two expiry times, in Unix milliseconds, agree within the tolerance. Zero means no
// expiry, and matches only zero.
func (v *verifier) sameDeadline(a, b int64) bool {
	return a == b || a != 0 && b != 0 && max(a-b, b-a) <= v.slackMs
}

// end prints the totals. It returns an error if there was any difference.
func (v *verifier) end() error {
	if v.extra > 0 {
		v.log(fmt.Sprintf("only in the cluster: %d keys, which an earlier import may have left", v.extra))
	}
	v.log(fmt.Sprintf("the same: %d; different: %d", v.same, v.differs))
	if v.differs > 0 {
		return fmt.Errorf("%d keys differ", v.differs)
	}
	return nil
}

// comparer compares DUMP payloads by their logical contents, because one value can have several encodings.
type comparer struct {
	engine.Sink // receives the events of the private engine
	state       *engine.Engine
	fault       bool
	dueMs       int64 // fields and members that expire by this Unix time may be gone on one side, and are ignored
}

func (c *comparer) same(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	if x, y := vectorSetOf(a), vectorSetOf(b); x != nil && y != nil {
		return sameVectorSets(x, y)
	}
	counts := !isOldStream(a) && !isOldStream(b)
	return bytes.Equal(c.read(a, counts), c.read(b, counts))
}

// isOldStream reports whether a DUMP payload is a stream in the format before Redis 7.0, which lacks the entries-added
// and entries-read counters.
func isOldStream(payload []byte) bool {
	const oldStream = 15
	return len(payload) > 0 && payload[0] == oldStream
}

// read returns a canonical form of the value in a DUMP payload, with sets and hashes sorted. A stream's counters are
// included only if counts is true.
func (c *comparer) read(payload []byte, counts bool) []byte {
	if c.state == nil {
		c.state = engine.New(engine.DefaultOptions())
		c.Sink = engine.NoClients
	}
	key := []byte("k")
	var b engine.BatchWriter
	b.Command(0, [][]byte{[]byte("RESTORE"), key, []byte("0"), payload, []byte("REPLACE")})
	c.fault = false
	err := c.state.Apply(engine.Entry{Index: c.state.Applied() + 1, Seed: 1, Data: b.Bytes()}, c)
	if err != nil || c.fault {
		return payload
	}
	kind := c.view("TYPE", "k").Str
	reads := map[string][]string{
		"string": {"GET", "k"}, "list": {"LRANGE", "k", "0", "-1"}, "set": {"SMEMBERS", "k"}, "hash": {"HGETALL", "k"},
		"zset": {"ZRANGE", "k", "0", "-1", "WITHSCORES"}, "stream": {"XINFO", "STREAM", "k", "FULL", "COUNT", "0"},
		"ReJSON-RL": {"JSON.GET", "k"}, "MBbloom--": {"DUMP", "k"}, "trietype0": {"DUMP", "k"},
	}
	if reads[kind] == nil {
		return payload
	}

	v := c.view(reads[kind]...)
	if !counts {
		v = withoutCounts(v)
	}
	switch kind {
	case "set":
		return c.sortedWithExpiry(v.Elems, 1, "SPEXPIRETIME", "MEMBERS")
	case "hash":
		return c.sortedWithExpiry(v.Elems, 2, "HPEXPIRETIME", "FIELDS")
	}
	return fmt.Append(nil, kind, v)
}

// sortedWithExpiry returns the canonical form of a set or hash, which is empty if all entries have expired. Each entry
// consists of size elements. The command and its keyword read the expiry times of entries.
func (c *comparer) sortedWithExpiry(elems []client.Value, size int, command, keyword string) []byte {
	var entries [][]byte
	for page := range slices.Chunk(elems, size*scanCount) {
		request := []string{command, "k", keyword, strconv.Itoa(len(page) / size)}
		for entry := range slices.Chunk(page, size) {
			request = append(request, entry[0].Str)
		}
		times := c.view(request...).Elems

		for i := range len(page) / size {
			if untilMs := times[i].Int; untilMs < 0 || untilMs > c.dueMs {
				entries = append(entries, fmt.Append(nil, page[i*size:(i+1)*size], untilMs))
			}
		}
	}

	slices.SortFunc(entries, bytes.Compare)
	return bytes.Join(entries, nil)
}

// withoutCounts removes from a reply to XINFO STREAM FULL the fields that streams before Redis 7.0 lack.
func withoutCounts(v client.Value) client.Value {
	var kept []client.Value
	for i := 0; i < len(v.Elems); i++ {
		switch v.Elems[i].Str {
		case "entries-added", "max-deleted-entry-id", "recorded-first-entry-id", "entries-read", "lag":
			i++ // its value
		default:
			kept = append(kept, withoutCounts(v.Elems[i]))
		}
	}
	v.Elems = kept
	return v
}

func (c *comparer) view(args ...string) client.Value {
	v, err := client.ReadReply(bufio.NewReader(bytes.NewReader(wire.Ask(c.state, 0, args...))), 0)
	if err != nil {
		panic("importer: a reply that was written here can't be read: " + err.Error())
	}
	return v
}

// Reply implements engine.Sink. It returns a reply writer that only records whether RESTORE has failed.
func (c *comparer) Reply(int) engine.Reply { return faultReply{engine.Discard, c} }

type faultReply struct {
	engine.Reply
	c *comparer
}

// Err records that the payload could not be restored.
func (r faultReply) Err(engine.Error) { r.c.fault = true }
