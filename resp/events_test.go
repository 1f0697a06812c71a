package resp

import (
	"fmt"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

// The keyspace events, their classes and their order are compared with Redis. The transcript omits the keymiss event
// for a key that a write reads, such as a source of SUNIONSTORE, because Foxtail emits keymiss only for read commands.
func TestKeyspaceEventsLikeRedis(t *testing.T) {
	redis := startOracle(t)
	if got := redis.do("CONFIG", "SET", "notify-keyspace-events", "KEAmn"); got != "+OK\r\n" {
		t.Fatal(got)
	}
	compareTranscript(t, redis, 3, `
		A> PSUBSCRIBE __key*
		B> SET a 1
		B> SET a 2 EX 100
		B> SET a 3 KEEPTTL
		B> SET a 1 XX GET
		B> SETEX a 100 1
		B> PSETEX a 100000 1
		B> SETNX a 1
		B> SETNX new 1
		B> GET a
		B> GET nope
		B> MGET a nope nope2
		B> EXISTS a nope
		B> TTL nope
		B> TYPE nope
		B> GETSET a 7
		B> GETDEL new
		B> GETEX a EX 10
		B> GETEX a PERSIST
		B> APPEND a x
		B> SETRANGE a 1 y
		B> SET n 1
		B> INCR n
		B> DECRBY n 3
		B> INCRBYFLOAT n 1.5
		B> INCR fresh
		B> MSET a 1 m2 2
		B> MSETNX m3 1 m4 2
		B> EXPIRE a 100
		B> EXPIRE a -1
		B> PEXPIRE m2 100000
		B> PERSIST m2
		B> RENAME m2 m5
		B> RENAME m5 m3
		B> RENAMENX m3 m6
		B> COPY m6 m7
		B> COPY m6 m7 REPLACE
		B> MOVE m7 3
		B> DEL m6 m4 nope
		B> UNLINK n
		B> SETBIT bits 3 1
		B> BITOP NOT bits2 bits
		B> BITFIELD bits SET u8 0 5
		B> LPUSH l a b c
		B> RPUSH l d
		B> LPUSHX l e
		B> RPUSHX nol e
		B> LINSERT l BEFORE a x
		B> LSET l 0 q
		B> LREM l 0 q
		B> LTRIM l 0 2
		B> LPOP l
		B> RPOP l 5
		B> RPUSH l 1 2
		B> RPOPLPUSH l l2
		B> LMOVE l l2 LEFT RIGHT
		B> LTRIM l2 5 6
		B> HSET h a 1 b 2
		B> HSETNX h c 1
		B> HINCRBY h a 2
		B> HINCRBYFLOAT h a 2.5
		B> HDEL h a b nope
		B> HDEL h c
		B> HMSET h x 1
		B> SADD s 1 2 3 x
		B> SADD s 1
		B> SREM s 1 9
		B> SMOVE s s2 2
		B> SMOVE s s2 3
		B> SPOP s2 9
		B> SADD s 5
		B> SINTERSTORE s3 s s
		B> SREM s x 5
		B> ZADD z 1 a 2 b 3 c
		B> ZADD z XX 5 a
		B> ZADD z INCR 5 a
		B> ZINCRBY z 1 b
		B> ZREM z a
		B> ZPOPMIN z
		B> ZPOPMAX z
		B> ZADD z 1 a 2 b 3 c 4 d
		B> ZREMRANGEBYSCORE z 1 1
		B> ZREMRANGEBYRANK z 0 0
		B> ZRANGESTORE z2 z 0 -1
		B> ZUNIONSTORE z3 2 z z2
		B> ZREMRANGEBYLEX z - +
		B> PFADD hll a b
		B> PFADD hll2 c
		B> PFMERGE hll hll2
		B> SORT z2 BY nosort STORE sorted
		B> MULTI
		B> SET t 1
		B> GET nothere
		B> DEL t
		B> EXEC
		B> SELECT 3
		B> SET a 1
		B> FLUSHDB
		B> SELECT 0
		B> FLUSHALL
	`, "--notify-keyspace-events", "KEAmn")
}

func TestKeyspaceEventsAreFilteredByClass(t *testing.T) {
	for _, c := range []struct {
		letters, want string
	}{
		{"", ""}, {"K", ""}, {"A", ""}, {"KE", ""},
		{"K$", "__keyspace@0__:a=set"}, {"E$", "__keyevent@0__:set=a"}, {"Kg", "__keyspace@0__:a=del"},
		{"KEA", "__keyspace@0__:a=set __keyevent@0__:set=a __keyspace@0__:a=del __keyevent@0__:del=a"},
		{"Kn", "__keyspace@0__:a=new"}, {"Em", "__keyevent@0__:keymiss=a"}, {"Klshzxet", ""},
	} {
		h := newHarness(t)
		a, b := h.dial(), h.dial()
		a.do("PSUBSCRIBE", "*")
		b.expect("+OK\r\n", "CONFIG", "SET", "notify-keyspace-events", c.letters)
		b.do("SET", "a", "1")
		b.do("DEL", "a")
		b.do("GET", "a")
		h.runUntilIdle(a)
		var got []string
		for _, m := range strings.Split(a.takeOutput(), "pmessage\r\n")[1:] {
			lines := strings.Split(m, "\r\n")
			got = append(got, lines[3]+"="+lines[5])
		}
		if s := strings.Join(got, " "); s != c.want {
			t.Errorf("%q: got %q, want %q", c.letters, s, c.want)
		}
	}
}

// While keyspace notifications are off, writes must not queue any event, even if a client subscribes to other channels.
func TestNoListenerWithoutEvents(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("SUBSCRIBE", "a")
	w := h.dial()
	for i := range 100 {
		w.do("SET", fmt.Sprint(i), "x")
	}
	if cap(h.srv.pushes.pending.items) != 0 {
		t.Error("there was news")
	}
}

// A lagging node applies several changes of notify-keyspace-events, and the writes between them, in one turn. Each
// write must follow the setting at its own position in the log.
func TestEventsBeginAndEndWithTheirSetting(t *testing.T) {
	h := newHarness(t)
	c := h.dial()
	c.do("SUBSCRIBE", "__keyevent@0__:set")
	var b engine.BatchWriter
	for _, classes := range []string{"AE", "", "$E", "lE"} {
		b.SetSettings(map[string]string{"notify-keyspace-events": classes})
		b.Command(0, [][]byte{[]byte("SET"), []byte("k" + classes), []byte("1")})
	}
	h.rep.index++
	if err := h.rep.eng.Apply(h.rep.entry(b.Bytes()), h.srv.Foreign()); err != nil {
		t.Fatal(err)
	}
	h.runUntilIdle(c)
	const message = "*3\r\n$7\r\nmessage\r\n$18\r\n__keyevent@0__:set\r\n$3\r\n"
	if got, want := c.takeOutput(), message+"kAE\r\n"+message+"k$E\r\n"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// eventsOf sends commands, which are separated by commas, and returns the events of the last one.
func eventsOf(h *harness, writer, subscriber *testConn, commands string) string {
	for command := range strings.SplitSeq(commands, ",") {
		h.runUntilIdle(subscriber)
		subscriber.takeOutput()
		writer.do(strings.Fields(command)...)
	}
	h.runUntilIdle(subscriber)
	return eventList(subscriber.takeOutput())
}

// eventList returns the event and the key of each message from the channels of events.
func eventList(messages string) string {
	var events []string
	for messages != "" {
		var m reply
		m, messages = parseReply(messages)
		_, name, _ := strings.Cut(m.elements[2].text, ":")
		events = append(events, name+":"+m.elements[3].text)
	}
	return strings.Join(events, " ")
}

func TestEventsOfOverwrittenKeys(t *testing.T) {
	h := newHarness(t, "--notify-keyspace-events", "EAnoc")
	writer, subscriber := h.dial(), h.dial()
	subscriber.do("PSUBSCRIBE", "*")
	for commands, want := range map[string]string{
		"SET k 1":                                  "new:k set:k",
		"SET k 1, SET k 2":                         "overwritten:k set:k",
		"SET k 1, INCR k":                          "incrby:k",
		"SADD k 1, MSET k 2":                       "overwritten:k type_changed:k set:k",
		"SADD k 1, SUNIONSTORE k k":                "overwritten:k sunionstore:k",
		"SADD k 1, SORT k STORE k":                 "overwritten:k type_changed:k sortstore:k",
		"SADD k 1, ZUNIONSTORE j 1 k":              "new:j zunionstore:j",
		"SADD k 1, SINTERSTORE k none":             "del:k",
		"SET k 1, SADD j 1, RENAME j k":            "new:k rename_from:j rename_to:k overwritten:k type_changed:k",
		"SET k 1, SET j 1, COPY j k REPLACE":       "new:k copy_to:k overwritten:k",
		"SET k 1, COPY k k DB 1, MOVE k 1":         "",
		"HSETEX k EX 9 FIELDS 1 a 1":               "new:k hset:k hexpire:k",
		"SET k 1, COPY k k DB 1, MOVE k 1 replace": "new:k move_from:k move_to:k overwritten:k",
	} {
		if got := eventsOf(h, writer, subscriber, "FLUSHALL,"+commands); got != want {
			t.Errorf("%s: %q, want %q", commands, got, want)
		}
	}
}

// A node below feature level 5 does not know the event class "o", and would keep its previous setting.
func TestClassesOfOverwrittenKeysNeedLevel5(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Level = 4
	if got := h.dial().do("CONFIG", "SET", "notify-keyspace-events", "Eo"); !strings.Contains(got, "level 5") {
		t.Errorf("at level 4: %q", got)
	}
}

const (
	// eventSources creates the keys that eventCommands read. eventTargets lists the initial states of the key k, on
	// which eventCommands work.
	eventSources = "FLUSHALL, SET s 5, RPUSH l 1 2, SADD t a b, ZADD z 1 a 2 b, GEOADD g 1 1 a, PFADD p q, SADD t1 a"
	eventTargets = `PING; SET k 1; SET k 1 EX 999; RPUSH k a; RPUSH k a b; SADD k a; SADD k a b; HSET k a 1; PFADD k a;
		HSETEX k EX 999 FIELDS 2 a 1 b 2; ZADD k 1 a; ZADD k 1 a 2 b`
	eventCommands = `SET k 2; SET k 2 XX; SET k 2 NX; SET k 2 GET; SET k 2 KEEPTTL; SET k 2 EX 99; SET k 2 EXAT 1;
		SET k 2 IFEQ 1; SET k 2 IFNE 7; SETNX k 2; SETEX k 99 2; PSETEX k 99999 2; GETSET k 2; GETDEL k;
		GETEX k PERSIST; GETEX k EXAT 1; GETEX k EX 99; MSET k 1 j 2 k 3; MSETNX j 1 j 2; MSETEX 2 k 1 j 2;
		MSETEX 2 k 1 j 2 EX 99; MSETEX 1 k 1 KEEPTTL; APPEND k x; SETRANGE k 1 x; INCR k; INCRBYFLOAT k 1.5; INCREX k;
		INCREX k BYFLOAT 0.5; INCREX k EX 99 ENX; INCREX k EXAT 1; INCREX k PERSIST; INCREX k UBOUND 0 EX 99;
		DELEX k IFEQ 1; SETBIT k 1 1; BITFIELD k SET u8 0 1; BITOP OR k s; BITOP OR k none; BITOP NOT k k; PFADD k b;
		PFMERGE k p; UNLINK k; EXPIRE k 99; EXPIRE k -1; PERSIST k; RENAME s k; RENAME l k; RENAME k k; RENAMENX s k;
		COPY s k; COPY l k REPLACE; COPY k j DB 1; MOVE k 1; RESTORE k 0 PAYLOAD REPLACE;
		RESTORE k 1 PAYLOAD REPLACE ABSTTL; SORT l STORE k; SORT none STORE k; SUNIONSTORE k t; SINTERSTORE k t none;
		SINTERSTORE k t; SDIFFSTORE k t; ZUNIONSTORE k 1 z; ZINTERSTORE k 1 z; ZDIFFSTORE k 1 z; ZRANGESTORE k z 0 -1;
		ZRANGESTORE k none 0 -1; GEOSEARCHSTORE k g FROMLONLAT 1 1 BYRADIUS 1 km; GEORADIUS g 1 1 1 km STORE k;
		GEORADIUS g 9 9 1 km STORE k; GEOADD k 1 1 a; LPUSHX k a; RPOP k 5; LSET k 0 x; LINSERT k BEFORE a x;
		LREM k 0 a; LTRIM k 1 0; LMOVE k j LEFT RIGHT; LMOVE k k LEFT RIGHT; LMPOP 1 k LEFT COUNT 5; SADD k c;
		SREM k a; SMOVE k j a; SMOVE t1 k a; SPOP k 5; HSET k a 2; HSETNX k c 1; HDEL k a; HINCRBYFLOAT k a 1;
		HEXPIRE k 99 FIELDS 1 a; HEXPIREAT k 1 FIELDS 2 a b; HPERSIST k FIELDS 1 a; HGETDEL k FIELDS 1 a;
		HGETEX k EX 99 FIELDS 1 a; HGETEX k EXAT 1 FIELDS 1 a; HGETEX k PERSIST FIELDS 1 a; HSETEX k FIELDS 1 a 2;
		HSETEX k EX 99 FIELDS 1 a 2; HSETEX k EXAT 1 FIELDS 1 a 2; HSETEX k FXX FIELDS 1 a 2; ZADD k 3 a;
		ZADD k INCR 0 a; ZREM k a; ZPOPMAX k 5; ZMPOP 1 k MIN; ZREMRANGEBYSCORE k 0 1; ZREMRANGEBYLEX k - +`
)

// TestDifferEvents compares the events of many commands on each type of key. It needs Redis 8.8 as -differ-server.
//
//ci:redis8
func TestDifferEvents(t *testing.T) {
	if *differServer == "" {
		t.Skip("needs -differ-server")
	}
	redis := startDifferServer(t)
	if !redis.product.isRedisFrom(808) {
		t.Skip("needs Redis 8.8 or later")
	}
	redis.do("CONFIG", "SET", "notify-keyspace-events", "EAnoc")
	redis.do("SET", "s", "5")
	payload, _ := parseReply(redis.do("DUMP", "s"))
	d := &differ{t: t, redis: redis}
	d.theirs[0] = dialRaw(t, redis.conn.RemoteAddr().String())
	defer d.theirs[0].Close()
	d.theirs[0].send(t, encode(nil, []string{"PSUBSCRIBE", "*"}))
	d.received(0, 1)
	h := newHarness(t, "--notify-keyspace-events", "EAnoc")
	writer, subscriber := h.dial(), h.dial()
	subscriber.do("PSUBSCRIBE", "*")
	both := func(command string) (got, want string) {
		words := strings.Fields(command)
		if at := indexAfter(words, "PAYLOAD"); at > 0 {
			words[at-1] = payload.text
		}
		writer.do(words...)
		h.runUntilIdle(subscriber)
		redis.do(words...)
		d.waitForRedis()
		return eventList(subscriber.takeOutput()), eventList(d.received(0, 0))
	}
	for command := range strings.SplitSeq(eventCommands, ";") {
		for target := range strings.SplitSeq(eventTargets, ";") {
			for setup := range strings.SplitSeq(eventSources+","+target, ",") {
				both(setup)
			}
			if got, want := both(command); got != want {
				t.Errorf("%s, %s: %q, want %q", strings.TrimSpace(target), strings.TrimSpace(command), got, want)
			}
		}
	}
}
