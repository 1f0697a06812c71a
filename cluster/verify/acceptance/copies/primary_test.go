package copies

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A redis-server replicates from one node while clients change data of all types, with commands whose effects depend on
// the time. When that node is killed, the replica must resume at another node without a full synchronization, and end
// with the same data.
func TestRedisReplicaResumesAtAnotherNode(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	c := harness.Start(t, 3, "--appendonly", "no")
	do(t, c.Nodes[0], "FUNCTION", "LOAD",
		"#!lua name=l\nredis.register_function('f', function(keys) return redis.call('incr', keys[1]) end)")
	do(t, c.Nodes[0], "EVAL", "for i = 1, 20000 do redis.call('hset', 'old' .. i % 100, i, ('v'):rep(i % 99)) end", "0")
	replica, _ := redisServer(t)
	if !canFollow(t, dial(t, replica)) {
		t.Skip("Redis follows from 7.0 on")
	}
	follow := func(n *harness.Node) {
		if v, err := harness.Ask(replica, "REPLICAOF", "127.0.0.1", strconv.Itoa(n.Port)); err != nil || v.IsError() {
			t.Fatal(v, err)
		}
	}
	followed := c.Followers()[0]
	follow(followed)

	var half, all sync.WaitGroup
	half.Add(4)
	rounds := amount(20, 100)
	for i := range 4 {
		all.Go(func() {
			passed := sync.OnceFunc(half.Done)
			defer passed()
			n := c.Leader()
			conn, err := harness.Dial(n.Addr())
			if err != nil {
				t.Error(err)
				return
			}
			defer conn.Close()
			for j := range rounds {
				if j == rounds/2 {
					passed()
				}
				for _, line := range changes {
					line = strings.NewReplacer("$k", fmt.Sprint(i, "-", j%7), "$n", strconv.Itoa(j)).Replace(line)
					v, err := conn.Do(strings.Fields(line)...)
					if err != nil || v.IsError() && !strings.HasPrefix(v.Str, "BUSYGROUP") {
						t.Errorf("%s: %v %v", line, v, err)
						return
					}
				}
			}
		})
	}
	half.Wait()
	followed.WaitFor("the replica has its copy", func() error {
		v, err := harness.Ask(replica, "INFO", "replication")
		if err != nil || field(v.Str, "master_link_status") != "up" {
			return fmt.Errorf("%v %v", v, err)
		}
		return nil
	})
	// A change of leader makes the replica reconnect, and it must resume with a partial synchronization.
	do(t, c.Nodes[0], "RAFT", "TRANSFER")
	followed.WaitFor("the replica goes on after a change of the leader", func() error {
		v, err := harness.Ask(followed.Addr(), "INFO", "stats")
		if err != nil || field(v.Str, "sync_partial_ok") == "0" || field(v.Str, "sync_full") != "1" {
			return fmt.Errorf("%s full, %s partial, %v", field(v.Str, "sync_full"), field(v.Str, "sync_partial_ok"),
				err)
		}
		return nil
	})
	followed.Kill()
	next := c.Leader()
	for _, n := range c.Followers() {
		if n != followed {
			next = n
		}
	}
	follow(next)
	all.Wait()
	// Make sure that the new node sends the replica a write, even if the writers have already finished.
	do(t, next, "SET", "last", "1")

	offset := ""
	next.WaitFor("the replica is as far as the node, and without what has expired", func() error {
		if v, err := harness.Ask(replica, "EXISTS", "gone"); err != nil || v.Int != 0 {
			return fmt.Errorf("%v, %v", v, err)
		}
		here, err := harness.Ask(next.Addr(), "INFO", "replication")
		there, err2 := harness.Ask(replica, "INFO", "replication")
		offset = field(here.Str, "master_repl_offset")
		got := field(there.Str, "slave_repl_offset")
		if got != offset || got == "" || field(there.Str, "master_link_status") != "up" {
			return fmt.Errorf("%s of %s (%v, %v)", got, offset, err, err2)
		}
		return nil
	})
	v, err := harness.Ask(next.Addr(), "INFO", "stats")
	if field(v.Str, "sync_full") != "0" || field(v.Str, "sync_partial_ok") == "0" ||
		field(v.Str, "total_net_repl_output_bytes") == "0" {
		t.Errorf("the replica did not just go on: %v %v", v, err)
	}
	here, err := harness.Dial(next.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer here.Close()
	there, err := harness.Dial(replica)
	if err != nil {
		t.Fatal(err)
	}
	defer there.Close()
	if n := compareData(t, here, there); n < 400 {
		t.Errorf("there are only %d keys", n)
	}
	if v, err := harness.Ask(replica, "FUNCTION", "LIST"); err != nil || len(v.Elems) != 1 {
		t.Errorf("the replica's functions: %v %v", v, err)
	}
}

// field returns the value of the named field in a reply to INFO.
func field(info, name string) string {
	_, rest, _ := strings.Cut("\n"+info, "\n"+name+":")
	value, _, _ := strings.Cut(rest, "\r")
	return value
}

var changes = []string{
	"SET s$k $n EX 1000", "INCRBYFLOAT f$k 0.1", "SETEX gone 1 $n", "APPEND a$k $n", "GETEX s$k PERSIST",
	"EXPIRE s$k 5000",
	"SADD t$k $n a b c d e", "SPOP t$k 2", "SRANDMEMBER t$k", "RPUSH l$k $n $n $n", "BLPOP l$k 1",
	"BLMOVE l$k m$k LEFT RIGHT 1", "BLMPOP 1 2 none l$k RIGHT COUNT 2", "LTRIM m$k -9 -1",
	"ZADD z$k $n a $n.5 $n", "BZPOPMIN z$k 1", "ZINCRBY z$k 0.3 a", "HSET h$k f $n $n 1", "HINCRBYFLOAT h$k f 0.7",
	"HDEL h$k $n", "PFADD p$k $n", "GEOADD g$k 13.361389 38.115556 $n",
	"XGROUP CREATE x$k g 0 MKSTREAM", "XADD x$k MAXLEN ~ 100 * f $n", "XADD x$k * f $n",
	"XREADGROUP GROUP g c COUNT 1 STREAMS x$k >", "XAUTOCLAIM x$k g d 0 0 COUNT 1",
	"XREADGROUP GROUP g c NOACK STREAMS x$k >",
	"SORT t$k ALPHA STORE o$k", "GEOSEARCHSTORE q$k g$k FROMLONLAT 15 37 BYRADIUS 200 km", "FCALL f 1 fn$k",
	"COPY h$k hcopy REPLACE", "SETBIT b$k $n 1", "SETRANGE r$k $n x",
}
