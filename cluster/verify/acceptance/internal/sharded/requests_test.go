package sharded

import (
	"crypto/sha1"
	"fmt"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// requests lists the parts of which pipelines consist.
var requests = []kind[func(*script, *actor) []command]{
	{"data", 60, (*script).dataRequest},
	{"read-then-write", 6, (*script).readThenWrite},
	{"large", 1, (*script).largeValue},
	{"whole-database", 4, (*script).wholeDatabase},
	{"two-places", 2, (*script).twoPlaces},
	{"flush", 1, (*script).flush},
	{"error", 2, (*script).invalidRequest},
	{"multi", 10, (*script).transaction},
	{"unusual-multi", 4, (*script).unusualTransaction},
	{"setup-in-multi", 1, (*script).setupInTransaction},
	{"watch", 6, (*script).watch},
	{"hello", 2, (*script).hello},
	{"auth", 3, (*script).auth},
	{"reset", 1, (*script).reset},
	{"reply", 2, (*script).withoutReplies},
	{"tracking", 3, (*script).track},
	{"permissions", 2, (*script).changePermissions},
	{"config", 1, (*script).changeConfig},
	{"publish", 4, (*script).publish},
	{"eval", 3, (*script).eval},
	{"script-load", 2, (*script).loadScript},
	{"evalsha", 1, (*script).evalThenEvalsha},
	{"function", 2, (*script).replaceFunction},
	{"once", 6, (*script).once},
	{"lock", 2, (*script).lock},
	{"search", 6, (*script).search},
}

// pipeline returns some random requests. The first of them end an open transaction.
func (s *script) pipeline(a *actor, parts int) []command {
	commands := s.endTransaction(a)
	for range parts {
		commands = append(commands, draw(s, requests)(s, a)...)
	}
	return commands
}

func (s *script) stringKey(p place) string { return p.key(fmt.Sprint("s", s.rng.IntN(3))) }

func (s *script) write(p place) command {
	key, n := s.stringKey(p), s.number()
	return pick(s, cmd("SET", key, n), cmd("SET", key, n), cmd("SET", key, n), cmd("SET", key, n, "GET"),
		cmd("DEL", key), cmd("INCR", p.key("counter")), cmd("HSET", p.key("hash"), n%3, n),
		cmd("ZADD", p.key("zset"), float64(n)/4, n%3), cmd("RPUSH", p.key("list"), n), cmd("LPOP", p.key("list")),
		cmd("XADD", p.key("stream"), fmt.Sprint(n, "-1"), "f", n), cmd("PEXPIREAT", p.key("hash"), 4102444800000+n),
		cmd("HINCRBY", p.key("hash"), 0, "x"))
}

func (s *script) read(p place) command {
	key := s.stringKey(p)
	if !s.oneIn(3) {
		return pick(s, cmd("GET", key), cmd("GET", key), cmd("MGET", key, p.key("s0")))
	}
	return pick(s, cmd("HGETALL", p.key("hash")), cmd("ZRANGE", p.key("zset"), 0, -1, "WITHSCORES"), cmd("TYPE", key),
		cmd("XREAD", "COUNT", 2, "STREAMS", p.key("stream"), 0), cmd("PEXPIRETIME", p.key("hash")),
		cmd("EVAL_RO", "return redis.call('GET', KEYS[1])", 1, key), cmd("SORT", p.key("list"), "LIMIT", 0, 2),
		cmd("GET", p.key("hash")))
}

func (s *script) data(p place) command { return pick(s, s.read, s.write)(p) }

// caching returns a CLIENT CACHING for most reads that need one, and for some that OPTOUT would track.
func (s *script) caching(a *actor) []command {
	switch isRare := s.oneIn(5); {
	case a.tracking == "OPTIN" && !isRare:
		return []command{{"CLIENT", "CACHING", "YES"}}
	case a.tracking == "OPTOUT" && isRare:
		return []command{{"CLIENT", "CACHING", "NO"}}
	}
	return nil
}

func (s *script) dataRequest(a *actor) []command {
	p := s.place()
	if s.oneIn(40) {
		return a.in(p, pick(s, cmd("BLPOP", p.key("list"), 0.001), cmd("WAIT", 0, 0), cmd("WAIT", 0, 0)))
	}
	return a.in(p, append(s.caching(a), s.data(p))...)
}

// readThenWrite invalidates a value whose reply may still wait behind the reply of another shard.
func (s *script) readThenWrite(a *actor) []command {
	other, p := s.place(), s.place()
	key := s.stringKey(p)
	commands := a.in(other, s.write(other))
	return append(commands, a.in(p, append(s.caching(a), cmd("GET", key), cmd("SET", key, s.number()))...)...)
}

func (s *script) largeValue(a *actor) []command {
	p := s.place()
	value := strings.Repeat("x", pick(s, 70_000, 300_000, 1_500_000))
	return a.in(p, cmd("SET", p.key("large"), value), cmd("GET", p.key("large")), cmd("DEL", p.key("large")))
}

func (s *script) wholeDatabase(a *actor) []command {
	return a.in(s.place(), pick(s, cmd("DBSIZE"), cmd("KEYS", "*s1"), cmd("RANDOMKEY"),
		cmd("RANGE", "-", "+", "COUNT", 4), cmd("RANGE", "+", "(doc", "REV", "COUNT", 9, "VALUES")))
}

// twoPlaces returns a request whose keys may be on different shards.
func (s *script) twoPlaces(a *actor) []command {
	p, other := s.place(), s.place()
	if p.db == other.db {
		return a.in(p, cmd("MGET", s.stringKey(p), s.stringKey(other)))
	}
	if s.oneIn(2) {
		return a.in(p, cmd("COPY", s.stringKey(p), other.key("copy"), "DB", other.db, "REPLACE"))
	}
	a.pinned = nil
	return a.in(p, cmd("MULTI"), s.write(p), cmd("SELECT", other.db), s.write(other), cmd("EXEC"), cmd("SELECT", p.db))
}

func (s *script) flush(a *actor) []command {
	if s.flushBlockers > 0 {
		return nil
	}
	p, words := s.place(), cmd(pick(s, "FLUSHDB", "FLUSHALL"))
	if s.oneIn(2) {
		words = s.withOnce(a, p, words)
	}
	return a.in(p, words)
}

func (s *script) invalidRequest(*actor) []command {
	return []command{pick(s, cmd("NOSUCH"), cmd("GET"), cmd("SELECT", 99), cmd("EXEC"), cmd("CLIENT", "NOSUCH"))}
}

// pin returns the place of the actor's next transaction, which is that of the watched keys if there are any.
func (s *script) pin(a *actor) place {
	if a.pinned == nil {
		p := s.place()
		a.pinned = &p
	}
	return *a.pinned
}

func (s *script) body(p place) (commands []command) {
	for range 1 + s.rng.IntN(3) {
		commands = append(commands, s.data(p))
	}
	return commands
}

func (s *script) beginTransaction(a *actor, body ...command) []command {
	a.isInMulti = true
	return a.in(s.pin(a), slices.Concat(s.caching(a), []command{{"MULTI"}}, body)...)
}

// endTransaction ends the actor's open transaction, if there is one.
func (s *script) endTransaction(a *actor) []command {
	if !a.isInMulti {
		return nil
	}
	a.isInMulti, a.pinned = false, nil
	if s.oneIn(10) {
		return []command{{"DISCARD"}}
	}
	return []command{{"EXEC"}}
}

func (s *script) transactionOf(a *actor, body ...command) []command {
	return append(s.beginTransaction(a, body...), s.endTransaction(a)...)
}

func (s *script) transaction(a *actor) []command {
	p := s.pin(a)
	if !s.oneIn(5) {
		return s.transactionOf(a, s.body(p)...)
	}
	// The transaction selects its own database. The last SELECT is for the case that the transaction fails.
	a.db, a.pinned = p.db, nil
	return slices.Concat([]command{{"MULTI"}, cmd("SELECT", p.db)}, s.body(p), []command{{"EXEC"}, cmd("SELECT", p.db)})
}

// unusualTransaction returns a transaction that is empty, or that has a command without a key.
func (s *script) unusualTransaction(a *actor) []command {
	var body []command
	p := s.pin(a)
	if !s.oneIn(3) {
		body = s.body(p)
	}
	if !s.oneIn(4) {
		body = append(body, pick(s, cmd("PING"), cmd("PUBLISH", s.channel(), s.nestedMessage()), cmd("DBSIZE"),
			cmd("NOSUCH"), cmd("UNWATCH"), cmd("EVAL", "return 1", 0)))
	}
	return s.transactionOf(a, body...)
}

// setupInTransaction returns a transaction that repeats the login or the protocol of the connection.
func (s *script) setupInTransaction(a *actor) []command {
	var body []command
	p := s.pin(a)
	if s.oneIn(2) {
		body = s.body(p)
	}
	return s.transactionOf(a, append(body, pick(s, cmd(login(a.user)...), cmd("HELLO", a.proto)))...)
}

func (s *script) watch(a *actor) []command {
	if a.pinned != nil && s.oneIn(3) {
		a.pinned = nil
		return []command{{"UNWATCH"}}
	}
	p := s.pin(a)
	return a.in(p, cmd("WATCH", s.stringKey(p)))
}

func (s *script) hello(a *actor) []command {
	a.proto = pick(s, 2, 3, 3, 3)
	if a.isSubscribed {
		a.proto = 3
	}
	return []command{cmd("HELLO", a.proto)}
}

func (s *script) auth(a *actor) []command {
	if s.oneIn(4) {
		return []command{{"AUTH", "app", "wrong"}, {"ACL", "WHOAMI"}}
	}
	a.user = pick(s, userNames...)
	return []command{cmd(login(a.user)...), {"ACL", "WHOAMI"}}
}

func (s *script) reset(a *actor) []command {
	if a.isSubscribed {
		return nil
	}
	a.reset()
	return []command{{"RESET"}}
}

// withoutReplies returns requests whose replies are suppressed. While data moves, a refusal could go unnoticed.
func (s *script) withoutReplies(a *actor) []command {
	if s.motion != still {
		return nil
	}
	p := s.place()
	return a.in(p, cmd("CLIENT", "REPLY", pick(s, "SKIP", "OFF")), s.data(p), s.data(p), cmd("CLIENT", "REPLY", "ON"))
}

func (s *script) track(a *actor) []command {
	a.tracking = pick(s, "", "", "BCAST", "OPTIN", "OPTOUT")
	words := command(strings.Fields("CLIENT TRACKING ON " + a.tracking))
	if s.oneIn(3) {
		words = append(words, "NOLOOP")
	}
	if a.tracking == "BCAST" && s.oneIn(2) {
		words = append(words, "PREFIX", "{a}", "PREFIX", "{c}")
	}
	if a.index == 0 && !s.oneIn(4) {
		return []command{{"CLIENT", "TRACKING", "OFF"}, append(words, "REDIRECT", receiverID)}
	}
	a.proto = 3
	return []command{{"HELLO", "3"}, {"CLIENT", "TRACKING", "OFF"}, words}
}

// around returns a change of the state that all shards share, between two requests that the change affects.
func (s *script) around(a *actor, change command, request func(place) command) []command {
	before, after := s.place(), s.place()
	return slices.Concat(a.in(before, request(before)), []command{change}, a.in(after, request(after)))
}

func (s *script) changePermissions(a *actor) []command {
	rule := pick(s, "-get", "+get", "+get", "-set", "+set", "+set", "-hset", "+hset", "%W~{c}*", "~{d}*")
	return s.around(a, cmd("ACL", "SETUSER", "limited", rule), s.data)
}

// changeConfig turns the keyspace notifications off for one write.
func (s *script) changeConfig(a *actor) []command {
	const name = "notify-keyspace-events"
	return append(s.around(a, cmd("CONFIG", "SET", name, ""), s.write), cmd("CONFIG", "SET", name, "KA"))
}

// nestedPrefix begins each message that a transaction or a script publishes.
const nestedPrefix = "nested "

func (s *script) nestedMessage() string { return fmt.Sprint(nestedPrefix, s.number()) }

func (s *script) publish(*actor) []command {
	return []command{cmd(pick(s, "PUBLISH", "PUBLISH", "SPUBLISH"), s.channel(), s.number())}
}

func (s *script) eval(a *actor) []command {
	p := s.place()
	source := pick(s, "return redis.error_reply('MOVED 1')", "return redis.call('INCR', KEYS[1])",
		fmt.Sprintf("return redis.status_reply(%q)", string(engine.ErrElsewhere)), "redis.setresp(3) return false",
		"redis.call('INCR', KEYS[1]) return redis.call('LPOP', KEYS[1])")
	return a.in(p, cmd("EVAL", source, 1, p.key("counter")))
}

func digest(source string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(source))) }

// newSource returns a new Lua script, and a function that returns its EVALSHA for a place.
func (s *script) newSource() (source string, evalsha func(place) command) {
	source = fmt.Sprintf("return {%d, redis.call('INCR', KEYS[1])}", s.number())
	return source, func(p place) command { return cmd("EVALSHA", digest(source), 1, p.key("counter")) }
}

func (s *script) loadScript(a *actor) []command {
	source, evalsha := s.newSource()
	commands := s.around(a, cmd("SCRIPT", "LOAD", source), evalsha)
	if s.oneIn(3) {
		return append(commands, s.around(a, cmd("SCRIPT", "FLUSH"), evalsha)...)
	}
	return append(commands, cmd("SCRIPT", "EXISTS", evalsha(s.place())[1]))
}

// loadedElsewhere is an argument that marks the EVALSHA of a script whose EVAL may have gone to another node.
const loadedElsewhere = "loaded elsewhere"

// evalThenEvalsha uses a script as ioredis does, which sends the source only once for each connection.
func (s *script) evalThenEvalsha(a *actor) []command {
	if s.lastEvalsha != nil && s.oneIn(4) {
		p := s.place()
		return a.in(p, append(s.lastEvalsha(p), loadedElsewhere))
	}
	source, evalsha := s.newSource()
	s.lastEvalsha = evalsha
	first := s.place()
	commands := a.in(first, cmd("EVAL", source, 1, first.key("counter")))
	if s.oneIn(2) {
		p := s.pin(a)
		return append(commands, s.transactionOf(a, s.write(p), evalsha(p))...)
	}
	second := s.place()
	return append(commands, a.in(second, evalsha(second))...)
}

func (s *script) replaceFunction(a *actor) []command {
	library := fmt.Sprintf("#!lua name=l\nredis.register_function('f', function() return %d end)", s.number())
	change := pick(s, cmd("FUNCTION", "LOAD", "REPLACE", library), cmd("FUNCTION", "LOAD", "REPLACE", library),
		cmd("FUNCTION", "DELETE", "l"))
	return s.around(a, change, func(p place) command { return cmd("FCALL", "f", 1, p.key("counter")) })
}

// onceCall is a command or a transaction inside ONCE.
type onceCall struct {
	user     string
	place    place
	commands []command
}

func (s *script) withOnce(a *actor, p place, words command) command {
	wrapped := append(cmd("ONCE", onceSessionOf(a.user), s.number()), words...)
	s.onceCalls = append(s.onceCalls, onceCall{a.user, p, []command{wrapped}})
	return wrapped
}

// keylessScript returns a script without keys, whose second run would show in the messages.
func (s *script) keylessScript() command {
	return cmd("EVAL", "redis.call('PUBLISH', ARGV[1], ARGV[2]) return ARGV[2]", 0, s.channel(), s.nestedMessage())
}

// once returns a new call inside ONCE, or the retry of a call of any connection of the same user.
func (s *script) once(a *actor) []command {
	earlier := slices.DeleteFunc(slices.Clone(s.onceCalls), func(c onceCall) bool {
		isFlush := c.commands[0].withoutOnce().isAny("FLUSHDB", "FLUSHALL")
		return c.user != a.user || isFlush && s.flushBlockers > 0 || len(c.commands) > 1 && a.pinned != nil
	})
	if len(earlier) > 0 && s.oneIn(2) {
		retry := pick(s, earlier...)
		return a.in(retry.place, retry.commands...)
	}

	p := s.place()
	if a.pinned != nil || !s.oneIn(4) {
		return a.in(p, s.withOnce(a, p, pick(s, s.write(p), s.write(p), s.keylessScript())))
	}
	commands := []command{{"MULTI"}, cmd("ONCE", onceSessionOf(a.user), s.number()), s.write(p), s.write(p), {"EXEC"}}
	s.onceCalls = append(s.onceCalls, onceCall{a.user, p, commands})
	return a.in(p, commands...)
}

// lockMs is the time to live of locks, which outlasts any script.
const lockMs = 3_600_000

func (s *script) lock(a *actor) []command {
	p := s.place()
	return a.in(p, pick(s, cmd("LOCK", p.key("lock"), lockMs), cmd("DEL", p.key("lock"))))
}

// search returns a change of a document or an index, and a query. The numbers of the documents are unique, so that
// each query has only one correct order.
func (s *script) search(a *actor) []command {
	p := s.place()
	key, words := "doc"+p.key(s.rng.IntN(3)), pick(s, "fox", "fox fox owl", "owl hare")
	document := cmd("HSET", key, "name", words, "kind", pick(s, "x", "y"), "number", s.number())
	create := cmd("FT.CREATE", "docs", "PREFIX", 1, "doc", "SCHEMA", "name", "TEXT", "kind", "TAG", "number", "NUMERIC")
	change := pick(s, document, document, document, document, create, create, create, cmd("DEL", key),
		pick(s, cmd("FT.DROPINDEX", "docs"), cmd("FT.ALIASUPDATE", "alias", "docs")))
	query := pick(s, cmd("FT.SEARCH", "docs", "fox|owl", "WITHSCORES", "SORTBY", "number"), cmd("FT._LIST"),
		cmd("FT.SEARCH", "alias", "@kind:{xx|x}", "SORTBY", "number", "DESC", "LIMIT", 1, 2),
		cmd("FT.AGGREGATE", "docs", "*", "GROUPBY", 1, "@kind", "REDUCE", "SUM", 1, "@number", "AS", "sum",
			"SORTBY", 2, "@kind", "ASC"))
	if s.oneIn(2) {
		return a.in(p, query, change)
	}
	return a.in(p, change, query)
}
