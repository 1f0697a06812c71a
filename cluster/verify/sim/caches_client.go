package sim

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	respclient "github.com/laurocaetano/foxtail/resp/client"
)

// cachingClient is a client with a client-side cache. It draws a new mode of tracking for each connection, and sends
// one pipeline at a time.
type cachingClient struct {
	x        *caches
	rand     *rand.Rand
	conn     handlerConn
	receiver handlerConn // the target of REDIRECT, which speaks RESP2
	mode     trackingMode

	values map[string]*cachedValue
	// reading has the keys whose reads are under way. With REDIRECT, an invalidation can overtake a reply, so the
	// client removes the key here, and does not cache that reply.
	reading   map[string]*cachedValue
	isTesting bool // the requests under way only test the connections
}

type cachedValue struct{ text string }

// trackingMode holds the options of CLIENT TRACKING.
type trackingMode struct {
	kind              string // "", "BCAST", "OPTIN" or "OPTOUT"
	prefixes          []string
	noLoop, redirects bool
}

func newCachingClient(x *caches, i int) *cachingClient {
	c := &cachingClient{x: x, rand: x.w.rng("caching client", i)}
	c.conn.userConn = userConn{asyncClient{w: x.w, rand: c.rand, of: &c.conn}, c.onReply, c.restart}
	c.receiver.userConn = userConn{asyncClient{w: x.w, rand: c.rand, of: &c.receiver}, c.onRedirected, c.restart}
	return c
}

// restart closes the connections, empties the cache, and connects again soon.
func (c *cachingClient) restart() {
	for _, conn := range []*handlerConn{&c.conn, &c.receiver} {
		conn.reset()
	}
	c.values = map[string]*cachedValue{}
	c.reading = map[string]*cachedValue{}
	if !c.x.stopped {
		c.conn.then(c.x.w.load.think(c.rand), func() { c.conn.connect(c.onConnected) })
	}
}

// flush sends the commands that were asked on conn. The client starts again if their replies take too long.
func (c *cachingClient) flush(conn *handlerConn) {
	c.conn.then(giveUpAfter, c.restart)
	conn.send()
}

func (c *cachingClient) onConnected() {
	c.mode = trackingMode{
		kind:   pick(c.rand, "", "", "BCAST", "OPTIN", "OPTOUT"),
		noLoop: c.rand.IntN(3) == 0, redirects: c.rand.IntN(5) == 0,
	}
	if c.mode.kind == "BCAST" {
		c.mode.prefixes = pick(c.rand, []string{"cached:"}, []string{"cached:a", briefPrefix, listPrefix})
	}

	switch {
	case c.conn.sock == nil:
		c.restart()
	case c.mode.redirects:
		c.receiver.connectTo(c.conn.p, c.subscribe)
	default:
		c.beginTracking()
	}
}

// subscribe prepares the target of REDIRECT. Its ID means nothing to another process of the node.
func (c *cachingClient) subscribe() {
	if c.receiver.sock == nil || c.receiver.sock.other.generation != c.conn.sock.other.generation {
		c.restart()
		return
	}

	var id string
	c.receiver.ask(c.conn.require(func(v respclient.Value) { id = strconv.FormatInt(v.Int, 10) }), "CLIENT", "ID")
	c.receiver.ask(c.conn.require(func(respclient.Value) { c.beginTracking("REDIRECT", id) }),
		"SUBSCRIBE", "__redis__:invalidate")
	c.flush(&c.receiver)
}

func (c *cachingClient) beginTracking(options ...string) {
	if c.mode.kind != "" {
		options = append(options, c.mode.kind)
	}
	for _, prefix := range c.mode.prefixes {
		options = append(options, "PREFIX", prefix)
	}
	if c.mode.noLoop {
		options = append(options, "NOLOOP")
	}

	c.x.w.trace.add(c.conn.p.i, "tracking", "%v", options)
	c.conn.ask(c.conn.require(nil), "HELLO", "3")
	c.conn.ask(c.conn.require(nil), append([]string{"CLIENT", "TRACKING", "ON"}, options...)...)
	c.flush(&c.conn)
}

// onReply handles a message on the main connection.
func (c *cachingClient) onReply(v respclient.Value) {
	switch {
	case v.Kind != respclient.Push:
		c.conn.handle(v)
		c.pauseIfIdle()
	case v.Elems[0].Str == "invalidate":
		c.invalidate(v.Elems[1])
	default: // The target of REDIRECT is gone.
		c.restart()
	}
}

// onRedirected handles a message on the target of REDIRECT.
func (c *cachingClient) onRedirected(v respclient.Value) {
	if len(v.Elems) == 3 && v.Elems[0].Str == "message" {
		c.invalidate(v.Elems[2])
		return
	}
	c.receiver.handle(v)
	c.pauseIfIdle()
}

// invalidate removes a list of keys from the cache, or all keys if the list is null.
func (c *cachingClient) invalidate(keys respclient.Value) {
	isInvalid := func(key string, _ *cachedValue) bool {
		return keys.Null || slices.ContainsFunc(keys.Elems, func(v respclient.Value) bool { return v.Str == key })
	}
	maps.DeleteFunc(c.values, isInvalid)
	if c.mode.redirects {
		maps.DeleteFunc(c.reading, isInvalid)
	}
}

func (c *cachingClient) awaitsReplies() bool {
	return len(c.conn.handlers)+len(c.receiver.handlers) > 0
}

// isWorking reports whether a read or a write may be under way.
func (c *cachingClient) isWorking() bool { return c.awaitsReplies() && !c.isTesting }

// pauseIfIdle schedules the next step once a connected client has all replies.
func (c *cachingClient) pauseIfIdle() {
	if c.conn.sock != nil && !c.awaitsReplies() {
		c.conn.then(c.x.w.load.think(c.rand), c.next)
	}
}

func (c *cachingClient) next() {
	outdated := c.outdatedValues()
	c.isTesting = len(outdated) > 0 || c.x.isQuiet
	switch {
	case c.isTesting:
		c.expectInvalidations(outdated)
	case c.rand.IntN(100) == 0:
		c.restart()
	default:
		c.work()
	}
}

// outdatedValues returns the values that differ from the state of the client's node. With several shards it returns
// none, because a value may stem from another node.
func (c *cachingClient) outdatedValues() map[string]*cachedValue {
	p := c.conn.p
	if c.x.w.shards || p.generation != c.conn.sock.other.generation || p.core.IsBehind() {
		return nil
	}

	outdated := map[string]*cachedValue{}
	for _, key := range slices.Sorted(maps.Keys(c.values)) {
		cached := c.values[key]
		text, _ := cachedValueIn(p.core.State(), key)
		// A key is invisible from its deadline on, but its invalidation may come some turns later.
		mayHaveExpired := strings.HasPrefix(key, briefPrefix) && text == ""
		if text != cached.text && !mayHaveExpired {
			outdated[key] = cached
		}
		c.x.compared++
	}
	return outdated
}

// expectInvalidations fails the run if one of the outdated values is still cached after two round trips. The first
// shows that the node has kept the client, and the second follows the invalidations on their connection.
func (c *cachingClient) expectInvalidations(outdated map[string]*cachedValue) {
	compare := func(respclient.Value) {
		for _, key := range slices.Sorted(maps.Keys(outdated)) {
			if c.values[key] == outdated[key] {
				c.x.w.failf("C39: node %d has changed %s, and its client with %+v still has %.20q",
					c.conn.p.i, key, c.mode, outdated[key].text)
			}
		}
	}

	notified := &c.conn
	if c.mode.redirects {
		notified = &c.receiver
	}
	c.conn.ask(c.conn.require(func(respclient.Value) {
		notified.ask(c.conn.require(compare), "PING")
		c.flush(notified)
	}), "PING")
	c.flush(&c.conn)
}

// work sends a pipeline of reads and writes.
func (c *cachingClient) work() {
	for range pick(c.rand, 1, 2, 3, 5) {
		keys := pick(c.rand, cachedKeySets...)
		text := pick(c.rand, keys.a, keys.b, keys.brief)
		switch n := c.rand.IntN(24); {
		case n < 13:
			c.read(text)
		case n < 17:
			c.read(keys.active)
		case n < 20:
			c.set(text)
		case n < 21:
			c.write(keys.jobs, "RPUSH", keys.jobs, c.x.newValue())
		case n < 22:
			c.write(keys.active, "DEL", keys.active)
		case n < 23:
			c.setAndRead(pick(c.rand, keys.a, keys.b))
		default:
			c.set(text)
			c.undoWrite(keys)
		}
	}

	if c.awaitsReplies() {
		c.flush(&c.conn)
	} else {
		c.pauseIfIdle()
	}
}

// forgetOwnWrite returns a handler for the reply to a write of key. With NOLOOP, the client gets no invalidation.
func (c *cachingClient) forgetOwnWrite(key string) func(respclient.Value) {
	return func(respclient.Value) {
		if c.mode.noLoop {
			delete(c.values, key)
		}
	}
}

func (c *cachingClient) write(key string, args ...string) { c.conn.ask(c.forgetOwnWrite(key), args...) }

func (c *cachingClient) set(key string) {
	args := []string{"SET", key, c.x.newValue()}
	if strings.HasPrefix(key, briefPrefix) {
		args = append(args, "PX", strconv.Itoa(1+c.rand.IntN(500)))
	}
	c.write(key, args...)
}

// beginRead decides whether the client caches the next read of key, and tells the node. It returns the handler for the
// value.
func (c *cachingClient) beginRead(key string) func(respclient.Value) {
	isException := c.rand.IntN(4) == 0
	mayCache := true
	switch c.mode.kind {
	case "OPTIN":
		mayCache = !isException
		if mayCache {
			c.conn.ask(c.conn.require(nil), "CLIENT", "CACHING", "YES")
		}
	case "OPTOUT":
		mayCache = !isException
		if !mayCache {
			c.conn.ask(c.conn.require(nil), "CLIENT", "CACHING", "NO")
		}
	case "BCAST":
		mayCache = slices.ContainsFunc(c.mode.prefixes, func(p string) bool { return strings.HasPrefix(key, p) })
	}

	value := &cachedValue{}
	c.reading[key] = value
	return func(v respclient.Value) {
		if c.reading[key] != value {
			return
		}
		delete(c.reading, key)
		if mayCache && !v.IsError() {
			value.text = v.Str
			c.values[key] = value
			c.x.stored++
		}
	}
}

// read reads a key that the client does not hold: directly, by a script, by a long read, or in a transaction.
func (c *cachingClient) read(key string) {
	if c.values[key] != nil || c.reading[key] != nil {
		return
	}

	args := readOf(key)
	switch n := c.rand.IntN(6); {
	case n == 0:
		eval := pick(c.rand, "EVAL_RO", "EVAL") // After a few calls, EVAL skips the log too.
		args = append([]string{eval, "return redis.call(ARGV[1], unpack(ARGV, 2))", "1", key}, args...)
	case n < 4 && c.x.w.shards && args[0] == "GET":
		args = []string{"LCS", key, key}
	}

	store := c.beginRead(key)
	if c.rand.IntN(4) > 0 {
		c.conn.ask(store, args...)
		return
	}
	c.conn.ask(c.conn.require(nil), "MULTI")
	c.conn.ask(nil, args...)
	c.conn.ask(func(v respclient.Value) { store(lastResult(v)) }, "EXEC")
}

// setAndRead writes and then reads a key in one transaction.
func (c *cachingClient) setAndRead(key string) {
	store := c.beginRead(key)
	c.conn.ask(c.conn.require(nil), "MULTI")
	c.set(key)
	c.conn.ask(nil, "GET", key)
	c.conn.ask(func(v respclient.Value) {
		c.forgetOwnWrite(key)(v)
		store(lastResult(v))
	}, "EXEC")
}

// lastResult returns the last result in the reply to EXEC, or an error if the transaction has not run.
func lastResult(v respclient.Value) respclient.Value {
	if len(v.Elems) == 0 {
		return respclient.Value{Kind: respclient.ErrorKind}
	}
	return v.Elems[len(v.Elems)-1]
}

// hugeOffset is a length in bytes that exceeds the memory which a transaction may use beyond maxmemory.
const hugeOffset = "40000000"

// undoWrite sends a write that may be rolled back. Under a memory limit, that is a transaction which lacks memory.
// Otherwise it is a script that is long enough for other clients to kill it.
func (c *cachingClient) undoWrite(keys cachedKeys) {
	if !hasMemoryLimit(c.conn.p) {
		const script = "redis.call('SET', KEYS[1], ARGV[1]) for i = 1, 100 do end"
		c.write(keys.b, "EVAL", script, "1", keys.b, c.x.newValue())
		return
	}

	c.conn.ask(c.conn.require(nil), "MULTI")
	c.set(keys.b)
	c.conn.ask(nil, "SETRANGE", keys.huge, hugeOffset, "x")
	c.conn.ask(nil, "DEL", keys.huge) // The limit may be gone when the transaction runs.
	c.conn.ask(func(v respclient.Value) {
		c.forgetOwnWrite(keys.b)(v)
		if v.IsError() && strings.Contains(v.Str, "OOM") {
			c.x.undone++
		}
	}, "EXEC")
}

func hasMemoryLimit(p *proc) bool {
	if p.core == nil {
		return false
	}
	settings, _ := p.core.State().Settings()
	return settings["maxmemory"] != "" && settings["maxmemory"] != "0"
}
