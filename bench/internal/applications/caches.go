package applications

import (
	"strconv"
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

// cache has n small entries and n/200 pages, without a memory limit.
func cache(n int) DataSet {
	const batch, pageSize = 20, 20_000
	pages, getMany := n/200, "MGET"+strings.Repeat(" cache:?", batch)
	var recent [64]int
	return DataSet{
		items: n,
		fill: func(c *drive.Client, i int) {
			c.Send("SET cache:? ? PX ?", i, text(c, 250), hourMs)
			if i < pages {
				c.Send("SET page:? ? PX ?", i, text(c, pageSize), hourMs)
			}
		},
		Workloads: []Workload{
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

// fullCache is loaded with n entries. The values alone reach the memory limit, so every later miss causes eviction.
func fullCache(n int) DataSet {
	const size, limitMin = 600, 16 << 20 // Redis counts the buffers of clients and replicas towards the limit
	return DataSet{
		Directives: []string{"--maxmemory", strconv.Itoa(max(n*size, limitMin)), "--maxmemory-policy", "allkeys-lru"},
		items:      n,
		fill:       func(c *drive.Client, i int) { c.Send("SET cache:? ? PX ?", i, text(c, size), hourMs) },
		Workloads: []Workload{
			{"cache with eviction", "`GET` of a Zipf key, and `SET` after a miss, at `maxmemory` with LRU", nil,
				func(c *drive.Client) { readThrough(c, "cache", zipf(c, 20*n), size, hourMs) }},
		},
	}
}
