package resp

import (
	"fmt"
	"strings"
	"testing"
)

// A result of about 2 MB outgrows the room of 1 MB while it is built. The cache must evict exactly if the whole result
// fits within maxmemory beside the keys without a deadline.
func TestCacheEvictsOnlyIfTheWholeResultFits(t *testing.T) {
	for _, tt := range []struct{ name, add, write, count string }{
		{"union", "'sadd','a',m", "SUNIONSTORE to a a", "SCARD"},
		{"sorted union", "'zadd','a',i,m", "ZUNIONSTORE to 4 a a a a", "ZCARD"},
		{"sorted intersection", "'zadd','a',i,m", "ZINTERSTORE to 2 a a", "ZCARD"},
		{"sorted difference", "'zadd','a',i,m", "ZDIFFSTORE to 2 a none", "ZCARD"},
		{"sort", "'rpush','a',m", "SORT a ALPHA STORE to", "LLEN"},
		{"restored set", "'sadd','a',m", "RESTORE to 0", "SCARD"},
		{"restored hash", "'hset','a',i,m", "RESTORE to 0", "HLEN"},
		{"restored list", "'rpush','a',m", "RESTORE to 0", "LLEN"},
		{"restored sorted set", "'zadd','a',i,m", "RESTORE to 0", "ZCARD"},
		{"restored stream", "'xadd','a','*','f',m", "RESTORE to 0", "XLEN"},
	} {
		for _, fits := range []bool{false, true} {
			t.Run(fmt.Sprint(tt.name, "/", fits), func(t *testing.T) {
				h := newHarness(t, "--maxmemory-policy", "volatile-lru")
				c := h.dial()
				c.expect("$-1\r\n", "EVAL", "for i=1,1000 do local m=i..('x'):rep(2000) redis.call("+tt.add+") end",
					"0")
				write := strings.Fields(tt.write)
				if write[0] == "RESTORE" {
					_, payload, _ := strings.Cut(c.do("DUMP", "a"), "\r\n")
					write = append(write, strings.TrimSuffix(payload, "\r\n"))
				}
				limit := h.rep.eng.MemoryUsed() + map[bool]int{false: 1900_000, true: 7 << 20}[fits]
				c.expect("+OK\r\n", "CONFIG", "SET", "maxmemory", fmt.Sprint(limit))
				c.expect("+OK\r\n", "SETEX", "evictable", "1000", "v")
				for i := 0; h.srv.MemoryLimit().Ceiling()-h.rep.eng.MemoryUsed() > 1<<20; i++ {
					c.expect("+OK\r\n", "BF.RESERVE", fmt.Sprint("filler:", i), "0.01", "200000")
					c.expect(":1\r\n", "EXPIRE", fmt.Sprint("filler:", i), "1000")
				}
				got := c.do(write...)
				if waits := len(h.srv.writes.postponed) > 0; waits != fits || strings.HasPrefix(got, "-OOM") == fits {
					t.Fatalf("the reply is %q, and the write waits for eviction: %v", got, waits)
				}
				h.lead(c)
				c.expect(fmt.Sprint(":", 1000*b2i(fits), "\r\n"), tt.count, "to")
			})
		}
	}
}
