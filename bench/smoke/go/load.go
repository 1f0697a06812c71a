package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

// load sends 500 requests per second without waiting for replies, alternating between a SET and a GET of the same key.
// It prints a summary in the format of load.js and load.py, whose latencies exclude the first second:
//
//	NAME requests N errors N lost N p50 MS p99.9 MS
func load(t task) error {
	if t.long <= time.Second {
		return errors.New("SECONDS must be at least 2, because the first second is not measured")
	}

	c := redis.NewClient(&redis.Options{Addr: t.addr})
	defer c.Close()

	const pause = 2 * time.Millisecond
	n := int(t.long / pause)
	took, written := make([]time.Duration, n), make([]bool, n)
	var errs atomic.Int64
	var wg sync.WaitGroup
	began := time.Now()
	for i := range n {
		due := began.Add(time.Duration(i) * pause)
		time.Sleep(time.Until(due))
		wg.Go(func() {
			err := loadRequest(t.ctx, c, i)
			took[i] = time.Since(due)
			if err == nil {
				written[i] = i%2 == 0
				return
			}
			if errs.Add(1) <= 5 {
				fmt.Fprintln(os.Stderr, "go-redis:", time.Now().Format("05.000"), err)
			}
		})
	}
	wg.Wait()

	lost := 0
	for i := range n {
		if written[i] {
			if v, err := c.Get(t.ctx, loadKey(i)).Int(); err != nil || v != i {
				lost++
			}
		}
	}

	took = took[int(time.Second/pause):]
	slices.Sort(took)
	fmt.Printf("go-redis requests %d errors %d lost %d p50 %.1f p99.9 %.1f\n", n, errs.Load(), lost, ms(took[len(took)/2]), ms(took[len(took)*999/1000]))
	return nil
}

func ms(d time.Duration) float64 { return d.Seconds() * 1000 }

func loadKey(i int) string { return fmt.Sprintf("go-redis:%d", i) }

func loadRequest(ctx context.Context, c *redis.Client, i int) error {
	if i%2 == 0 {
		return c.Set(ctx, loadKey(i), i, 0).Err()
	}
	err := c.Get(ctx, loadKey(i-1)).Err()
	if errors.Is(err, redis.Nil) { // its SET may be under way
		err = nil
	}
	return err
}
