package applications

import "github.com/laurocaetano/foxtail/bench/internal/drive"

// sessions has n sessions in strings and n sessions in hashes, all with a TTL.
func sessions(n int) part {
	return part{
		items: n,
		fill: func(c *drive.Client, i int) {
			c.Send("SET sess:? ? EX 1800", i, text(c, 400))
			c.Send("HSET session:? user ? created ? seen 0 context ?", i, i, nowMs(), text(c, 150))
			c.Send("EXPIRE session:? 1800", i)
		},
		workloads: []Workload{
			{"string sessions", "`GET`, then `EXPIRE` or, for one in five, `SET` with a TTL", nil,
				func(c *drive.Client) {
					id := c.Rand.IntN(n)
					c.Find("GET sess:?", id)
					if c.Rand.IntN(5) == 0 {
						c.Do("SET sess:? ? EX 1800", id, text(c, 400))
					} else {
						c.Do("EXPIRE sess:? 1800", id)
					}
				}},
			{"hash sessions", "`HGETALL`, then `HSET` and `PEXPIRE` in a pipeline", nil, func(c *drive.Client) {
				id := c.Rand.IntN(n)
				c.Find("HGETALL session:?", id)
				c.Send("HSET session:? seen ?", id, nowMs())
				c.Do("PEXPIRE session:? 1800000", id)
			}},
			{"optimistic update", "`WATCH`, `HMGET`, and `HSET` in a transaction", nil, func(c *drive.Client) {
				id := c.Rand.IntN(n)
				c.Do("WATCH session:?", id)
				c.Find("HMGET session:? user context", id)
				c.Send("MULTI")
				c.Send("HSET session:? context ?", id, text(c, 150))
				c.Do("EXEC")
			}},
			{"connection churn", "Connect, `CLIENT SETNAME` and `SELECT`, `GET`, disconnect", nil,
				func(c *drive.Client) {
					conn := c.Dial()
					conn.Send("CLIENT SETNAME web")
					conn.Do("SELECT 0")
					conn.Find("GET sess:?", c.Rand.IntN(n))
					conn.Close()
				}},
		},
	}
}
