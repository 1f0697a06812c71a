package core

import (
	"fmt"
	"strings"
	"testing"
)

// A single command that processes many elements must yield while it runs, so that the node can do other work.
func TestLongCommandsYield(t *testing.T) {
	n := newNode(t)
	for i := range 500 {
		n.do(args(fmt.Sprintf("SADD s%d %d", i%2, i)))
		n.do(args(fmt.Sprintf("ZADD z %d %d", i, i)))
		n.do(args(fmt.Sprintf("SET k%d x", i)))
	}
	for _, line := range []string{
		"SORT s0 STORE to", "SUNIONSTORE to s0 s1", "SINTERSTORE to s0 s0", "SDIFFSTORE to s0 s1",
		"ZUNIONSTORE to 2 z s0", "ZINTERSTORE to 2 z s0",
		"ZDIFFSTORE to 2 z s1", "MSET" + manyKeys(200, " x"), "DEL" + manyKeys(200, ""),
	} {
		pauses := 0
		n.e.OnPause(50, func(between bool) {
			if !between {
				pauses++
			}
		})
		n.do(args(line))
		n.e.OnPause(0, nil)
		if pauses < 2 {
			t.Errorf("%.20s: could be suspended %d times", line, pauses)
		}
	}
}

func TestLongReadsInScriptsAndTransactionsYield(t *testing.T) {
	n := newNode(t)
	for i := 0; i < 2*ShortRead; i += 64 {
		for _, add := range []string{"RPUSH l", "SADD s", "HSET h", "ZADD z", "MSET"} {
			line := add
			for j := range 64 {
				line += fmt.Sprint(" ", i+j)
				if add != "RPUSH l" && add != "SADD s" {
					line += fmt.Sprint(" ", i+j)
				}
			}
			n.do(args(line))
		}
	}
	for range 2 * ShortRead {
		n.do(args("XADD x * a b"))
	}
	for _, read := range []string{"LRANGE l 0 -1", "SMEMBERS s", "HGETALL h", "HKEYS h", "ZRANGE z 0 -1", "KEYS *",
		"KEYS *x", "XRANGE x - +"} {
		pauses := 0
		n.e.OnPause(50, func(between bool) {
			if !between {
				pauses++
			}
		})
		script := "return #redis.call('" + strings.ReplaceAll(read, " ", "', '") + "')"
		n.do([][]byte{[]byte("EVAL"), []byte(script), []byte("0")})
		n.e.OnPause(0, nil)
		if pauses < 2*ShortRead/50 {
			t.Errorf("%s: could be suspended %d times", read, pauses)
		}
	}
}

// A command that removes many members of a sorted set must yield between its partial changes of the key.
func TestLargeSortedSetRangeRemovalYields(t *testing.T) {
	n := newNode(t)
	for i := range 5 * ChangeMax {
		n.do(args(fmt.Sprintf("ZADD z %d %d", i, i)))
	}
	pauses := 0
	n.e.OnPause(1, func(between bool) {
		if !between {
			pauses++
		}
	})
	got := n.do(args(fmt.Sprintf("ZREMRANGEBYSCORE z 10 %d", 4*ChangeMax+9)))
	n.e.OnPause(0, nil)
	if want := fmt.Sprintf(":%d\r\n", 4*ChangeMax); got != want || pauses != 4 {
		t.Errorf("%q after %d pauses, want %q after 4", got, pauses, want)
	}
	if got, want := n.do(args("ZRANGE z 8 11")),
		n.do(args(fmt.Sprintf("ZRANGEBYSCORE z 8 %d", 4*ChangeMax+11))); got != want {
		t.Errorf("%q stay, want %q", got, want)
	}
	if got := n.do(args("ZREMRANGEBYRANK z 0 -1")) +
		n.do(args("EXISTS z")); got != fmt.Sprintf(":%d\r\n:0\r\n", ChangeMax) {
		t.Errorf("removing the rest: %q", got)
	}
}

// SPOP with a large count must yield while it runs, and must return each member only once.
func TestLargeSpopYields(t *testing.T) {
	n := newNode(t)
	for i := range 5 * ChangeMax {
		n.do(args(fmt.Sprintf("SADD s %d", i)))
	}
	pauses := 0
	n.e.OnPause(1, func(between bool) {
		if !between {
			pauses++
		}
	})
	popped := strings.Fields(n.do(args(fmt.Sprintf("SPOP s %d", 4*ChangeMax))))
	n.e.OnPause(0, nil)
	seen := map[string]bool{}
	for i := 2; i < len(popped); i += 2 { // Every other word is a RESP length.
		seen[popped[i]] = true
	}
	left := n.do(args("SCARD s"))
	if want := fmt.Sprintf(":%d\r\n", ChangeMax); len(seen) != 4*ChangeMax || left != want || pauses < 4 {
		t.Errorf("%d members came, %q stay, %d pauses", len(seen), left, pauses)
	}
}

// A pop of many elements from either end must yield while it runs, and must return the elements in the order of single
// pops.
func TestLargePopsYieldAndKeepOrder(t *testing.T) {
	n := newNode(t)
	const total = 3*ChangeMax + 100
	for _, pop := range []string{"LPOP l", "RPOP l", "ZPOPMIN z", "ZPOPMAX z", "LMPOP 1 l LEFT COUNT",
		"ZMPOP 1 z MAX COUNT"} {
		for i := range total {
			n.do(args(fmt.Sprintf("RPUSH l %d", i)))
			n.do(args(fmt.Sprintf("ZADD z %d %d", i, i)))
		}
		pauses := 0
		n.e.OnPause(1, func(between bool) {
			if !between {
				pauses++
			}
		})
		words := strings.Fields(n.do(args(fmt.Sprint(pop, " ", 3*ChangeMax))))
		n.e.OnPause(0, nil)
		first, step := 0, 1
		if pop[0] == 'R' || strings.Contains(pop, "MAX") {
			first, step = total-1, -1
		}
		next, found := first, 0
		for _, w := range words {
			if w == fmt.Sprint(next) {
				next, found = next+step, found+1
			}
		}
		left := n.do(args("LLEN l")) + n.do(args("ZCARD z"))
		if found != 3*ChangeMax || pauses < 3 || !strings.Contains(left, ":100\r\n") {
			t.Errorf("%s: %d elements came in order, %q are left, %d pauses", pop, found, left, pauses)
		}
		n.do(args("DEL l z"))
	}
}

func manyKeys(n int, after string) (line string) {
	for i := range n {
		line += fmt.Sprintf(" k%d%s", i, after)
	}
	return line
}
