package resp

import (
	"strings"
	"testing"
)

// eventsOf sends commands, which are separated by commas, and returns the events of the last one.
func eventsOf(h *harness, writer, subscriber *testConn, commands string) string {
	for command := range strings.SplitSeq(commands, ",") {
		h.rest(subscriber)
		subscriber.got()
		writer.do(strings.Fields(command)...)
	}
	h.rest(subscriber)
	return eventList(subscriber.got())
}

// eventList returns the event and the key of each message from the channels of events.
func eventList(messages string) string {
	var events []string
	for messages != "" {
		var m reply
		m, messages = parseReply(messages)
		_, name, _ := strings.Cut(m.sub[2].text, ":")
		events = append(events, name+":"+m.sub[3].text)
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

// An older node would not know the classes, and would keep its previous ones.
func TestClassesOfOverwrittenKeysNeedLevel5(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Level = 4
	if got := h.dial().do("CONFIG", "SET", "notify-keyspace-events", "Eo"); !strings.Contains(got, "level 5") {
		t.Errorf("at level 4: %q", got)
	}
}

const (
	// eventSources are the keys that eventCommands read, and eventTargets what they find at the key k.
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
		if at := after(words, "PAYLOAD"); at > 0 {
			words[at-1] = payload.text
		}
		writer.do(words...)
		h.rest(subscriber)
		redis.do(words...)
		d.fence()
		return eventList(subscriber.got()), eventList(d.received(0, 0))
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
