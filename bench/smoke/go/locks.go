package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"time"

	"github.com/bsm/redislock"
	"github.com/redis/go-redis/v9"
)

const (
	lockersCount = 50
	lockTime     = 500 * time.Millisecond
)

// lockers are clients that take one lock with redislock, and a fencing token from a counter while they hold it.
type lockers struct {
	mu     sync.Mutex
	told   int64          // highest fencing token issued so far
	tokens map[int64]bool // every fencing token issued so far
	until  time.Time      // earliest expiry of the current holder's lock; zero after a release
	holder int

	given, fallen, twice, together, stale int
	stored                                int64 // the highest token that the guarded store has seen
}

// locks lets clients compete for one lock for the given number of seconds, and checks mutual exclusion and fencing
// tokens. The clients find the master through Sentinel.
func locks(seconds string, sentinels []string) error {
	n, err := strconv.Atoi(seconds)
	if err != nil {
		return err
	}

	redis.SetLogger(silent{}) // it has a line for each connection that is lost
	c := redis.NewFailoverClient(&redis.FailoverOptions{MasterName: "mymaster", SentinelAddrs: sentinels, PoolSize: 2 * lockersCount})
	defer c.Close()

	l := &lockers{tokens: map[int64]bool{}}
	end := time.Now().Add(time.Duration(n) * time.Second)
	var wg sync.WaitGroup
	for id := range lockersCount {
		wg.Go(func() {
			for time.Now().Before(end) {
				l.once(c, id+1)
			}
		})
	}
	wg.Wait()

	fmt.Printf("%d locks given; a token fell %d times, and was given again %d times; two had the lock at once %d times; %d late writes were refused\n",
		l.given, l.fallen, l.twice, l.together, l.stale)
	switch {
	case l.fallen+l.twice+l.together > 0:
		return fmt.Errorf("the locks do not hold")
	case l.given < 10*n:
		return fmt.Errorf("too few locks were given")
	}
	return nil
}

type silent struct{}

func (silent) Printf(context.Context, string, ...any) {}

// once takes the lock as client id, gets a fencing token, writes with that token, and releases the lock. It counts
// violations in l. The token must exceed every token that was issued before the call.
func (l *lockers) once(c *redis.Client, id int) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	l.mu.Lock()
	before := l.told
	l.mu.Unlock()

	lock, asked, err := obtain(ctx, c)
	if err != nil {
		time.Sleep(10 * time.Millisecond) // while there is no master
		return
	}

	l.has(id, asked)
	token, err := c.Incr(ctx, "{job}:fence").Result()
	if err == nil {
		l.got(token, before)
		switch rand.IntN(50) {
		case 0: // simulate a crash of the holder
			return
		case 1: // simulate a pause that outlasts the lock
			time.Sleep(2 * lockTime)
		}
		l.write(token)
	}

	l.gives(id)
	lock.Release(ctx) // an error means that its time is over
}

// obtain retries until it acquires the lock, and also returns the time at which the successful request was sent.
func obtain(ctx context.Context, c *redis.Client) (lock *redislock.Lock, asked time.Time, err error) {
	for {
		asked = time.Now()
		lock, err = redislock.Obtain(ctx, c, "{job}:lock", lockTime, nil)
		if err != redislock.ErrNotObtained || ctx.Err() != nil {
			return lock, asked, err
		}
		time.Sleep(time.Duration(5+rand.IntN(20)) * time.Millisecond)
	}
}

// has records that client id acquired the lock. It counts a violation if the previous holder's lock has not expired
// and that holder has not begun to release it.
func (l *lockers) has(id int, asked time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	if now.After(asked.Add(lockTime)) {
		return // the reply came late, and it may have lost the lock
	}
	if now.Before(l.until) {
		l.together++
	}
	l.holder, l.until = id, asked.Add(lockTime)
	l.given++
}

func (l *lockers) gives(id int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.holder == id {
		l.until = time.Time{}
	}
}

func (l *lockers) got(token, before int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if token <= before {
		l.fallen++
	}
	if l.tokens[token] {
		l.twice++
	}
	l.tokens[token] = true
	l.told = max(l.told, token)
}

// write simulates a write to the store that the lock guards, and counts the write as stale if the store has seen a
// higher fencing token.
func (l *lockers) write(token int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if token < l.stored {
		l.stale++
	}
	l.stored = max(l.stored, token)
}
