package applications

import (
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
)

const addJob = `
local id = redis.call('INCR', KEYS[1])
local options = cjson.decode(ARGV[2])
redis.call('HSET', 'bull:' .. id, 'data', ARGV[1], 'opts', cjson.encode(options), 'timestamp', ARGV[3])
if redis.call('HEXISTS', 'bull:meta', 'paused') == 0 then redis.call('LPUSH', KEYS[2], id) end
redis.call('XADD', KEYS[3], 'MAXLEN', '~', 10000, '*', 'event', 'waiting', 'jobId', id)
return id`

const startJob = `
redis.call('SET', KEYS[1] .. ':lock', ARGV[1], 'PX', 30000)
redis.call('HSET', KEYS[1], 'processedOn', ARGV[2])
redis.call('HINCRBY', KEYS[1], 'attempts', 1)
return redis.call('HGETALL', KEYS[1])`

const finishJob = `
if redis.call('GET', KEYS[1] .. ':lock') ~= ARGV[1] then return redis.error_reply('ERR the lock is lost') end
if redis.call('LREM', KEYS[2], -1, ARGV[2]) ~= 1 then return redis.error_reply('ERR the job is not active') end
redis.call('DEL', KEYS[1], KEYS[1] .. ':lock')
return redis.call('XADD', KEYS[3], 'MAXLEN', '~', 10000, '*', 'event', 'completed', 'jobId', ARGV[2])`

const popDueJob = `
local due = redis.call('ZRANGEBYSCORE', KEYS[1], '-inf', ARGV[1], 'LIMIT', 0, 1)
if due[1] then
  redis.call('ZREM', KEYS[1], due[1])
  return due[1]
end`

// queues is the number of queues over which the clients are spread.
const queues = 5

func nowMs() int { return int(time.Now().UnixMilli()) }

func connectWorker(c *drive.Client) { c.Others = append(c.Others, c.Dial()) }

// block sends a blocking request on the client's worker connection, and returns that connection. The caller then adds
// exactly one job, so every worker is served and no queue grows.
func block(c *drive.Client, template string, args ...any) *drive.Conn {
	worker := c.Others[0]
	worker.Send(template, args...)
	worker.Flush()
	return worker
}

// pushJob adds a job to a list, and the list to the set of all queues.
func pushJob(c *drive.Client, queue int) {
	c.Send("MULTI")
	c.Send("SADD queues ?", queue)
	c.Send("LPUSH queue:? ?", queue, text(c, 300))
	c.Do("EXEC")
}

// workOnJob waits until a blocked worker has a job, and then overwrites one of the stored results.
func workOnJob(c *drive.Client, worker *drive.Conn, results int) {
	worker.Wait()
	worker.Send("INCR stat:processed")
	worker.Do("SETEX result:? 86400 ?", c.Rand.IntN(results), text(c, 200))
}

// connectIdleWorkers blocks eight workers on a queue that only this client fills.
func connectIdleWorkers(c *drive.Client) {
	for range 8 {
		// The workers must block in the order of c.Others, in which they get their jobs. After this round trip, the
		// server has accepted the new connection, and has read the previous worker's call.
		worker := c.Dial()
		worker.Do("PING")
		addIdleWorker(c, worker)
	}
}

// addIdleWorker blocks a worker on the client's own queue, behind the workers in c.Others. The timeout outlasts the
// rounds of the other server.
func addIdleWorker(c *drive.Client, worker *drive.Conn) {
	worker.Send("BRPOP queue:urgent queue:? 3600", queues+c.ID)
	worker.Flush()
	c.Others = append(c.Others, worker)
}

// jobs has n stored results and n scheduled jobs.
func jobs(n int) part {
	popDue, clock := evalSHA(popDueJob, "1 schedule ?"), n
	return part{
		items: n, scripts: []string{addJob, startJob, finishJob, popDueJob},
		fill: func(c *drive.Client, i int) {
			c.Send("SET result:? ? EX 86400", i, text(c, 200))
			c.Send("ZADD schedule ? ?:?", i, i, text(c, 60))
			if i < queues {
				c.Send("XGROUP CREATE stream:? workers $ MKSTREAM", i)
			}
		},
		workloads: []Workload{
			{"list queue", "`SADD` and `LPUSH` in a transaction, `BRPOP`, and a stored result", connectWorker,
				func(c *drive.Client) {
					worker := block(c, "BRPOP queue:urgent queue:? 60", c.ID%queues)
					pushJob(c, c.ID%queues)
					workOnJob(c, worker, n)
				}},
			{"idle workers", "`list queue` with eight blocked workers for each producer", connectIdleWorkers,
				func(c *drive.Client) {
					longestWaiting := c.Others[0]
					pushJob(c, queues+c.ID)
					workOnJob(c, longestWaiting, n)
					c.Others = c.Others[1:]
					addIdleWorker(c, longestWaiting)
				}},
			{"reliable queue", "`LPUSH`, `BLMOVE`, then `LREM` and a stored result in a transaction", connectWorker,
				func(c *drive.Client) {
					worker := block(c, "BLMOVE waiting:? working:? RIGHT LEFT 60", c.ID%queues, c.ID)
					c.Do("LPUSH waiting:? ?", c.ID%queues, text(c, 1000))

					job := worker.Wait().At(0)
					worker.Send("MULTI")
					worker.Send("LREM working:? -1 ?", c.ID, job)
					worker.Send("SETEX result:? 86400 ?", c.Rand.IntN(n), text(c, 200))
					worker.Do("EXEC")
				}},
			{"stream queue", "`XADD`, blocking `XREADGROUP`, `XACK`", connectWorker, func(c *drive.Client) {
				queue := c.ID % queues
				worker := block(c, "XREADGROUP GROUP workers w? COUNT 1 BLOCK 60000 STREAMS stream:? >", c.ID, queue)
				c.Do("XADD stream:? MAXLEN ~ 100000 * type email data ?", queue, text(c, 200))
				// The flattened reply starts with the stream's name, followed by the entry's ID.
				worker.Do("XACK stream:? workers ?", queue, worker.Wait().At(1))
			}},
			{"Lua queue", "`BRPOPLPUSH`, and scripts that add, lock and finish a job", connectWorker, scriptedJob()},
			{"delayed jobs", "`ZADD`, and a script that pops the earliest job", nil, func(c *drive.Client) {
				clock++
				c.Do("ZADD schedule ? ?:?", clock-c.Rand.IntN(n), clock, text(c, 60))
				c.Find(popDue, clock)
			}},
		},
	}
}

func scriptedJob() func(*drive.Client) {
	add := evalSHA(addJob, "3 bull:id bull:wait bull:events ? ? ?")
	start := evalSHA(startJob, "1 bull:? ? ?")
	finish := evalSHA(finishJob, "3 bull:? bull:active bull:events ? ?")
	return func(c *drive.Client) {
		worker := block(c, "BRPOPLPUSH bull:wait bull:active 60")
		c.Do(add, text(c, 300), `{"attempts":3,"backoff":{"type":"exponential","delay":1000}}`, nowMs())
		id, token := worker.Wait().At(0), text(c, 32)
		worker.Find(start, id, token, nowMs())
		worker.Find(finish, id, token, id)
	}
}
