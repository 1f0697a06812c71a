package acceptance

import (
	"crypto/sha1"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
	"github.com/laurocaetano/foxtail/resp/client"
)

// A roundTrip is a request of a library, and a regular expression for the part of the reply that the library uses.
// The expression sees the reply as flatten writes it.
type roundTrip struct{ request, reply string }

var hello3 = roundTrip{"HELLO 3", `version \d+\.\d+\.\d+ proto :3 id :\d+ mode standalone role master`}

// handshakes lists the requests that each client library sends on a new connection.
var handshakes = map[string][]roundTrip{
	"Jedis": {
		hello3,
		{"CLIENT SETINFO LIB-NAME jedis", "^OK$"},
		{"CLIENT SETINFO LIB-VER 8.0.0", "^OK$"},
	},
	"Lettuce": {
		hello3,
		{"CLIENT SETINFO lib-name Lettuce", "^OK$"},
		{"CLIENT SETINFO lib-ver 7.7.0.RELEASE/0123abc", "^OK$"},
		{"CLIENT MAINT_NOTIFICATIONS on moving-endpoint-type internal-ip", "^OK$"},
	},
	"Redisson": {
		{"PING", "^PONG$"},
	},
	"StackExchange.Redis": {
		hello3,
		{"CLIENT SETNAME web1(SE.Redis-v3.1.31)", "^OK$"},
		{"CLIENT SETINFO lib-name SE.Redis", "^OK$"},
		{"CLIENT SETINFO lib-ver 3.1.31", "^OK$"},
		{"CLIENT ID", `^:\d+$`},
		{"CONFIG GET replica-read-only", "^replica-read-only yes$"},
		{"CONFIG GET databases", "^databases 16$"},
		{"SENTINEL MASTERS", "^-ERR"}, // The library must not mistake the node for a Sentinel.
		{"INFO replication", `\nrole:master\r`},
		// With version 8.4, the library uses IFEQ for its locks.
		{"INFO server", `(?s)\nredis_version:8\.4\.\d+\r.*\nredis_mode:standalone\r`},
		{"CLUSTER NODES", "^-ERR"},
		{"GET __Booksleeve_TieBreak", "^nil$"},
		{"ECHO \x00\xff\x01", "^\x00\uFFFD\x01$"},
	},
}

// These scripts use the commands of Redisson's lock. The lock is a hash that counts how often its owner has taken it.
const (
	takeLock = `local lock, lease, owner = KEYS[1], ARGV[1], ARGV[2]
		local isBusy = redis.call('exists', lock) == 1 and redis.call('hexists', lock, owner) == 0
		if isBusy then return redis.call('pttl', lock) end
		redis.call('hincrby', lock, owner, 1)
		redis.call('pexpire', lock, lease)`
	releaseLock = `local lock, channel, owner, announce = KEYS[1], KEYS[2], ARGV[1], ARGV[2]
		if redis.call('hexists', lock, owner) == 0 then return end
		if redis.call('hincrby', lock, owner, -1) > 0 then return 0 end
		redis.call('del', lock)
		redis.call(announce, channel, 0)
		return 1`
)

// bench/smoke cannot install Jedis, Lettuce, Redisson and StackExchange.Redis. This test sends what their source code
// sends on connecting, for locks, in a failover with Sentinel, and without a quorum. The sources were read in August
// 2026: Jedis after 8.0.0-beta1, Lettuce after 7.7.0, Redisson after 4.7.0, and StackExchange.Redis 3.1.31.
func TestExchangesOfJavaAndDotNetLibraries(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 0)
	sentinels := map[*harness.Node]string{}
	for range 3 {
		port := strconv.Itoa(harness.FreePort(t))
		// These long timeouts keep a busy machine from causing an election or a refused request.
		node := c.Add("--sentinel-port", port, "--cluster-node-timeout", "3000", "--failover-hold", "8000")
		sentinels[node] = "127.0.0.1:" + port
	}
	c.WaitVoters(3)
	leader, followers := c.Leader(), c.Followers()

	for library, handshake := range handshakes {
		t.Run("connect/"+library, func(t *testing.T) {
			converse(t, leader.Addr()).expect(handshake...)
			converse(t, followers[0].Addr()).expect(handshake...)
		})
	}
	t.Run("lock/StackExchange.Redis", func(t *testing.T) { testStackExchangeLock(t, followers[0], followers[1]) })
	t.Run("discover", func(t *testing.T) { testSentinelDiscovery(t, sentinels[followers[0]], leader) })

	// One Redisson client holds a reentrant lock twice, and another client waits for the lock, while the leader is
	// killed.
	take, release := "EVALSHA "+digest(takeLock)+" 1 {l} 600000 ", "EVALSHA "+digest(releaseLock)+" 2 {l} {l}:free "
	holder := converse(t, leader.Addr())
	holder.expect(
		roundTrip{"WAIT 0 0", `^:\d$`},
		roundTrip{"WAITAOF 0 0 0", `^:\d :\d$`},
		// If INFO listed replicas, Redisson would send WAIT with each lock, and fail unless a replica confirmed the
		// write.
		roundTrip{"INFO ALL", `\nconnected_slaves:0\r`},
		roundTrip{take + "holder", "^-NOSCRIPT"})
	do(t, leader, "SCRIPT", "LOAD", takeLock)
	do(t, leader, "SCRIPT", "LOAD", releaseLock)
	holder.expect(roundTrip{take + "holder", "^nil$"}, roundTrip{take + "holder", "^nil$"})
	waiter := converse(t, followers[0].Addr())
	waiter.expect(roundTrip{"SUBSCRIBE {l}:free", "^subscribe {l}:free :1$"})

	// Jedis and StackExchange.Redis subscribe to one event, Lettuce subscribes to all events, and Redisson polls.
	oneEvent, allEvents := converse(t, sentinels[followers[0]]), converse(t, sentinels[followers[1]])
	oneEvent.expect(roundTrip{"SUBSCRIBE +switch-master", `^subscribe \+switch-master :1$`})
	allEvents.expect(roundTrip{"PSUBSCRIBE *", `^psubscribe \* :1$`})
	leader.Kill()
	next, other := c.Leader(), c.Followers()[0]
	switched := fmt.Sprintf(`message .*\+switch-master mymaster 127.0.0.1 %d 127.0.0.1 %d$`, leader.Port, next.Port)
	oneEvent.await(switched)
	allEvents.await(switched)
	converse(t, sentinels[other]).expect(
		roundTrip{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", fmt.Sprintf("^127.0.0.1 %d$", next.Port)})

	converse(t, next.Addr()).expect(
		roundTrip{"ROLE", "^master "}, // StackExchange.Redis accepts a primary only if ROLE says master.
		roundTrip{take + "waiter", `^:[1-9]\d*$`},
		roundTrip{release + "waiter publish", "^nil$"},
		roundTrip{release + "holder publish", "^:0$"},
		roundTrip{release + "holder publish", "^:1$"})
	waiter.await("^message {l}:free 0$")
	converse(t, other.Addr()).expect(roundTrip{take + "waiter", "^nil$"})

	next.Kill()
	testExchangesWithoutQuorum(t, other)
}

func testStackExchangeLock(t *testing.T, holderNode, otherNode *harness.Node) {
	holder, other := converse(t, holderNode.Addr()), converse(t, otherNode.Addr())
	holder.expect(roundTrip{"SET lock holder EX 600 NX", "^OK$"})
	other.expect(
		roundTrip{"SET lock other EX 600 NX", "^nil$"},
		roundTrip{"SET lock other IFEQ other EX 600", "^nil$"},
		roundTrip{"DELEX lock IFEQ other", "^:0$"})
	holder.expect(roundTrip{"SET lock holder IFEQ holder EX 900", "^OK$"}, roundTrip{"DELEX lock IFEQ holder", "^:1$"})

	// Older versions of the library release a lock in a transaction, which must fail if the lock has a new owner.
	check := []roundTrip{{"SET lock holder EX 600", "^OK$"}, {"WATCH lock", "^OK$"}, {"GET lock", "^holder$"},
		{"MULTI", "^OK$"}}
	holder.expect(check...)
	holder.expect(roundTrip{"DEL lock", "^QUEUED$"}, roundTrip{"EXEC", "^:1$"})
	holder.expect(check...)
	other.expect(roundTrip{"SET lock other", "^OK$"})
	holder.expect(roundTrip{"DEL lock", "^QUEUED$"}, roundTrip{"EXEC", "^nil$"}, roundTrip{"GET lock", "^other$"})
}

func testSentinelDiscovery(t *testing.T, sentinel string, leader *harness.Node) {
	twice := func(fields string) string { return fmt.Sprintf(`^(name \S+ ip 127.0.0.1 port \d+ %s ?){2}$`, fields) }
	replicas := twice(`.*?flags slave .*?master-link-status ok .*?`)
	converse(t, sentinel).expect(
		roundTrip{"HELLO 3", "mode sentinel"},
		roundTrip{"CLIENT SETINFO lib-name Lettuce", "^OK$"},
		roundTrip{"PING", "^PONG$"},
		roundTrip{"INFO server", `\nredis_mode:sentinel\r`},
		roundTrip{"SENTINEL GET-MASTER-ADDR-BY-NAME mymaster", fmt.Sprintf("^127.0.0.1 %d$", leader.Port)},
		roundTrip{"SENTINEL MASTER mymaster", fmt.Sprintf("ip 127.0.0.1 port %d .*flags master", leader.Port)},
		roundTrip{"SENTINEL REPLICAS mymaster", replicas},
		roundTrip{"SENTINEL SLAVES mymaster", replicas},
		// Redisson does not start unless it can connect to two Sentinels.
		roundTrip{"SENTINEL SENTINELS mymaster", twice(`.*?flags sentinel.*?`)})
}

// Redisson repeats a request after -MASTERDOWN. The other libraries pass that error to the application and stay at the
// node, so the node must close their connections.
func testExchangesWithoutQuorum(t *testing.T, node *harness.Node) {
	// Run the libraries concurrently, because the node holds each request for failover-hold before it refuses it.
	var libraries sync.WaitGroup
	defer libraries.Wait()
	for library, handshake := range handshakes {
		c := converse(t, node.Addr())
		libraries.Go(func() {
			reply, err := c.connectAndRead(handshake)
			isRetried := library == "Redisson" && strings.HasPrefix(reply.Str, "MASTERDOWN")
			if !isRetried && !process.IsClosed(err) {
				t.Errorf("%s without a quorum: got %q, %v, want a closed connection", library, flatten(reply), err)
			}
		})
	}
}

// A conversation is a connection to a node that fails the test on any I/O error.
type conversation struct {
	*harness.Conn
	t *testing.T
}

func converse(t *testing.T, addr string) conversation {
	t.Helper()
	conn, err := harness.Dial(addr)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.Timeout = harness.WaitMax
	return conversation{conn, t}
}

// expect sends the requests as a pipeline, and checks the replies.
func (c conversation) expect(exchanges ...roundTrip) {
	c.t.Helper()
	for _, e := range exchanges {
		if err := c.Send(strings.Split(e.request, " ")...); err != nil {
			c.t.Fatalf("%q: %v", e.request, err)
		}
	}
	for _, e := range exchanges {
		v, err := c.Receive()
		if err != nil || !regexp.MustCompile(e.reply).MatchString(flatten(v)) {
			c.t.Fatalf("%q: got %q, %v, want %q", e.request, flatten(v), err, e.reply)
		}
	}
}

// connectAndRead sends the handshake and a GET, and returns the reply to GET.
func (c conversation) connectAndRead(handshake []roundTrip) (client.Value, error) {
	for _, e := range handshake {
		if _, err := c.Do(strings.Split(e.request, " ")...); err != nil {
			return client.Value{}, err
		}
	}
	return c.Do("GET", "k")
}

// await reads messages until one matches the regular expression.
func (c conversation) await(message string) {
	c.t.Helper()
	for {
		v, err := c.Receive()
		if err != nil {
			c.t.Fatalf("waiting for %q: %v", message, err)
		}
		if regexp.MustCompile(message).MatchString(flatten(v)) {
			return
		}
	}
}

// flatten writes the elements of a reply with spaces between them. Integers begin with ":", and errors with "-".
func flatten(v client.Value) string {
	switch {
	case v.Null:
		return "nil"
	case v.IsError():
		return "-" + v.Str
	case v.Kind == client.Integer:
		return fmt.Sprint(":", v.Int)
	}
	var words []string
	for _, elem := range v.Elems {
		words = append(words, flatten(elem))
	}
	return v.Str + strings.Join(words, " ")
}

func digest(script string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(script))) }
