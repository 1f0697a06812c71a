package resp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// RANGE returns only the keys that the user may read, also in scripts, transactions and background reads.
func TestRangeFollowsACL(t *testing.T) {
	h, background := newBackgroundHarness(t) // The harness has the keys key:00000 to key:04999.
	admin, c := h.dial(), h.dial()
	admin.expect("+OK\r\n", "MSET", "a1", "1", "a2", "2", "b1", "3", "c1", "4", "c2", "5")
	admin.expect("+OK\r\n", "ACL", "SETUSER", "u", "on", "nopass", "~a*", "%W~b*", "+@all", "(%R~c* +range)",
		"(~key* +get)")
	c.expect("+OK\r\n", "AUTH", "u", "x")
	const all = "*4\r\n$2\r\na1\r\n$2\r\na2\r\n$2\r\nc1\r\n$2\r\nc2\r\n"
	const unfiltered = "*5\r\n$2\r\na1\r\n$2\r\na2\r\n$2\r\nb1\r\n$2\r\nc1\r\n$2\r\nc2\r\n"
	c.expect(all, "RANGE", "-", "[d")
	admin.expect(unfiltered, "RANGE", "-", "[d")
	c.expect(all, "EVAL", "return redis.call('RANGE', '-', '[d')", "0")
	c.expect(all, "EVAL_RO", "return redis.call('RANGE', '-', '[d')", "0")
	c.expect("+OK\r\n", "MULTI")
	c.expect("+QUEUED\r\n", "RANGE", "-", "[d")
	c.expect("*1\r\n"+all, "EXEC")
	admin.expect(unfiltered, "EVAL_RO", "return redis.call('RANGE', '-', '[d')", "0")

	c.send("SET", "a1", "x") // The following RANGE runs in the batch of this write.
	c.send("RANGE", "-", "(b", "VALUES")
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != "+OK\r\n*4\r\n$2\r\na1\r\n$1\r\nx\r\n$2\r\na2\r\n$1\r\n2\r\n" {
		t.Errorf("after a write: %q", got)
	}

	c.send("RANGE", "-", "+")
	h.runUntilIdle(c)
	if len(*background) != 1 {
		t.Fatalf("%d reads in the background", len(*background))
	}
	(*background)[0]()
	h.runUntilIdle(c)
	if got := c.takeOutput(); got != all {
		t.Errorf("in the background: %.200q", got)
	}
}

// When database 0 is partitioned, RANGE merges the keys of all shards in order, and applies its limit to the merged
// result.
func TestRangeMergesKeysAcrossShards(t *testing.T) {
	s := newShardPair(t)
	s.partitionDB0()
	c := s.local.dial()
	var keys []string
	for i := range 200 {
		keys = append(keys, fmt.Sprintf("key%03d", i))
		s.expect(c, "+OK\r\n", "SET "+keys[i]+" "+fmt.Sprint(i))
	}
	s.expect(c, ":1\r\n", "RPUSH key0500 x")
	keys = slices.Insert(keys, 51, "key0500") // This key sorts directly after key050.
	reply := func(keys []string, values bool) string {
		out := ""
		n := 0
		for _, k := range keys {
			out += fmt.Sprintf("$%d\r\n%s\r\n", len(k), k)
			n++
			if values {
				n++
				v := strings.TrimLeft(k[3:], "0")
				if k == "key0500" {
					out += "$-1\r\n"
				} else {
					out += fmt.Sprintf("$%d\r\n%s\r\n", max(len(v), 1), v+strings.Repeat("0", max(1-len(v), 0)))
				}
			}
		}
		return fmt.Sprintf("*%d\r\n", n) + out
	}
	for _, test := range []struct {
		args         string
		from, to     int
		reverse, val bool
	}{
		{"- +", 0, 201, false, false},
		{"- + COUNT 7", 0, 7, false, false},
		{"(key000 [key0500 VALUES", 1, 52, false, true},
		{"+ [key040 REV VALUES COUNT 160", 41, 201, true, true},
		{"+ (key050 REV", 51, 201, true, false},
	} {
		want := slices.Clone(keys[test.from:test.to])
		if test.reverse {
			slices.Reverse(want)
		}
		s.expect(c, reply(want, test.val), "RANGE "+test.args)
	}
	s.expect(c, "*0\r\n", "RANGE [x +")
	c.mode = Cluster // A cluster-mode client also gets all keys, because it would not merge replies itself.
	s.expect(c, reply(keys, false), "RANGE - +")
}
