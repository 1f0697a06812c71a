package applications

import (
	"strings"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
)

// readThrough reads a key, and stores the key after a miss.
func readThrough(c *drive.Client, prefix string, id, size, ttlMs int) {
	if len(c.Do("GET ?:?", prefix, id)) == 0 {
		c.Do("SET ?:? ? PX ?", prefix, id, text(c, size), ttlMs)
	}
}

const hourMs = 3_600_000

// cache has n small entries and n/200 pages, which are never evicted.
func cache(n int) part {
	const batch, pageSize = 20, 20_000
	pages, getMany := n/200, "MGET"+strings.Repeat(" cache:?", batch)
	var recent [64]int

	return part{
		items: n,
		fill: func(c *drive.Client, i int) {
			c.Send("SET cache:? ? PX ?", i, text(c, 250), hourMs)
			if i < pages {
				c.Send("SET page:? ? PX ?", i, text(c, pageSize), hourMs)
			}
		},
		workloads: []Workload{
			{"batched cache reads", "`MGET` of 20 Zipf keys", nil, func(c *drive.Client) {
				var ids [batch]any
				for i := range ids {
					ids[i] = zipf(c, n)
				}
				c.Find(getMany, ids[:]...)
			}},
			{"recently written keys", "A pipeline of five `SET`s, each followed by `GET` of a key just written", nil,
				func(c *drive.Client) {
					for range 5 {
						id := c.Rand.IntN(n)
						recent[id%len(recent)] = id
						c.Send("SET cache:? ? PX ?", id, text(c, 250), hourMs)
						c.Send("GET cache:?", recent[c.Rand.IntN(len(recent))])
					}
					c.Wait()
				}},
			{"pipelined SET with TTL", "A pipeline of 16 `SET`s that replace values and TTLs", nil,
				func(c *drive.Client) {
					for range 16 {
						c.Send("SET cache:? ? PX ?", c.Rand.IntN(n), text(c, 250), hourMs+c.Rand.IntN(hourMs))
					}
					c.Wait()
				}},
			{"page cache", "`GET` of about 20 kB or, for one in ten, `SET`", nil, func(c *drive.Client) {
				id := c.Rand.IntN(pages)
				if c.Rand.IntN(10) == 0 {
					c.Do("SET page:? ? PX ?", id, text(c, pageSize), hourMs)
				} else {
					c.Find("GET page:?", id)
				}
			}},
			{"Zipf cache", "`GET`, and `SET` after a miss; one in twenty invalidates with `DEL`", nil,
				func(c *drive.Client) {
					id := zipf(c, n)
					if c.Rand.IntN(20) == 0 {
						c.Do("DEL cache:?", id)
					} else {
						readThrough(c, "cache", id, 250, hourMs)
					}
				}},
			{"cache with short TTLs", "`GET` of a Zipf key, and after a miss `SET` for 50 to 150 ms", nil,
				func(c *drive.Client) { readThrough(c, "fresh", zipf(c, n), 250, 50+c.Rand.IntN(100)) }},
		},
	}
}

// sessionBytes is the mean size of the long value of a cached hash.
const sessionBytes = 200

func storeSession(c *drive.Client, id int) {
	c.Send("HSET session:? user ? created ? context ?", id, id, nowMs(), text(c, sessionBytes))
	c.Send("PEXPIRE session:? ?", id, hourMs)
}

// cacheLimitMin leaves room for the buffers of clients and replicas, which Redis counts towards the limit.
const cacheLimitMin = 16 << 20

// fullCache is loaded with n strings and n hashes. The values alone reach the memory limit, so every later miss causes
// eviction.
func fullCache(n int) DataSet {
	const size = 600
	return newDataSet("full cache", max(n*(size+sessionBytes), cacheLimitMin), "allkeys-lru", part{
		items: n,
		fill: func(c *drive.Client, i int) {
			c.Send("SET cache:? ? PX ?", i, text(c, size), hourMs)
			storeSession(c, i)
		},
		workloads: []Workload{
			{"cache with eviction", "`GET` of a Zipf key, and `SET` after a miss, at `maxmemory` with LRU", nil,
				func(c *drive.Client) { readThrough(c, "cache", zipf(c, 20*n), size, hourMs) }},
		},
	})
}

// fullHashCache is loaded with n hashes, which exceed the memory limit with their names and overhead.
func fullHashCache(n int) DataSet {
	return newDataSet("cached hashes", max(n*(sessionBytes+100), cacheLimitMin), "allkeys-lru", part{
		items: n,
		fill:  storeSession,
		workloads: []Workload{
			{"full cache of hashes", "A pipeline that stores eight hashes with TTLs, at `maxmemory` with LRU", nil,
				func(c *drive.Client) {
					for range 8 {
						storeSession(c, c.Rand.IntN(20*n))
					}
					c.Wait()
				}},
		},
	})
}
