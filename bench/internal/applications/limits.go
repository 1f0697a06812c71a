package applications

import "github.com/laurocaetano/foxtail/bench/internal/drive"

const takeToken = `
local now, rate, burst = tonumber(ARGV[1]), tonumber(ARGV[2]), tonumber(ARGV[3])
local bucket = redis.call('HMGET', KEYS[1], 'tokens', 'at')
local tokens = math.min(burst, tonumber(bucket[1]) + math.max(0, now - tonumber(bucket[2])) * rate / 1000)
local allowed = tokens >= 1
if allowed then tokens = tokens - 1 end
redis.call('HSET', KEYS[1], 'tokens', tokens, 'at', now)
redis.call('EXPIRE', KEYS[1], 3600)
return {allowed and 1 or 0, math.floor(tokens)}`

const unlock = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end`

// limits has a counter, a request log and a token bucket for each of n users.
func limits(n int) part {
	take, release := evalSHA(takeToken, "1 bucket:? ? 10 100"), evalSHA(unlock, "1 lock:? ?")
	clock := 3 * n // counts requests, so that the length of a request log does not depend on the server's speed

	return part{
		items: n, scripts: []string{takeToken, unlock},
		fill: func(c *drive.Client, i int) {
			c.Send("SET count:? 1 EX 3600", i)
			c.Send("ZADD window:? ? first ? second ? third", i, i, n+i, 2*n+i)
			c.Send("HSET bucket:? tokens 100 at ?", i, nowMs())
		},
		workloads: []Workload{
			{"fixed-window limiter", "`INCR` and `EXPIRE` in a transaction", nil, func(c *drive.Client) {
				user := c.Rand.IntN(n)
				c.Send("MULTI")
				c.Send("INCR count:?", user)
				c.Send("EXPIRE count:? 3600", user)
				c.Do("EXEC")
			}},
			{"sliding-window limiter", "`ZREMRANGEBYSCORE`, `ZADD`, `ZCARD` and `EXPIRE` in a transaction", nil,
				func(c *drive.Client) {
					user := c.Rand.IntN(n)
					clock++
					c.Send("MULTI")
					c.Send("ZREMRANGEBYSCORE window:? 0 ?", user, clock-3*n)
					c.Send("ZADD window:? ? request-?", user, clock, clock)
					c.Send("ZCARD window:?", user)
					c.Send("EXPIRE window:? 3600", user)
					c.Do("EXEC")
				}},
			{"token-bucket limiter", "A script with `HMGET`, `HSET` and `EXPIRE`", nil, func(c *drive.Client) {
				c.Find(take, c.Rand.IntN(n), nowMs())
			}},
			{"locks", "`SET NX PX`, and a script that releases the lock", nil, func(c *drive.Client) {
				id, token := c.Rand.IntN(n), text(c, 32)
				if len(c.Do("SET lock:? ? NX PX 30000", id, token)) > 0 {
					c.Find(release, id, token)
				}
			}},
		},
	}
}
