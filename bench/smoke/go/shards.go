package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
)

// store adapts a client library's SET and GET for the sharding test.
type store struct {
	set func(ctx context.Context, key string) error
	get func(ctx context.Context, key string) (string, error)
}

func goRedisStore(c redis.UniversalClient) store {
	return store{
		func(ctx context.Context, key string) error { return c.Set(ctx, key, key, 0).Err() },
		func(ctx context.Context, key string) (string, error) { return c.Get(ctx, key).Result() },
	}
}

func rueidisStore(t task, alone bool) (store, error) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{t.addr}, ForceSingleClient: alone})
	return store{
		func(ctx context.Context, key string) error {
			return c.Do(ctx, c.B().Set().Key(key).Value(key).Build()).Error()
		},
		func(ctx context.Context, key string) (string, error) {
			return c.Do(ctx, c.B().Get().Key(key).Build()).ToString()
		},
	}, err
}

// shards returns a test that writes keys through the named client library and checks that no acknowledged write is
// lost. It is the Go counterpart of shards.js.
func shards(library string) func(task) error {
	return func(t task) (err error) {
		var s store
		switch library {
		case "go-redis-cluster":
			s = goRedisStore(redis.NewClusterClient(&redis.ClusterOptions{Addrs: []string{t.addr}}))
		case "go-redis-plain":
			s = goRedisStore(redis.NewClient(&redis.Options{Addr: t.addr}))
		default:
			s, err = rueidisStore(t, library == "rueidis-plain")
		}
		if err == nil {
			err = s.set(t.ctx, "ready")
		}
		if err != nil {
			return err
		}
		fmt.Println("ready")

		const workers = 5
		written, failed, errs := make([][]string, workers), make([]int, workers), make([]error, workers)
		var wg sync.WaitGroup
		for w := range workers {
			wg.Go(func() { written[w], failed[w], errs[w] = s.use(t, fmt.Sprintf("%s:%d", library, w)) })
		}
		wg.Wait()

		for w := range workers {
			if errs[w] != nil {
				return errs[w]
			}
			for _, key := range written[w] {
				got := ""
				err := until(t.ctx, func() (ok bool, err error) {
					got, err = s.get(t.ctx, key)
					return err == nil, err
				})
				if err != nil || got != key {
					return fmt.Errorf("%s is lost: %q, %w", key, got, err)
				}
			}
			fmt.Println(len(written[w]), "writes,", failed[w], "errors")
		}
		return nil
	}
}

// use writes new keys for the duration t.long and reads each back. It returns the acknowledged keys and the number of
// errors that a failover may cause.
func (s store) use(t task, prefix string) (written []string, failed int, err error) {
	for i, end := 0, time.Now().Add(t.long); time.Now().Before(end); i++ {
		key := fmt.Sprintf("%s:%d", prefix, i)
		err := s.set(t.ctx, key)
		if err == nil {
			written = append(written, key)
			got, problem := s.get(t.ctx, key)
			if err = problem; err == nil && got != key {
				return nil, 0, fmt.Errorf("%s is %q right after it was written", key, got)
			}
		}
		if err != nil && !documented(err) {
			return nil, 0, fmt.Errorf("%s: %w", key, err)
		} else if err != nil {
			failed++
		}
		time.Sleep(10 * time.Millisecond)
	}
	return written, failed, nil
}
