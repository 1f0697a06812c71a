package sharded

import (
	"regexp"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine/transcript"
)

const invalidationChannel = "__redis__:invalidate"

// cachedKey matches the keys that clients cache. Each write gives such a key a value that it has never had.
var cachedKey = regexp.MustCompile(`^\{\w\}s\d$`)

// cache is a client-side cache. It keeps every value that the server has promised to invalidate.
type cache struct {
	tracking command // the CLIENT TRACKING ON that is in effect, or nil
	isRESP3  bool
	// isMarked means that CLIENT CACHING applies to the next command or transaction.
	isMarked, isInMulti bool
	values              map[string]string // A missing key has the value "".
}

func (c *cache) has(option string) bool { return slices.Contains(c.tracking, option) }

// invalidate removes the keys of an invalidation, in which null stands for all keys.
func (c *cache) invalidate(keys transcript.Value) {
	if keys.Kind == transcript.Null {
		clear(c.values)
	}
	for _, key := range keys.Elems {
		delete(c.values, string(key.Str))
	}
}

// observe updates the cache after a call of its connection.
func (c *cache) observe(done call) {
	hasFailed := done.reply.Kind == transcript.Error
	switch {
	case done.is("RESET"):
		*c = cache{}
	case done.isAny("EXEC", "DISCARD"):
		c.isInMulti = false
		for i, reply := range done.reply.Elems {
			c.observeData(done.queued[i].command, reply)
		}
	case c.isInMulti, hasFailed:
	case done.is("MULTI"):
		c.isInMulti = true
	case done.is("CLIENT", "TRACKING", "ON"):
		c.tracking, c.values = done.command, map[string]string{}
	case done.is("CLIENT", "TRACKING", "OFF"):
		c.tracking, c.values = nil, nil
	case done.is("HELLO"):
		c.isRESP3 = done.is("HELLO", "3")
		if !c.isRESP3 && !c.has("REDIRECT") {
			clear(c.values)
		}
	default:
		c.observeData(done.command, done.reply)
	}
	if !c.isInMulti {
		c.isMarked = done.is("CLIENT", "CACHING") && !hasFailed
	}
}

func (c *cache) observeData(words command, reply transcript.Value) {
	switch {
	case words.is("GET") && (reply.Kind == transcript.Bulk || reply.Kind == transcript.Null):
		c.store(words[1], reply)
	case words.is("MGET"):
		for i, value := range reply.Elems {
			c.store(words[1+i], value)
		}
	case !c.has("NOLOOP"):
	case words.withoutOnce().isAny("FLUSHALL", "FLUSHDB"):
		clear(c.values)
	default: // With NOLOOP, the client must remove the keys that it may have written.
		for _, word := range words {
			delete(c.values, word)
		}
	}
}

func (c *cache) store(key string, value transcript.Value) {
	if cachedKey.MatchString(key) && c.isTracked(key) {
		c.values[key] = textOf(value)
	}
}

// isTracked reports whether the server must invalidate a key that the current command has read.
func (c *cache) isTracked(key string) bool {
	switch {
	case c.tracking == nil, !c.isRESP3 && !c.has("REDIRECT"):
		return false
	case c.has("PREFIX"):
		return slices.ContainsFunc(c.tracking, func(word string) bool { return strings.HasPrefix(key, word) })
	case c.has("OPTIN"):
		return c.isMarked
	case c.has("OPTOUT"):
		return !c.isMarked
	}
	return true
}

// staleKey returns a key whose cached value is not the current one, or "".
func (c *cache) staleKey(current map[string]string) string {
	for key, value := range c.values {
		if value != current[key] {
			return key
		}
	}
	return ""
}

func textOf(v transcript.Value) string {
	if v.Kind == transcript.Null {
		return ""
	}
	return string(v.Str)
}

// checkCaches waits until no cache is stale. The check also runs on one shard, which validates the type cache.
func (r *run) checkCaches() {
	current := map[string]string{}
	for _, p := range r.places {
		keys := cmd("MGET", p.key("s0"), p.key("s1"), p.key("s2"))
		for i, value := range r.single.admin.run(cmd("SELECT", p.db), keys)[1].reply.Elems {
			current[keys[1+i]] = textOf(value)
		}
	}

	for _, s := range r.sides() {
		// The invalidations of this step must not be mistaken for those of later values.
		s.receiver.receiveInto(s.conns[0].cache)
		for _, c := range s.conns {
			source := c
			if c.cache.has("REDIRECT") {
				source = s.receiver.conn
			}
			for key := c.cache.staleKey(current); key != ""; key = c.cache.staleKey(current) {
				source.awaitPush("the invalidation of " + key + " under " + c.cache.tracking.String())
			}
		}
	}
}

// receiver is a connection in RESP2 to which the first client can redirect its invalidations.
type receiver struct{ *conn }

// receiveInto applies the invalidations that have arrived, and all later ones, to a cache.
func (r receiver) receiveInto(target *cache) {
	if !target.has("REDIRECT") {
		target = &cache{}
	}
	r.cache = target
	r.send(cmd("PING"))
	for r.takePush(r.read("the reply to PING")) {
	}
}
