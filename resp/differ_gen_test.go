package resp

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	osexec "os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// differStep is one step of a differential test: a command that one client sends to both servers.
type differStep struct {
	client            int
	words             []string
	awaitsExpiry      bool // The test pauses after this step, so that the command's key expires.
	continuesPipeline bool // The client's next command is pipelined with this one.
	isBlind           bool // The pipeline is generated in advance, without looking at its replies.
}

// commandGenerator generates random commands from the command table. It follows the syntax in COMMAND DOCS, chooses
// values by the name of each argument, and chooses keys by the type that they currently hold.
type commandGenerator struct {
	r      *rand.Rand
	server *product
	// typeOf returns the current type of a key in a database.
	typeOf   func(db int, key string) string
	commands []*engine.Command
	// blocked reports whether a client is waiting in a blocking command.
	blocked    func(client int) bool
	dbOf       func(client int) int // returns the database that the client has selected
	inMulti    [differClients]bool
	isWatching [differClients]bool
	db         [differClients]int
	queue      []differStep // steps that are already generated and run next
	lastID     int          // the last entry ID that consume has used in its stream

	pipelineClient int // the client that is sending the current pipeline
	pipelineLeft   int // the number of commands left in that pipeline
	isBlind        bool
}

// differProtos is the RESP version of each client. Only the clients from index firstBlockingClient on may send commands
// that block.
var differProtos = [differClients]int{2, 3, 2, 3, 2}

const (
	differClients       = 5
	firstBlockingClient = 2
	differDBs           = 3
)

// notCompared lists the commands whose replies legitimately differ between two servers, with the reason for each.
var notCompared = map[string]string{
	"randomkey": "a random key", "restore-asking": "part of Redis Cluster",
	"memory|usage":    "tells how memory is laid out",
	"object|idletime": "counts from the last read there", "object|freq": "counts by chance",
	"object|refcount": "tells how Redis shares memory",
	"object|encoding": "7.2 has listpacks where 7.0 has not: compared apart from this",
	"dbsize":          "counts expired keys until they are found",
	"dump":            "compared by being restored", "restore": "the same", "debug|sleep": "takes its time",
	"script|debug":  "begins a debugger",
	"function|dump": "compared by being restored", "function|restore": "the same",
	"function|stats": "names engines' memory", "script|kill": "depends on the moment",
	"function|kill": "the same", "xgroup|help": "each server has its own words", "xinfo|help": "the same",
	"function|help": "the same", "script|help": "the same", "object|help": "the same",
	"clusterscan": "Valkey has it only in a cluster",
}

func newCommandGenerator(r *rand.Rand, server *product) *commandGenerator {
	g := &commandGenerator{r: r, server: server}
	for _, c := range engine.Commands() {
		g.add(c)
	}
	return g
}

// keyPrefixByGroup gives two command groups their own key prefixes, so that other commands do not touch their keys.
// Redis caches a count in the header of a HyperLogLog, and the geo commands interpret any score as a position.
var keyPrefixByGroup = map[string]string{"hyperloglog": "p", "geo": "g"}

// rareCommands lists the commands that are generated seldom, because they delete the data that other commands work on.
var rareCommands = map[string]bool{"flushall": true, "flushdb": true, "swapdb": true, "del": true, "unlink": true,
	"script|flush": true, "function|flush": true, "function|delete": true}

func (g *commandGenerator) add(c *engine.Command) {
	if notCompared[c.Name] != "" || !g.server.hasCommand(c) {
		return
	}
	times := 4
	if rareCommands[c.Name] {
		times = 1
	}
	if group := c.Doc().Group; group == "stream" || group == "sorted-set" {
		times += 2
	}
	for range times {
		g.commands = append(g.commands, c)
	}
}

func (g *commandGenerator) pick(s ...string) string { return s[g.r.IntN(len(s))] }
func (g *commandGenerator) oneIn(n int) bool        { return g.r.IntN(n) == 0 }

// next returns the next step, which is either queued or newly generated.
func (g *commandGenerator) next() differStep {
	var s differStep
	if len(g.queue) > 0 {
		s = g.queue[0]
		g.queue = g.queue[1:]
	} else {
		if g.pipelineLeft <= 0 || g.blocked(g.pipelineClient) {
			g.pipelineLeft = 1
			g.isBlind = false
			if !g.oneIn(2) {
				g.pipelineLeft, g.isBlind = 2+g.r.IntN(16), g.oneIn(3)
			}
			g.pipelineClient = g.r.IntN(differClients)
			for g.blocked(g.pipelineClient) {
				g.pipelineClient = g.r.IntN(differClients)
			}
		}
		s = (differStep{})
		if g.pipelineLeft == 1 {
			s = g.commandUnderWatch(g.pipelineClient)
		}
		if s.words == nil {
			s = g.step(g.pipelineClient)
		}
	}
	g.pipelineLeft--
	if s.awaitsExpiry {
		g.pipelineLeft = 0
	}
	s.continuesPipeline, s.isBlind = !s.awaitsExpiry && (g.pipelineLeft > 0 || len(g.queue) > 0), g.isBlind
	return s
}

// commandUnderWatch generates a command, together with a WATCH and a transaction of another client that reveal whether
// the command modified one of its keys. The result has no words if no other client can do the watching.
func (g *commandGenerator) commandUnderWatch(client int) differStep {
	watcher := g.r.IntN(differClients)
	if g.inMulti[client] || watcher == client || g.inMulti[watcher] || g.isWatching[watcher] || g.blocked(watcher) {
		return differStep{}
	}
	g.isWatching[watcher] = true // This makes unfit reject commands that differ under WATCH.
	s := g.step(client)
	g.isWatching[watcher] = false
	var args [][]byte
	for _, w := range s.words {
		args = append(args, []byte(w))
	}
	keys := [][]byte(nil)
	c := engine.Lookup(args[0])
	if c != nil && c.Sub != nil && len(args) > 1 {
		c = engine.LookupSub(c, args[1])
	}
	if c != nil && c.Flags&engine.Write != 0 {
		keys, _ = c.KeysOf(args, nil)
	}
	if g.inMulti[client] || len(keys) == 0 {
		return s
	}
	steps := []differStep{{words: []string{"SELECT", strconv.Itoa(g.db[client])}},
		{words: []string{"WATCH", string(keys[g.r.IntN(len(keys))])}}}
	steps = append(steps, differStep{words: []string{"MULTI"}}, differStep{words: []string{"EXEC"}})
	for i := range steps {
		steps[i].client = watcher
	}
	once := append([]differStep{s}, g.queue...)
	steps = slices.Insert(steps, 2, once...)
	if g.oneIn(2) && !s.awaitsExpiry { // Repeat the command, because the second run often modifies nothing.
		steps = append(once, steps...)
	}
	g.queue = steps[1:]
	return steps[0]
}

func (g *commandGenerator) step(client int) differStep {
	if !g.isBlind && !g.inMulti[client] {
		g.db[client] = g.dbOf(client)
	}
	do := func(words ...string) differStep { return differStep{client: client, words: words} }
	switch n := g.r.IntN(200); {
	case g.inMulti[client] && n < 30:
		g.inMulti[client], g.isWatching[client] = false, false
		if n < 4 {
			return do("DISCARD")
		}
		return do(g.pick("EXEC", "exec"))
	case n < 6:
		g.inMulti[client] = true
		return do("MULTI")
	case n < 9:
		if g.inMulti[client] && n > 6 { // WATCH inside MULTI is an error, so it is generated less often there.
			break
		}
		g.isWatching[client] = true
		return do("WATCH", g.key(client, ""), g.key(client, ""))
	case n == 9:
		g.isWatching[client] = g.isWatching[client] && g.inMulti[client]
		return do("UNWATCH")
	case n < 12:
		g.db[client] = g.r.IntN(differDBs)
		return do("SELECT", strconv.Itoa(g.db[client]))
	case n < 22:
		return do(g.script(client)...)
	case n < 24 && !g.inMulti[client]:
		return g.expireKey(client)
	case n < 30 && g.firstBlockedClient() >= 0:
		return do("CLIENT", "UNBLOCK", fmt.Sprintf("id-of-%d", g.firstBlockedClient()), g.pick("TIMEOUT", "ERROR"))
	case n < 33:
		return do(g.bulkInsert(client)...)
	case n < 36 && !g.isBlind:
		return do(g.pubsub(client)...)
	case n > 36 && n < 45 && !g.anyWatch() && g.firstBlockedClient() < 0:
		return do(g.streamGroupCommand(client)...)
	case n == 45 && g.server.documents(engine.Lookup([]byte("geosearch")), "BYPOLYGON"):
		return do(g.polygonSearch(client)...)
	case n == 36:
		return do(g.sessionCommand()...)
	}
	words := g.command(client, nil)
	if len(g.queue) == 0 {
		words = g.mutate(words)
	}
	return do(words...)
}

func (g *commandGenerator) anyWatch() bool {
	for i := range g.isWatching {
		if g.isWatching[i] || g.inMulti[i] {
			return true
		}
	}
	return false
}

func (g *commandGenerator) firstBlockedClient() int {
	for i := firstBlockingClient; i < differClients; i++ {
		if g.blocked(i) {
			return i
		}
	}
	return -1
}

// expireKey returns a step that makes a key expire before the following step.
func (g *commandGenerator) expireKey(client int) differStep {
	key := g.key(client, "")
	expire := differStep{client: client, words: []string{"PEXPIRE", key, "1"}}
	if g.oneIn(3) {
		expire.words = []string{"SET", key, "short", "PX", "1"}
	}
	expire.awaitsExpiry = true
	return expire
}

// bulkInsert returns a command that adds many elements to one key, so that the key changes its encoding.
func (g *commandGenerator) bulkInsert(client int) []string {
	n := 1 + g.r.IntN(20)
	if g.oneIn(2) {
		n = 20 + g.r.IntN(700)
	}
	kind := g.pick("list", "hash", "set", "zset", "intset", "lex")
	words := []string{map[string]string{"list": "RPUSH", "hash": "HSET", "set": "SADD", "zset": "ZADD",
		"intset": "SADD", "lex": "ZADD"}[kind], g.key(client, strings.TrimPrefix(kind, "int"))}
	if kind == "lex" {
		words[1] = "x" + strconv.Itoa(g.r.IntN(3))
	}
	base := g.r.IntN(500)
	for i := range n {
		switch kind {
		case "hash":
			words = append(words, "f"+strconv.Itoa(base+i), strconv.Itoa(i))
		case "zset":
			words = append(words, strconv.Itoa(g.r.IntN(50)), "f"+strconv.Itoa(base+i))
		case "lex":
			words = append(words, "0", g.value())
		case "intset":
			words = append(words, strconv.Itoa(base+i))
		default:
			words = append(words, "f"+strconv.Itoa(base+i))
		}
	}
	return words
}

// streamGroupCommand returns a command for a capped stream with a consumer group. Independent random commands would
// rarely build such a stream.
func (g *commandGenerator) streamGroupCommand(client int) []string {
	if g.server.isRedisFrom(808) && !g.server.foxtail && !g.anyWatch() && g.oneIn(2) {
		return g.streamReferenceCommands(client)
	}
	g.lastID++
	id := func(back int) string { return strconv.Itoa(max(g.lastID-back, 1)) }
	switch n := g.r.IntN(10); {
	case n < 1:
		return []string{"XGROUP", "CREATE", "s0", "g", "0", "MKSTREAM"}
	case n < 5:
		return []string{"XADD", "s0", "MAXLEN", strconv.Itoa(1 + g.r.IntN(6)), id(0), "f", g.value()}
	case n < 6:
		return []string{"XDEL", "s0", id(g.r.IntN(5))}
	case n < 8:
		return []string{"XINFO", "GROUPS", "s0"}
	}
	read := []string{"XREADGROUP", "GROUP", "g", "alice", "COUNT", g.pick("1", "2", "9"), "STREAMS", "s0", ">"}
	g.queue = append(g.queue, differStep{client: client, words: read})
	// BeforeIt explains why the consumer is created first.
	return []string{"XGROUP", "CREATECONSUMER", "s0", "g", "alice"}
}

// polygonSearch returns a GEOADD, and queues a polygon search around the added points. A search with purely random
// arguments would rarely find a point.
func (g *commandGenerator) polygonSearch(client int) []string {
	points := func(words []string, n int, named bool) []string {
		for range n {
			words = append(words, fmt.Sprintf("%.3f", g.r.Float64()*50-20), fmt.Sprintf("%.3f", g.r.Float64()*60-10))
			if named {
				words = append(words, "f"+strconv.Itoa(g.r.IntN(40)))
			}
		}
		return words
	}
	key := g.key(client, "geo")
	n := 3 + g.r.IntN(5)
	search := points([]string{"GEOSEARCH", key, "WITHDIST", "BYPOLYGON", strconv.Itoa(n)}, n, false)
	g.queue = append(g.queue, differStep{client: client, words: search})
	return points([]string{"GEOADD", key}, 8, true)
}

func (g *commandGenerator) pubsub(client int) []string {
	channel := func() string { return "c" + strconv.Itoa(g.r.IntN(3)) }
	switch g.r.IntN(10) {
	case 0:
		if differProtos[client] == 3 && client < firstBlockingClient {
			if g.inMulti[client] { // In a transaction, a second reply would break the array of EXEC.
				return []string{"SUBSCRIBE", channel()}
			}
			return []string{g.pick("SUBSCRIBE", "SSUBSCRIBE"), channel(), channel()}
		}
	case 1:
		if differProtos[client] == 3 && client < firstBlockingClient {
			return []string{"PSUBSCRIBE", g.pick("c*", "c[01]", "?1")}
		}
	case 2:
		if g.inMulti[client] { // Name one channel, because Redis replies to several in hash table order.
			return strings.Fields(g.pick("UNSUBSCRIBE c0", "PUNSUBSCRIBE c*", "SUNSUBSCRIBE c0"))
		}
		return []string{g.pick("UNSUBSCRIBE", "PUNSUBSCRIBE", "SUNSUBSCRIBE")}
	case 3:
		return []string{"PUBSUB", g.pick("NUMSUB", "SHARDNUMSUB"), channel(), channel()}
	case 4:
		return []string{"PUBSUB", "NUMPAT"}
	}
	// Redis 7.0 sends a publisher its own message before the reply, and 7.2 after it, so this client does not publish.
	if client < firstBlockingClient {
		return []string{"PUBSUB", "CHANNELS"}
	}
	return []string{g.pick("PUBLISH", "SPUBLISH"), channel(), g.value()}
}

// sessionCommand returns a random command that the session handles without the engine. Some of these commands are
// invalid.
func (g *commandGenerator) sessionCommand() []string {
	return strings.Fields(g.pick("PING", "PING x", "ECHO x", "ECHO", "CLIENT SETNAME n", "CLIENT GETNAME",
		"CLIENT NO-EVICT on", "SELECT 99", "SELECT x", "EXEC x", "DISCARD x",
		"NOSUCH a b", "COMMAND GETKEYS MSET a 1 b 2", "COMMAND GETKEYS EVAL x 1 k", "COMMAND COUNT x", "GET",
		"CLIENT TRACKINGINFO", "READONLY x", "ASKING x", "WAIT x 0", "OBJECT NOSUCH k", "XGROUP"))
}

// command returns a random command from the engine's table. If only is not nil, the command must satisfy it.
func (g *commandGenerator) command(client int, only func(*engine.Command) bool) []string {
	for {
		c := g.commands[g.r.IntN(len(g.commands))]
		blocks := c.Flags&engine.Blocking != 0 && c.Doc().Group != "stream" // XREAD blocks only with BLOCK.
		if blocks && (g.isBlind || client < firstBlockingClient && !g.inMulti[client]) || only != nil && !only(c) {
			continue
		}
		b := argumentBuilder{commandGenerator: g, client: client, cmd: c, countIndex: -1}
		b.out = append(b.out, strings.Split(c.Name, "|")...)
		b.args(c.Doc().Args)
		b.useEqualScoresKey()
		if !g.server.foxtail && b.isIncomparable() || g.server.disagreesOn(b.out) {
			continue
		}
		if g.oneIn(8) {
			b.out[0] = strings.ToUpper(b.out[0])
		}
		g.queuePrerequisites(client, b.out)
		if len(g.queue) > 0 && only == nil { // queuePrerequisites has queued commands that must run first.
			g.queue = append(g.queue, differStep{client: client, words: b.out})
			b.out = g.queue[0].words
			g.queue = g.queue[1:]
		}
		return b.out
	}
}

// queuePrerequisites queues the commands that must precede w for both servers to agree. SORT needs resetErrnoCommand. A
// stream command needs XGROUP CREATECONSUMER on Redis 7.0, which unlike 7.2 does not create a consumer that receives no
// entries.
func (g *commandGenerator) queuePrerequisites(client int, w []string) {
	create := func(key, group, consumer string) {
		g.queue = append(g.queue,
			differStep{client: client, words: []string{"XGROUP", "CREATECONSUMER", key, group, consumer}})
	}
	switch name := strings.ToLower(w[0]); {
	case !g.server.isBefore72() && strings.HasPrefix(name, "x"):
	case name == "sort" || name == "sort_ro":
		g.queue = append(g.queue, differStep{client: client, words: resetErrnoCommand})
	case (name == "xclaim" || name == "xautoclaim") && len(w) > 3:
		create(w[1], w[2], w[3])
	case name == "xreadgroup" && len(w) > 3:
		for i, a := range w {
			if strings.EqualFold(a, "streams") {
				for _, key := range w[i+1 : i+1+(len(w)-i-1)/2] {
					create(key, w[2], w[3])
				}
				break
			}
		}
	}
}

// resetErrnoCommand is a command that resets errno in Redis, and is sent before each SORT. Redis refuses a numeric SORT
// if errno still says that an earlier number, even one in a Lua script, was out of range.
var resetErrnoCommand = []string{"GEORADIUS_RO", "nokey", "0", "0", "1", "m"}

// mutate occasionally makes a command invalid, to compare error replies.
func (g *commandGenerator) mutate(w []string) []string {
	if broken := g.corrupt(w); !g.server.disagreesOn(broken) {
		return broken
	}
	return w
}

func (g *commandGenerator) corrupt(w []string) []string {
	name := strings.ToLower(w[0])
	// Some commands stay intact, among them those that accept more arguments in Redis 7.2 than in 7.0.
	if !g.oneIn(40) || len(w) < 2 || name == "spop" || name == "xgroup" || g.usesOwnKeys(w) ||
		strings.HasSuffix(name, "rank") || strings.HasSuffix(name, "scan") {

		return w
	}
	i := 1 + g.r.IntN(len(w)-1)
	w = append([]string{}, w...)
	switch g.r.IntN(4) {
	case 0:
		return w[:i]
	case 1:
		return append(w, g.pick("extra", "1", "COUNT", "WITHSCORES", "LIMIT", "GET"))
	case 2:
		w[i] = g.pick("", "nan", "-1", "0", "abc", "inf", "9223372036854775808", "-9223372036854775808",
			"9223372036854775807", "1.5x", "-0", "+1", " 1", "1e3", "0x10")
		// Redis 7.0 accepts such a large BLOCK or RANK value, but 7.2 refuses it.
		if (strings.HasPrefix(name, "xread") || name == "lpos") && len(w[i]) > 18 {
			w[i] = "x"
		}
	case 3:
		key := g.key(g.r.IntN(differClients), "")
		if !strings.HasPrefix(w[i], "x") { // Keep the keys with equal scores that lexical has chosen.
			w[i] = key
		}
	}
	return w
}

func (g *commandGenerator) usesOwnKeys(w []string) bool {
	c := engine.Lookup([]byte(w[0]))
	return c == nil || keyPrefixByGroup[c.Doc().Group] != ""
}

// key returns a random key, usually one that currently holds a value of the type kind.
func (g *commandGenerator) key(client int, kind string) string {
	if p := keyPrefixByGroup[kind]; p != "" {
		return p + strconv.Itoa(g.r.IntN(3))
	}
	k := "k" + strconv.Itoa(g.r.IntN(7))
	if kind == "stream" && g.oneIn(5) {
		return "s0"
	}
	if kind == "" || g.oneIn(8) {
		return k
	}
	for range 6 {
		if t := g.typeOf(g.db[client], k); t == kind || t == "none" && g.oneIn(4) {
			return k
		}
		k = "k" + strconv.Itoa(g.r.IntN(7))
	}
	return k
}

func (g *commandGenerator) value() string {
	switch g.r.IntN(14) {
	case 0:
		return strings.Repeat(g.pick("x", "ab", "long "), g.r.IntN(100))
	case 1, 2:
		return strconv.FormatInt(int64(g.r.Uint64())>>g.r.IntN(64), 10)
	case 3:
		return ""
	case 4:
		return g.pick("1.5", "0.1", "-2.25e3", "abc\r\n\x00\xff", "1e400", "nan", "3.0", "+5", " 7",
			"10000000000000000000000")
	case 5, 6, 7:
		return strconv.Itoa(g.r.IntN(300) - 50)
	}
	return "f" + strconv.Itoa(g.r.IntN(15))
}

// argumentBuilder generates the arguments of one command.
type argumentBuilder struct {
	*commandGenerator
	client     int
	cmd        *engine.Command
	out        []string
	countIndex int // the index in out of a count argument such as numkeys, or -1
	keyCount   int // the number of keys in the last list of keys
}

func (b *argumentBuilder) args(as []engine.Arg) {
	for i := range as {
		b.arg(&as[i])
	}
}

func (b *argumentBuilder) arg(a *engine.Arg) {
	if !b.server.hasArgument(b.cmd, *a) || a.Optional && b.r.IntN(5) > 1 {
		return
	}
	times := 1
	switch {
	case !a.Multiple:
	// Generate one ID or weight for each key.
	case (a.Name == "id" || a.Name == "weight") && b.keyCount > 0 && !b.oneIn(30):
		times = b.keyCount
	case b.oneIn(3):
		times += b.r.IntN(3)
	}
	for i := range times {
		if a.Token != "" && (i == 0 || a.MultipleToken) {
			token := a.Token
			if b.oneIn(10) {
				token = strings.ToLower(token)
			}
			b.out = append(b.out, token)
		}
		switch a.Type {
		case "pure-token":
		case "block":
			b.args(a.Args)
		case "oneof":
			lacks := func(a engine.Arg) bool { return !b.server.hasArgument(b.cmd, a) }
			known := slices.DeleteFunc(slices.Clone(a.Args), lacks)
			b.arg(&known[b.r.IntN(len(known))])
		case "key":
			kind := b.cmd.Doc().Group
			if t := typeOfGroup[kind]; t != "" {
				kind = t
			}
			b.out = append(b.out, b.key(b.client, kind))
		default:
			if isCount(a) {
				b.countIndex = len(b.out)
			}
			b.out = append(b.out, b.word(a))
		}
	}
	if a.Type == "key" {
		b.keyCount = times
	}
	if a.Multiple && b.countIndex >= 0 {
		if !b.oneIn(30) {
			b.out[b.countIndex] = strconv.Itoa(times)
		}
		b.countIndex = -1
	}
}

// isCount reports whether an argument says how many keys, fields or the like follow.
func isCount(a *engine.Arg) bool { return strings.HasPrefix(a.Name, "num") && a.Name != "num-matches" }

var typeOfGroup = map[string]string{"string": "string", "bitmap": "string", "list": "list", "hash": "hash",
	"set": "set", "sorted-set": "zset", "stream": "stream"}

// useEqualScoresKey makes a BYLEX command use a sorted set whose scores are all equal, because the reply is undefined
// for any other.
func (b *argumentBuilder) useEqualScoresKey() {
	switch name := b.cmd.Name; {
	case strings.HasSuffix(name, "bylex") || name == "zlexcount":
		b.out[1] = "x" + strconv.Itoa(b.r.IntN(3))
	case slices.ContainsFunc(b.out, func(w string) bool { return strings.EqualFold(w, "bylex") }):
		source := 1
		if name == "zrangestore" {
			source = 2
		}
		b.out[source] = "x" + strconv.Itoa(b.r.IntN(3))
	}
}

// isIncomparable reports whether the generated command must be skipped, because its result may differ between the
// servers, either randomly or by design.
func (b *argumentBuilder) isIncomparable() bool {
	has := func(word string) bool {
		return bytes.Contains(bytes.ToUpper([]byte(" "+strings.Join(b.out, " ")+" ")), []byte(" "+word+" "))
	}
	if b.cmd.Flags&engine.DenyOOM != 0 && b.cmd.Flags&engine.Write != 0 && strings.Contains(b.cmd.Name, "store") &&
		b.mayOverwriteAwaitedKey(b.out[1]) {
		return true
	}
	if b.cmd.Flags&engine.Blocking != 0 && b.keyCount > 1 && !b.server.isBefore72() && !b.inMulti[b.client] &&
		(b.cmd.Doc().Group != "stream" || has("BLOCK")) {
		// Since 7.2, Redis checks all keys of a blocked call again when it wakes the call. Foxtail checks only the key
		// that woke the call.
		return true
	}
	switch b.cmd.Name {
	case "xinfo|consumers": // The reply has different fields since Redis 7.2.
		return b.server.isBefore72()
	case "ltrim": // An LTRIM that removes nothing aborts a WATCH in Redis, but not in Valkey.
		return b.server.valkey && b.anyWatch()
	case "hsetex": // The servers disagree on whether an expiry time in the past modifies the key.
		return b.anyWatch() && !b.server.isRedisFrom(808)
	case "vadd", "vrem", "vsetattr": // in Redis, a module's write aborts a WATCH even if it changes nothing
		return b.anyWatch()
	case "copy":
		return b.mayOverwriteAwaitedKey(b.out[2])
	case "expire", "pexpire": // GT and LT compare times, and the servers' clocks may differ by a millisecond.
		return has("GT") || has("LT")
	case "sort", "sort_ro": // The order is undefined for a set, and for elements whose BY weights are equal strings.
		kind := b.typeOf(b.db[b.client], b.out[1])
		return has("BY") && (has("ALPHA") || b.isBlind || b.inMulti[b.client] || kind == "set" ||
			kind == "zset" && has("ALPHA")) || has("STORE") && b.mayOverwriteAwaitedKey(b.out[len(b.out)-1])
	case "spop": // Without a large count, SPOP removes random members.
		return len(b.out) < 3
	case "scan", "sscan", "hscan", "zscan": // Only a scan that completes in one call is comparable.
		return !has("COUNT")
	case "swapdb": // In Foxtail, SWAPDB aborts every WATCH in both databases (docs/reference/compatibility.md).
		return b.anyWatch()
	case "xackdel", "xnack", "xcfgset", "xdelex", "xidmprecord": // Redis does not report these commands to WATCH.
		return b.anyWatch()
	case "xsetid", "xack", "xclaim", "xautoclaim", "xgroup|create", "xgroup|setid", "xgroup|destroy",
		"xgroup|createconsumer", "xgroup|delconsumer":
		// Redis does not report these commands to WATCH: docs/reference/compatibility.md.
		return b.anyWatch()
	case "bitfield": // In Redis, a failed write still extends the string, but does not abort a WATCH.
		return has("FAIL") && b.anyWatch()
	// An automatic ID depends on the clock. If the new entry is trimmed immediately, Redis 7.0 sends a blocked client
	// an empty list.
	case "xadd":
		return has("*") || b.firstBlockedClient() >= 0 && (has("MINID") || has("MAXLEN"))
	case "xread", "xreadgroup":
		return has("BLOCK") && (b.isBlind || b.client < firstBlockingClient) || has("GROUP") && b.anyWatch()
	case "xinfo|stream": // The reply to FULL has different fields since Redis 7.2.
		return has("FULL")
	case "georadius", "georadiusbymember", "geosearch", "geosearchstore", "georadius_ro", "georadiusbymember_ro":
		return has("ANY") // With ANY, each server may return different matches.
	}
	return false
}

// mayOverwriteAwaitedKey reports whether a command may overwrite an existing key while a client is blocked. Redis does
// not wake a blocked client when a value replaces another one.
func (b *argumentBuilder) mayOverwriteAwaitedKey(key string) bool {
	return b.firstBlockedClient() >= 0 && (b.isBlind || b.inMulti[b.client] || b.typeOf(b.db[b.client], key) != "none")
}

func (b *argumentBuilder) word(a *engine.Arg) string {
	c := b.cmd
	if c.Name == "bitop" && b.server.documents(c, "ANDOR") && b.oneIn(2) {
		return b.pick("DIFF", "DIFF1", "ANDOR", "ONE")
	}
	for _, name := range []string{c.Name + ":" + a.Name, c.Doc().Group + ":" + a.Name, a.Name} {
		if list := argWords[name]; list != nil {
			return b.pick(list...)
		}
	}
	if isCount(a) {
		return b.pick(argWords["numkeys"]...)
	}
	switch a.Name {
	case "member", "element", "value", "member1", "member2", "arg":
		return b.value()
	case "field":
		return "f" + strconv.Itoa(b.r.IntN(15))
	case "serialized-value":
		return "x"
	}
	switch a.Type {
	case "integer":
		return strconv.Itoa(b.r.IntN(24) - 8)
	case "double":
		return b.pick("1", "0", "-1.5", "3.25", "inf", "-inf", "1e300", "0.1", "-1e-7", "123456789012345678", "10", "2")
	case "pattern":
		return b.pick("*", "k*", "f1*", "f?", "[1-3]*", "nothing", "f[^1]*", "\\f*")
	}
	return b.value()
}

// farFutureMs and farFutureSec are a Unix time in the distant future, so keys with this expiry time never expire during
// a test.
var (
	farFutureMs  = strconv.FormatInt(4_000_000_000_000, 10)
	farFutureSec = strconv.FormatInt(4_000_000_000, 10)
)

// argWords lists the values that the generator uses for an argument. The map key is "command:argument",
// "group:argument" or "argument", tried in that order.
var argWords = map[string][]string{
	// SET gets no valid time in the past, because WATCH would notice the removal of the key later than in Redis
	// (docs/reference/compatibility.md).
	"set:unix-time-seconds":      {farFutureSec, "4000000001", "0", "-5"},
	"set:unix-time-milliseconds": {farFutureMs, "4000000000001", "0", "-5"},

	"milliseconds":           {"10000000", "100000000", "500000000", "0", "-1", "9223372036854775807"},
	"seconds":                {"10000", "100000", "500000", "0", "-1", "9223372036854775807"},
	"expire:seconds":         {"10000", "100000", "500000", "0", "-1", "50000"},
	"unix-time-seconds":      {farFutureSec, farFutureSec, "4000000001", "1", "0", "-5"},
	"unix-time-milliseconds": {farFutureMs, farFutureMs, "4000000000001", "1", "0", "-5"},
	"timeout":                {"0", "10000", "9000.5", "-1", "x"},
	"stream:milliseconds":    {"0", "10000000", "-1", "x"},
	"cursor":                 {"0", "0", "0", "x"},
	"scan:count":             {"100000"},
	"hscan:count":            {"100000"},
	"sscan:count":            {"100000"},
	"zscan:count":            {"100000"},
	"scan:type":              {"string", "list", "zset", "HASH", "x"},
	"db":                     {"0", "1", "2", "-1", "x", "99"},
	"index1":                 {"0", "1", "2", "-1", "x", "99"},
	"index2":                 {"0", "1", "2", "-1", "x", "99"},
	"spop:count":             {"100000", "0", "100000", "-1"},

	"destination-db":  {"0", "1", "2", "-1", "x", "99"},
	"numkeys":         {"1", "2", "0", "-1", "x", "10"},
	"setrange:offset": {"0", "1", "5", "100", "-1", "536870912"},
	"bitmap:offset": {
		"0", "1", "2", "7", "8", "9", "15", "16", "23", "31", "63", "64", "65", "100", "-1", "4294967296", "#0",
		"#1", "#7",
	},
	"bitmap:encoding": {"u1", "u2", "i2", "u8", "i8", "i5", "u13", "i64", "u63", "u32", "i16", "i1", "u64", "i65", "x"},
	"bitmap:value":    {"0", "1", "1", "0", "-1", "2"},
	"bitfield:value": {
		"0", "1", "-1", "3", "100", "255", "256", "-128", "-200", "9223372036854775807", "-9223372036854775808",
		"65535", "12345678901",
	},
	"bitop:operation": {"AND", "or", "XOR", "NOT", "x"},
	"increment":       {"1", "-1", "10", "9223372036854775807", "-9223372036854775808", "3", "0"},

	"incrbyfloat:increment":  {"1", "0.1", "-2.5", "1e17", "3.0e5", "inf", "-1e-7", "123456789012345678", "nan"},
	"hincrbyfloat:increment": {"1", "0.1", "-2.5", "1e17", "3.0e5", "inf", "-1e-7", "123456789012345678", "nan"},
	"zincrby:increment":      {"1", "0.1", "-2.5", "1e17", "3.0e5", "inf", "-inf", "nan", "2"},

	"sorted-set:score": {
		"1", "2", "3", "-1", "0", "1.5", "-2.25", "inf", "-inf", "100", "4096", "0.1", "1e3", "10", "nan", "x",
	},
	"sorted-set:min": {
		"1", "(1", "2", "(2", "-inf", "+inf", "(inf", "0", "1.5", "-5", "-", "+", "[f1", "(f1", "[f", "(f9", "[2",
		"x",
	},
	"sorted-set:max":   {"3", "(3", "10", "-inf", "+inf", "(inf", "100", "+", "[f5", "(f9", "[zz", "(", "x"},
	"sorted-set:start": {"0", "1", "-3", "(1", "-inf", "+inf", "2", "[f1", "(f1", "-", "+", "-100"},
	"sorted-set:stop":  {"-1", "1", "5", "(10", "+inf", "100", "[f9", "+", "-", "-2"},
	"weight":           {"1", "2", "0.5", "-1", "0", "inf", "x"},

	"stream:id": {
		"1-1", "2-0", "3-1", "5-0", "5-*", "7-7", "9-*", "0-0", "0", "x", "1-", "10-1", "12", "30-*", "31-*",
		"40-*", "30-1", "30-2", "31-0", "5-1", ">", "$", "18446744073709551615-*", "1-1-1",
	},
	"xadd:id": {
		"1-1", "2-0", "5-*", "5-*", "7-7", "9-*", "9-*", "30-*", "30-*", "30-*", "31-*", "40-*", "0-0", "x", "12",
	},
	"xreadgroup:id": {">", ">", ">", ">", "0", "5-0", "30-1", "x", "$"},
	"stream:start": {
		"-", "-", "+", "1-1", "(1-1", "2", "(2", "5", "30", "(30-1", "30-20", "(", "(-", "0", "x",
	},
	"stream:end": {
		"+", "+", "+", "-", "5", "(5-0", "9", "30", "31", "(31", "(+", "(0-0", "(18446744073709551615", "x",
	},
	"stream:count":             {"1", "2", "5", "100", "0", "-1", "10"},
	"threshold":                {"0", "1", "2", "5", "20", "50", "100", "5-0", "30-2", "31", "-1"},
	"groupname":                {"g", "g", "g", "h"},
	"group":                    {"g", "g", "g", "h"},
	"consumer":                 {"alice", "bob", "carol"},
	"consumername":             {"alice", "bob", "carol"},
	"xclaim:min-idle-time":     {"0", "0", "100000", "x", "-1"},
	"xautoclaim:min-idle-time": {"0", "0", "100000", "x"},
	// These idle times claim nothing, because the order of claimed entries depends on the clock.
	"xreadgroup:min-idle-time": {"100000", "100000", "-1", "x"},
	"xpending:min-idle-time":   {"0", "100000"},
	"ms":                       {"0", "100000"},
	"last-id":                  {"50-0", "50-1", "x"},
	"max_deleted_entry_id":     {"0-0", "5-0", "30-1"},
	"entries_added":            {"0", "5", "100", "-1"},
	"entries_read":             {"0", "5", "-1", "-2"},

	"longitude": {"13.361389", "15.087269", "0", "-122.4", "2.35", "-74", "181", "60.25", "14.5"},
	"latitude":  {"38.115556", "37.502669", "0", "37.7", "48.85", "40.7", "86", "-33.5", "38.2"},
	"radius":    {"1", "100", "200", "1000", "3000", "0", "0.001", "-1", "x"},
	"width":     {"1", "100", "1000", "3000", "-1"},
	"height":    {"1", "100", "1000", "3000", "-1"},
	"geo:count": {"1", "3", "0", "100"},

	"sort:pattern":    {"k*", "k*->f1", "nokey*", "k*->", "#", "w*", "*"},
	"sort_ro:pattern": {"k*", "k*->f1", "nokey*", "k*->", "#", "w*", "*"},
	"generic:offset":  {"0", "1", "3", "-1", "x"}, "generic:count": {"1", "2", "-1", "0", "10"},
	"ifdeq-digest": {"2d06800538d394c2", "0123456789ABCDEF"}, "ifdne-digest": {"2d06800538d394c2", "0123456789ABCDEF"},

	"len":         {"0", "1", "10", "-1"},
	"limit":       {"0", "1", "5", "-1", "x"},
	"num-matches": {"0", "1", "2", "-1"},
	"rank":        {"1", "-1", "2", "-2", "0"},

	"sha1": {
		"e0e1f9fabfc9d4800c877a703b823ac0578ff8db", "x", "0000000000000000000000000000000000000000",
	},
	"script": {
		"return 1", "return redis.call('ping')", "return {KEYS, ARGV}", "return redis.sha1hex('x')",
		"x", "return redis.call('incr', KEYS[1])",
	},
	"function":             {"count", "COUNT", "peek", "fail", "nofunction"},
	"library-name":         {"lib", "other", "x"},
	"library-name-pattern": {"lib", "l*", "x"},
	"function-code": {
		testLibrary, "#!lua name=other\nredis.register_function('other', function() return 1 end)", "x",
		"#!lua name=bad\nx",
	},
}

// largeValueGenerator generates commands for a comparison with another Foxtail binary. Unlike commandGenerator, it
// includes commands with random or unordered replies, and builds values that are too large for the compact encodings.
type largeValueGenerator struct {
	*commandGenerator
	node *oracle
}

// nodeSpecificCommands lists the engine commands that largeValueGenerator skips: those whose replies describe the
// server process, and those that only nodes may send.
var nodeSpecificCommands = []string{
	"function|stats", "function|kill", "script|kill", "script|debug", "ft.info", "vinfo", "ft._relay", "ft._relaywrite",
}

func newLargeValueGenerator(r *rand.Rand, node *oracle) *largeValueGenerator {
	g := &commandGenerator{r: r, server: node.product, blocked: func(int) bool { return false }}
	g.typeOf = func(_ int, key string) string { return strings.Trim(node.do("TYPE", key), "+\r\n") }
	g.inMulti[0] = true // The generator produces blocking commands for client 0 only inside MULTI.
	for _, c := range engine.Commands() {
		if c.Do == nil || c.Flags&engine.Admin != 0 || slices.Contains(nodeSpecificCommands, c.Name) ||
			strings.HasSuffix(c.Name, "|help") || !node.documents(c, c.Name) {
			continue
		}
		g.commands = append(g.commands, c)
		if !rareCommands[c.Name] && largeKeys[c.Doc().Group] != "" {
			g.commands = append(g.commands, slices.Repeat([]*engine.Command{c}, 7)...)
		}
	}
	return &largeValueGenerator{g, node}
}

// largeKeys maps each command group to the placeholder (see largeValueGenerator.word) for keys with large values of
// that type.
var largeKeys = map[string]string{
	"string": "B", "bitmap": "B", "hyperloglog": "P", "hash": "H", "list": "L", "set": "S", "sorted-set": "Z",
	"geo": "G", "stream": "X", "generic": "A",
}

// largeCommands has templates of valid commands that work on large values. A one-letter word is a placeholder (see
// largeValueGenerator.word), "a|b" is a random choice, and the words after * are repeated up to 3000 times. BYLEX
// ranges use a key with equal scores, because their result is undefined for any other.
var largeCommands = []string{
	"SET B b", "APPEND B b", "SETRANGE B o b", "SETBIT B o 0|1", "BITCOUNT B i i BYTE|BIT", "BITCOUNT B",
	"BITPOS B 0|1 i i BYTE|BIT", "BITPOS B 0|1", "BITOP AND|OR|XOR|DIFF|DIFF1|ANDOR|ONE B B B", "BITOP NOT B B",
	"BITOP AND|OR|XOR|DIFF|ONE B B B B", "BITFIELD B INCRBY u13|i64|u8 o i GET i7|u63 o", "GETRANGE B i i",
	"PFADD P * r", "PFADD P * r", "PFADD P r", "PFCOUNT P", "PFCOUNT P P", "PFMERGE P P P", "GET P", "DEL P",
	"HSET H * m v", "HSET H * m n", "HDEL H * m", "HMGET H * m", "HGETALL|HKEYS|HVALS H", "HINCRBY H m i",
	"HRANDFIELD H i WITHVALUES", "HSCAN H 0 COUNT c", "HPEXPIRE H 20|90000 FIELDS 3 m m m",
	"RPUSH|LPUSH L * m", "RPUSH L * n", "RPUSH L * v", "LRANGE L i i", "LINDEX L i", "LSET L i v", "LTRIM L 2 i",
	"LINSERT L BEFORE|AFTER m v", "LREM L i m", "LPOS L m RANK 1|-1|2 COUNT 0|2", "LPOP|RPOP L c",
	"SORT L|S|Z", "SORT L|S|Z ALPHA DESC|ASC LIMIT c c", "SORT L|S|Z ALPHA STORE L", "SORT L|S DESC LIMIT 0 c",
	"SORT L|S BY w*|nosort GET # GET w*", "SORT L|S BY w* ALPHA", "MSET * w n",
	"SADD S * m", "SADD S * n", "SREM S * m", "SREM S * n", "SMEMBERS S", "SPOP S c", "SRANDMEMBER S i",
	"SINTER|SUNION|SDIFF S S", "SINTERSTORE|SUNIONSTORE|SDIFFSTORE S S S", "SUNION|SDIFF|SINTER S S S",
	"SINTERCARD|SUNIONCARD|SDIFFCARD 2 S S LIMIT c", "SSCAN S 0 COUNT c", "SPEXPIRE S 20|90000 MEMBERS 2 m n",
	"ZADD Z * s m", "ZADD Z * 0 m", "ZADD Z GT|LT|NX|XX CH * s m", "ZREM Z * m", "ZINCRBY Z s m", "ZRANK|ZREVRANK Z m",
	"ZRANGE|ZREVRANGE Z i i WITHSCORES", "ZRANGEBYSCORE Z s s WITHSCORES LIMIT c c", "ZCOUNT Z s s",
	"ZADD lex * 0 m", "ZREMRANGEBYLEX lex [f1|(f3 [f4|+", "ZRANGEBYLEX lex [f1|- (f5|+ LIMIT c c",
	"ZLEXCOUNT lex [f2|- [f7|+",
	"ZRANGESTORE Z Z i i", "ZRANGESTORE Z Z s s BYSCORE REV LIMIT 0 c",
	"ZREMRANGEBYRANK Z i i", "ZREMRANGEBYSCORE Z s s", "ZPOPMIN|ZPOPMAX Z c", "ZRANDMEMBER Z i WITHSCORES",
	"ZUNIONSTORE|ZINTERSTORE Z 2 Z Z|S WEIGHTS s s AGGREGATE SUM|MIN|MAX", "ZUNIONSTORE|ZINTERSTORE|ZDIFFSTORE Z 2 Z Z",
	"ZUNION|ZINTER|ZDIFF 3 Z Z|S Z WITHSCORES", "ZINTERCARD 2 Z Z", "ZSCAN Z 0 COUNT c",
	"GEOADD G * x y m", "GEOSEARCH G FROMLONLAT x y BYRADIUS c km ASC|DESC WITHDIST WITHCOORD WITHHASH",
	"GEOSEARCH G FROMMEMBER m BYBOX c c km COUNT c ANY|ASC|DESC", "GEORADIUS G x y c km|mi", "GEODIST G m m",
	"GEOSEARCHSTORE G|Z G FROMLONLAT x y BYRADIUS c km", "GEOSEARCHSTORE Z G FROMLONLAT x y BYBOX c c km STOREDIST",
	"GEOPOS|GEOHASH G m m m", "EVAL fillStream 1 X c v", "XADD X MAXLEN ~|= c e m v", "XRANGE X - + COUNT c",
	"XREVRANGE X + - COUNT c", "XTRIM X MAXLEN ~|= c", "XGROUP CREATE X g 0", "XPENDING X g - + c",
	"XREADGROUP GROUP g alice|bob COUNT c STREAMS X >|0", "XAUTOCLAIM X g bob 0 0 COUNT c", "XINFO STREAM X FULL",
	"EVAL thinStream 1 X c XACK|XDEL", "DUMP A", "DUMP A", "OBJECT ENCODING A", "MEMORY USAGE A", "MEMORY USAGE A",
	"COPY A copy REPLACE", "RESTORE copy 0 d REPLACE", "DUMP copy", "MEMORY USAGE copy", "OBJECT ENCODING copy",
	"PEXPIRE A 20|90000", "DEL A", "SCAN 0 MATCH w1*|*1|?[0-2] COUNT c", "RANDOMKEY", "FCALL count|peek 1 counter",
}

var largeScripts = map[string]string{
	"fillStream": `for i = 1, tonumber(ARGV[1]) do redis.call('XADD', KEYS[1], '*', 'f' .. i % 50, ARGV[2]) end`,
	"thinStream": `for i, e in ipairs(redis.call('XRANGE', KEYS[1], '-', '+', 'COUNT', ARGV[1])) do
		if i % 3 == 0 and ARGV[2] == 'XDEL' then redis.call('XDEL', KEYS[1], e[1])
		elseif i % 3 == 0 then redis.call('XACK', KEYS[1], 'g', e[1]) end end`,
}

// words returns the next random command.
func (g *largeValueGenerator) words() []string {
	defer func() { g.queue = nil }()
	switch n := g.r.IntN(20); {
	case n < 8:
		return g.expand(g.pick(largeCommands...))
	case n == 8:
		return g.bulkInsert(0)
	case n == 9:
		return g.script(0)
	case n < 14:
		return g.enlarge(g.command(0, func(*engine.Command) bool { return true }))
	}
	return g.mutate(g.command(0, func(*engine.Command) bool { return true }))
}

// enlarge replaces the keys of a generated command with keys that hold large values.
func (g *largeValueGenerator) enlarge(words []string) []string {
	kind := largeKeys[rowOf(words).Doc().Group]
	for i, w := range words {
		if kind != "" && len(w) == 2 && strings.Contains("kpg", w[:1]) && w[1] <= '9' {
			words[i] = g.word(kind)
		}
	}
	return words
}

func (g *largeValueGenerator) expand(command string) (words []string) {
	head, tail, _ := strings.Cut(command, " * ")
	for _, w := range slices.Concat(strings.Fields(head), slices.Repeat(strings.Fields(tail), 1+g.amount(3000))) {
		words = append(words, g.word(g.pick(strings.Split(w, "|")...)))
	}
	return words
}

// amount returns a number below limit, which is often small or near the limit of an encoding.
func (g *largeValueGenerator) amount(limit int) int {
	if g.oneIn(4) {
		return min(limit-1, 1<<(3+g.r.IntN(7))-2+g.r.IntN(4))
	}
	return g.r.IntN(1 + limit>>g.r.IntN(8))
}

// word returns a random value for a placeholder of largeCommands. Any other word is returned unchanged.
func (g *largeValueGenerator) word(w string) string {
	switch w {
	case "A":
		return g.word(g.pick("B", "P", "H", "L", "S", "Z", "G", "X"))
	case "B", "P", "H", "L", "S", "Z", "G", "X":
		return w + strconv.Itoa(g.r.IntN(4))
	case "b":
		return g.bitmap()
	case "c":
		return strconv.Itoa(g.amount(600))
	case "d":
		payload, _ := parseReply(g.node.do("DUMP", g.word("A")))
		return payload.text
	case "e":
		return "*"
	case "i":
		return strconv.Itoa(g.amount(3000) * (1 - 2*g.r.IntN(2)))
	case "m":
		return "f" + strconv.Itoa(g.amount(3000))
	case "n":
		return strconv.Itoa(g.amount(3000) - 5)
	case "o":
		return strconv.Itoa(g.amount(200_000))
	case "r":
		return strconv.Itoa(g.r.Int())
	case "s":
		return strconv.FormatFloat(float64(g.amount(3000)-20)/float64(1+g.r.IntN(4)), 'g', -1, 64)
	case "v":
		return g.value()
	case "w":
		return "w" + strconv.Itoa(g.r.IntN(100))
	case "x":
		return fmt.Sprintf("%.5f", 10+5*g.r.Float64())
	case "y":
		return fmt.Sprintf("%.5f", 50+5*g.r.Float64())
	}
	if script, ok := largeScripts[w]; ok {
		return script
	}
	return w
}

// bitmap returns random bytes, or a run of zeros or ones with few exceptions.
func (g *largeValueGenerator) bitmap() string {
	b := []byte(strings.Repeat(g.pick("\x00", "\xff"), 1+g.amount(40_000)))
	for range []int{0, 1, 5, len(b)}[g.r.IntN(4)] {
		b[g.r.IntN(len(b))] = byte(g.r.Uint32())
	}
	return string(b)
}

var differServer = flag.String("differ-server", "",
	"the Redis or Valkey that random commands are compared with; default: redis-server or valkey-server on PATH")

// startDifferServer starts the server that -differ-server names, or else the redis-server or valkey-server on PATH. It
// skips the test if neither is installed.
func startDifferServer(t *testing.T) *oracle {
	t.Helper()
	if *differServer != "" {
		return startOracleAt(t, *differServer)
	}
	for _, name := range []string{"redis-server", "valkey-server"} {
		if path, err := osexec.LookPath(name); err == nil {
			return startOracleAt(t, path)
		}
	}
	t.Skip("neither redis-server nor valkey-server is installed")
	return nil
}

// product describes the kind and version of the reference server, which determine the commands and options that a test
// can send to it.
type product struct {
	valkey  bool
	foxtail bool // The reference is another Foxtail binary, so every reply must match.
	version int  // 704 for 7.4
	oracle  *oracle
	docs    map[string]string // replies of COMMAND DOCS, in upper case
	arities map[string]int
}

var versionField = regexp.MustCompile(`(redis|valkey)_version:(\d+)\.(\d+)`)

func productOf(o *oracle) *product {
	p := &product{oracle: o, docs: map[string]string{}, arities: map[string]int{}}
	// Valkey reports redis_version and then valkey_version, so the last match wins.
	for _, m := range versionField.FindAllStringSubmatch(o.do("INFO", "server"), -1) {
		major, _ := strconv.Atoi(m[2]) // The pattern matches only digits, so Atoi cannot fail.
		minor, _ := strconv.Atoi(m[3])
		p.valkey = m[1] == "valkey"
		p.version = major*100 + minor
	}
	return p
}

// isBefore72 reports whether the server is older than Redis 7.2. The replies of such a server differ most from
// Foxtail's.
func (p *product) isBefore72() bool { return p.version < 702 }

// countsTrimmed reports whether the server's consumer groups count stream entries that were trimmed before they were
// read.
func (p *product) countsTrimmed() bool { return p.isRedisFrom(800) }

// isRedisFrom reports whether the server is Redis, not Valkey, in the given version or a later one.
func (p *product) isRedisFrom(version int) bool { return !p.valkey && p.version >= version }

// documents reports whether the server's COMMAND DOCS reply for c contains the word.
func (p *product) documents(c *engine.Command, word string) bool {
	if _, asked := p.docs[c.Name]; !asked {
		p.docs[c.Name] = strings.ToUpper(p.oracle.do("COMMAND", "DOCS", c.Name))
	}
	return strings.Contains(p.docs[c.Name], "\n"+strings.ToUpper(word)+"\r")
}

// hasCommand reports whether the server supports a command. A "since" version below 1.0 marks a command of Foxtail's
// own.
func (p *product) hasCommand(c *engine.Command) bool {
	return c.Doc().Since >= "1" && p.documents(c, c.Name)
}

// hasArgument reports whether the server supports an argument of a command. For a choice, one supported alternative is
// enough.
func (p *product) hasArgument(c *engine.Command, a engine.Arg) bool {
	switch {
	case a.Token != "":
		return p.documents(c, a.Token)
	case a.Type == "oneof":
		return slices.ContainsFunc(a.Args, func(a engine.Arg) bool { return p.hasArgument(c, a) })
	case a.Type == "block":
		return p.hasArgument(c, a.Args[0])
	}
	return true
}

// canRestore reports whether the server's RESTORE accepts the RDB version of a payload from Foxtail's DUMP.
func (p *product) canRestore(payload string) bool {
	switch payload[len(payload)-10] {
	case 11:
		return !p.isBefore72()
	case 12:
		return p.isRedisFrom(704)
	}
	return true
}

// hasAny reports whether words contains any of the options, ignoring case.
func hasAny(words []string, options ...string) bool {
	return slices.ContainsFunc(options, func(option string) bool { return indexAfter(words, option) > 0 })
}

// indexAfter returns the index that follows word in words, ignoring case, or 0 if the word is absent.
func indexAfter(words []string, word string) int {
	return 1 + slices.IndexFunc(words, func(w string) bool { return strings.EqualFold(w, word) })
}

// rowOf returns the entry of the command table for a command or subcommand, or nil.
func rowOf(words []string) *engine.Command {
	c := engine.Lookup([]byte(words[0]))
	if c != nil && c.Sub != nil && len(words) > 1 {
		return engine.LookupSub(c, []byte(words[1]))
	}
	return c
}

func fitsArity(words []string) bool {
	c := rowOf(words)
	return c != nil && c.ArityOK(len(words))
}

// acceptsArity reports whether the server's arity for a command allows the given number of words.
func (p *product) acceptsArity(c *engine.Command, words int) bool {
	if _, asked := p.arities[c.Name]; !asked {
		if info, _ := parseReply(p.oracle.do("COMMAND", "INFO", c.Name)); len(info.elements[0].elements) > 1 {
			// The text is an integer reply, so Atoi cannot fail.
			p.arities[c.Name], _ = strconv.Atoi(info.elements[0].elements[1].text)
		}
	}
	return (&engine.Command{Arity: p.arities[c.Name]}).ArityOK(words)
}

// disagreesOn reports whether Redis versions and Valkey reply differently to a command, and Foxtail follows a server
// other than this one.
func (p *product) disagreesOn(w []string) bool {
	c := rowOf(w)
	if c == nil || p.foxtail {
		return false
	}
	// The arities differ if only one of the two servers has an option.
	if p.acceptsArity(c, len(w)) != c.ArityOK(len(w)) {
		return true
	}
	word := func(name string) string { // word returns the value that follows an option.
		if at := indexAfter(w, name); at > 0 && at < len(w) {
			return w[at]
		}
		return ""
	}
	switch name := c.Name; {
	// Redis 8.0 and Valkey 8 do not accept these strings as scores.
	case hasAny(w, "0x10", " 1") && c.Doc().Group == "sorted-set":
		return p.version >= 800 && !p.isRedisFrom(808)
	case slices.Contains(w, "9223372036854775807") && c.Doc().Group == "hash" && errorsDiffer(c):
		return p.valkey // Valkey allows later expiry times for hash fields.
	case hasAny(w, "ENTRIESREAD", "ENTRIESADDED"): // Redis 8.0 does not cap entries-read at entries-added.
		return p.countsTrimmed() && !p.isRedisFrom(802)
	case name == "bitcount" && len(w) == 3: // Foxtail, like Valkey, accepts a start without an end.
		return !p.valkey
	case name == "bitcount" && len(w) > 3: // Redis 7.0 checks the key before the range.
		return p.isBefore72() && !bitRange.MatchString(strings.Join(w[2:], " "))
	case name == "bitpos" && len(w) > 3:
		return p.isBefore72() && !bitRange.MatchString(strings.Join(w[3:], " "))
	// Redis 7.4 counts a negative offset from the end.
	case strings.HasPrefix(name, "zr") && strings.HasPrefix(word("LIMIT"), "-"):
		return !p.isBefore72() && !p.isRedisFrom(808)
	case name == "lrem" && hasAny(w, "-9223372036854775808"): // Redis 8.2 and later refuse this count.
		return p.isRedisFrom(802)
	// Redis stores an infinite norm, and Foxtail refuses the DUMP of such a vector.
	case name == "vadd" && hasAny(w, "FP32"):
		return overflowsNorm(word("FP32"))
	case name == "scan": // Valkey refuses an unknown type, where Redis finds no key
		return p.valkey && word("TYPE") == "x"
	// The servers disagree on whether they check the expiry time or the key first.
	case name == "getex" || name == "hsetex":
		time := cmp.Or(word("EX"), word("PX"), word("EXAT"), word("PXAT"))
		return p.valkey && hasAny(w, "EX", "PX", "EXAT", "PXAT") && !saneTime.MatchString(time)
	// Foxtail sorts an empty element as 0, but the newest servers refuse it as not a number.
	case name == "sort" || name == "sort_ro":
		return p.version > 800 && !hasAny(w[min(2, len(w)):], "ALPHA")
	// The servers disagree on whether they check the digest or the key first.
	case hasAny(w, "IFDEQ", "IFDNE"):
		return len(cmp.Or(word("IFDEQ"), word("IFDNE"))) != 16
	}
	return false
}

// overflowsNorm reports whether the sum of the squares of a vector may exceed the range of a float32.
func overflowsNorm(vector string) bool {
	for b := []byte(vector); len(b) >= 4; b = b[4:] {
		if f := math.Float32frombits(binary.LittleEndian.Uint32(b)); !(math.Abs(float64(f)) < 1e17) {
			return true
		}
	}
	return false
}

var (
	bitRange = regexp.MustCompile(`^(?i)(0|-?[1-9]\d{0,9})( (0|-?[1-9]\d{0,9})( bit| byte)?)?$`)
	saneTime = regexp.MustCompile(`^[1-9]\d{0,14}$`)
)

// testLibrary is the Lua library that the generated commands load with FUNCTION LOAD and call with FCALL.
const testLibrary = `#!lua name=lib
redis.register_function('count', function(keys, args) return redis.call('INCR', keys[1] or 'none') end)
redis.register_function{function_name='peek', callback=function(keys, args) return {redis.call('TYPE', keys[1] or 'none'), args} end, flags={'no-writes'}, description='looks'}
redis.register_function('fail', function(keys, args) return redis.error_reply('MINE failed ' .. #keys) end)
`

// isComparableInScript reports whether a generated script may call a command. Replies inside a script cannot be
// normalized, so the command's reply must be identical on both servers.
func (p *product) isComparableInScript(c *engine.Command) bool {
	if p.foxtail {
		return true
	}
	name := c.Name
	if _, ok := comparisonRules[name]; ok || c.Flags&(engine.NoScript|engine.Log) != 0 || c.Name == "spop" ||
		c.Name == "xclaim" || c.Name == "xautoclaim" || c.Name == "xreadgroup" || strings.HasPrefix(c.Name, "xinfo|") ||
		strings.HasPrefix(c.Name, "flush") || c.Name == "swapdb" {
		return false
	}
	// Valkey's Lua returns the fields of LCS IDX in another order.
	if errorsDiffer(c) || p.valkey && name == "lcs" {
		return false
	}
	// Redis 7.0 refuses blocking commands in scripts, and XREAD replies with a map.
	if c.Flags&engine.Blocking != 0 && (p.isBefore72() || name == "xread") {
		return false
	}
	return c.Doc().Group != "scripting" && c.Doc().Group != "geo" && c.Doc().Group != "hyperloglog"
}

// luaString returns s as a Lua string literal.
func luaString(s string) string {
	var b strings.Builder
	b.WriteByte('"')
	for _, c := range []byte(s) {
		if c < ' ' || c > '~' || c == '"' || c == '\\' {
			fmt.Fprintf(&b, "\\%03d", c)
		} else {
			b.WriteByte(c)
		}
	}
	b.WriteByte('"')
	return b.String()
}

// script returns an EVAL whose script calls random commands and uses Lua's libraries.
func (g *commandGenerator) script(client int) []string {
	var b strings.Builder
	if g.oneIn(10) {
		b.WriteString("#!lua flags=" + g.pick("no-writes", "allow-oom", "allow-stale", "no-cluster",
			"allow-oom,no-writes", "") + "\n")
	}
	b.WriteString("local r = {}\n")
	if g.oneIn(6) {
		b.WriteString("redis.setresp(3)\n")
	}
	calls := g.r.IntN(4)
	for i := range calls {
		words := g.command(client, g.server.isComparableInScript)
		// Valkey words the error for a wrong number of arguments differently.
		if broken := g.mutate(words); !g.server.valkey || fitsArity(broken) {
			words = broken
		}
		g.queue = g.queue[:0] // Drop the preparatory commands that queuePrerequisites has queued.
		if strings.HasPrefix(strings.ToLower(words[0]), "sort") {
			fmt.Fprintf(&b, "redis.pcall('%s')\n", strings.Join(resetErrnoCommand, "', '"))
		}
		for j := range words {
			words[j] = luaString(words[j])
		}
		fmt.Fprintf(&b, "r[%d] = redis.%s(%s)\n", i+1, g.pick("call", "pcall", "pcall"), strings.Join(words, ", "))
	}
	for range g.r.IntN(3) {
		fmt.Fprintf(&b, "do local ok, x = pcall(function() return %s end) r[#r+1] = tostring(x) end\n", g.lua(3))
	}
	switch g.r.IntN(12) {
	case 0:
		b.WriteString("return r[1]")
	case 1:
		b.WriteString("return cjson.encode(r)")
	case 2:
		b.WriteString("return cmsgpack.pack(r)")
	case 3:
		b.WriteString("return {cmsgpack.unpack(cmsgpack.pack(r, ARGV))}")
	case 4:
		b.WriteString("return cjson.decode(cjson.encode(r))")
	case 5:
		fmt.Fprintf(&b, "return cjson.encode(cjson.decode(%s))", luaString(g.json(3)))
	case 6:
		fmt.Fprintf(&b, "return {struct.unpack('>I2sBi4', struct.pack('>I2sBi4', %d, %s, %d, %d))}", g.r.IntN(70000),
			luaString(g.value()), g.r.IntN(300), g.r.IntN(1<<31))
	case 7:
		fmt.Fprintf(&b, "return {bit.tohex(%d), bit.band(%d, %d), bit.%s(%d, %d), bit.bnot(%d)}", g.r.Int32(),
			g.r.Int64N(1<<40), g.r.Int32(), g.pick("lshift", "rshift", "arshift", "rol", "bxor"), g.r.Int32(),
			g.r.IntN(40), g.r.Int32())
	case 8:
		b.WriteString("return {#KEYS, #ARGV, KEYS[1], ARGV[1], redis.sha1hex(ARGV[1] or '')}")
	case 9:
		fmt.Fprintf(&b, "local t = cmsgpack.unpack(%s) return type(t) == 'table' and cjson.encode(t) or tostring(t)",
			luaString(g.messagePack()))
	default:
		b.WriteString("return r")
	}
	name := g.pick("EVAL", "EVAL", "EVAL", "eval", "EVAL_RO")
	words := []string{name, b.String(), strconv.Itoa(g.r.IntN(2))}
	// Avoid "nan", whose sign depends on the CPU (see negativeNaN).
	return append(words, g.key(client, ""), strings.Replace(g.value(), "nan", "na", 1))
}

// lua returns a random Lua expression, nested up to depth levels.
func (g *commandGenerator) lua(depth int) string {
	if depth == 0 || g.oneIn(5) {
		return g.pick("1", "2", "-3", "0.1", "1e15", "1e16", "123456789", "3.7", "'abc'", "'10'", "'0x1f'", "nil",
			"true", "KEYS[1]", "ARGV[1]", "1/0", "-1/0", "2^53", "'a,b,,c'", "'%d+'", "#ARGV", "{}")
	}
	x := func() string { return g.lua(depth - 1) }
	switch g.r.IntN(16) {
	case 0, 1, 2:
		return "(" + x() + g.pick(" + ", " - ", " * ", " / ", " % ", " ^ ", " .. ") + x() + ")"
	case 3:
		return "(" + x() + g.pick(" == ", " < ", " <= ", " ~= ", " and ", " or ") + x() + ")"
	case 4:
		return "string.format('" + g.pick("%d", "%5.2f", "%s", "%q", "%x", "%g", "%-8s|", "%05d", "%e", "%i", "%c",
			"%.3s", "%%") + "', " + x() + ")"
	case 5:
		return "string." + g.pick("upper", "lower", "len", "reverse", "byte") + "(" + x() + ")"
	case 6:
		return "string.sub(" + x() + ", " + x() + ", " + x() + ")"
	case 7:
		return "string.rep(" + x() + ", " + strconv.Itoa(g.r.IntN(4)) + ")"
	case 8:
		return "string." + g.pick("find", "match") + "(" + x() + ", " + g.pick("'%d+'", "'(%a)(%w*)'", "'[^,]*'",
			"'^a'", "'b$'", "'%'", "'('", "'.-c'", "'()'", "'%b()'", "'%f[%w]'") + ")"
	case 9:
		return "string.gsub(" + x() + ", " + g.pick("'%w'", "','", "''", "'(a)(b)'") + ", " + g.pick("'<%0>'", "'%1'",
			"''", "{a='x'}", "string.upper", "'%2'") + ")"
	case 10:
		return "tonumber(" + x() + g.pick("", "", ", 16", ", 2", ", 36") + ")"
	case 11:
		return "math." + g.pick("floor", "ceil", "abs", "sqrt", "fmod", "max", "min", "modf", "frexp", "ldexp",
			"pow") + "(" + x() + ", " + x() + ")"
	case 12:
		return "#" + g.pick("{1,2,3}", "{1,nil,3}", "{n=1}", "'abc'", "{{},{}}")
	case 13:
		return "table.concat({" + x() + ", " + x() + ", " + x() + "}, " + g.pick("','", "''", "1") + ")"
	case 14:
		return "(function() local t = {" + x() + ", " + x() + ", " + x() + "} table." + g.pick("sort(t)",
			"insert(t, 1, 5)", "remove(t)", "remove(t, 1)", "insert(t, 'z')") + " return cjson.encode(t) end)()"
	}
	return g.pick("type", "select", "unpack", "next", "cjson.encode", "cmsgpack.pack", "redis.sha1hex", "rawlen",
		"assert", "error") + "(" + x() + ")"
}

// json returns a random JSON text, which is sometimes invalid.
func (g *commandGenerator) json(depth int) string {
	if depth == 0 || g.oneIn(3) {
		return g.pick("1", "-0", "1.5", "1e3", "true", "false", "null", `"abc"`, `"\u00e9\n\"\\"`, `"\ud83d\ude00"`,
			"12345678901234567890", "0.1", `""`, "[]", "{}", "nul", "01", `"\x"`, `"tab	"`, "1e400", " 2 ", `"\u0000"`)
	}
	var parts []string
	for range g.r.IntN(4) {
		parts = append(parts, g.json(depth-1))
	}
	if g.oneIn(2) {
		return "[" + strings.Join(parts, ",") + "]"
	}
	for i := range parts[min(len(parts), 1):] {
		parts = parts[:i+1]
		break // Keep one pair, because several pairs would come back in hash table order.
	}
	for i := range parts {
		parts[i] = `"` + g.pick("a", "b", "1", "é") + `":` + parts[i]
	}
	return "{" + strings.Join(parts, ", ") + "}"
}

// messagePack returns a random MessagePack encoding, which is sometimes invalid.
func (g *commandGenerator) messagePack() string {
	return g.pick("\x01", "\xff", "\xc0", "\xc2", "\xc3", "\xcb\x3f\xf8\x00\x00\x00\x00\x00\x00",
		"\xca\x3f\xc0\x00\x00", "\xcd\x01\x00", "\xd3\xff\xff\xff\xff\xff\xff\xff\xfe",
		"\xcf\xff\xff\xff\xff\xff\xff\xff\xff",
		"\xa3abc", "\xd9\x02hi", "\x93\x01\x02\x03", "\x81\xa1a\x01", "\x91\x91\x91\xc0", "\xc1", "\xd9", "",
		"\x92\x01", "\xdc\x00\x02\x01\x02", "\xde\x00\x01\x01\x02", "\xc4\x02ab", "\xd0\x80", "\xd1\x80\x00",
		"\x01\x02", "\xda\x00\x01x")
}

// futureID is the prefix of the entry IDs in the stream s1. Its time is in the future, so that XADD with "*" generates
// the same ID on both servers.
const futureID = "9000000000000-"

// streamReferenceCommands generates several steps on a stream with two consumer groups, using the commands and options
// of Redis 8.2 to 8.8. XREADGROUP claims only released entries, because the order of other entries depends on the
// clock.
func (g *commandGenerator) streamReferenceCommands(client int) []string {
	add := func(words ...string) {
		g.queue = append(g.queue, differStep{client: client, words: strings.Fields(strings.Join(words, " "))})
	}
	number := func(n int) string { return strconv.Itoa(g.r.IntN(n)) }
	id := func() string { return futureID + number(24) }
	for range 4 + g.r.IntN(20) {
		group, refs, ids := g.pick("g", "h"), g.pick("", "KEEPREF", "DELREF", "ACKED", "ACKED"), "IDS 2 "+id()+" "+id()
		trim := g.pick("MAXLEN "+number(30), "MAXLEN ~ "+number(30), "MINID "+id(),
			"MINID ~ "+id()+" LIMIT "+number(40))
		options := g.pick(refs+" "+ids, ids+" "+refs)
		switch g.r.IntN(16) {
		case 0:
			add("XGROUP", g.pick("CREATE", "CREATE", "SETID"), "s1", group, g.pick("0", "0", "$", id()),
				g.pick("", "", "ENTRIESREAD "+number(30)))
		case 1:
			add("XADD s1", g.pick("IDMPAUTO p", "IDMP "+g.pick("p", "q")+" "+number(4)), "* f", number(3))
		case 2:
			add(g.pick("XCFGSET s1 IDMP-MAXSIZE "+number(4), "XIDMPRECORD s1 r "+number(3)+" "+id()))
		case 3, 4, 5:
			add("XREADGROUP GROUP", group, g.pick("alice", "bob"), "COUNT", g.pick("1", "3", "9"),
				g.pick("", "CLAIM 100000"), "STREAMS s1 >")
		case 6:
			add("XACK s1", group, id(), id(), id(), id(), id(), id())
		case 7:
			add("XACKDEL s1", group, options)
		case 8:
			add("XDELEX s1", options)
		case 9, 10:
			add("XNACK s1", group, g.pick("SILENT", "FAIL", "FATAL"), ids, g.pick("", "", "FORCE", "RETRYCOUNT 5"))
		case 11:
			add(g.pick("XTRIM s1 "+trim+" "+refs, "XADD s1 "+refs+" "+trim+" "+futureID+"* f v"))
		case 12:
			add("XPENDING s1", group, "- + 100")
		case 13:
			add("XINFO", g.pick("STREAM", "GROUPS", "GROUPS"), "s1")
		case 14:
			add(g.pick("XCLAIM s1 "+group+" bob 0 "+id(), "XAUTOCLAIM s1 "+group+" bob 100000 - COUNT 2"))
		default:
			add("XADD s1", futureID+"* f v")
		}
	}
	return []string{"XADD", "s1", futureID + "*", "f", "v"}
}

// withoutNegativeLag replaces a negative lag, which Redis reports after a wrong ENTRIESREAD, by Foxtail's 0.
func (v reply) withoutNegativeLag() {
	for i := range v.elements {
		if i%2 == 1 && v.elements[i-1].text == "lag" && v.elements[i].kind == ':' && v.elements[i].text[0] == '-' {
			v.elements[i].text = "0"
		}
		v.elements[i].withoutNegativeLag()
	}
}
