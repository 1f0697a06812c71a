package load

import (
	"context"
	"math/rand/v2"
	"strings"
	"sync/atomic"
)

// Cache is a closed loop that uses a server as a cache: clients read keys, some of them far more often
// than others, and store those that are not there.
type Cache struct {
	Addrs    []string // server addresses, assigned to the clients round-robin
	Clients  int
	Pipeline int
	Keys     int
	Size     int // value size in bytes
	Requests int // minimum total number of reads
}

// popularity is the exponent of Zipf's law: the n-th key is read in proportion to 1/n^popularity.
const popularity = 1.01

// Run runs the cache workload and returns the fraction of reads that found their key.
func (l Cache) Run(ctx context.Context) (hits float64, err error) {
	conns, err := dial(ctx, l.Clients, l.Addrs...)
	if err != nil {
		return 0, err
	}
	defer closeAll(conns)
	defer context.AfterFunc(ctx, func() { closeAll(conns) })()

	get, set := NewRequest("GET", Key), NewRequest("SET", Key, strings.Repeat("x", l.Size))
	place := Shuffled(l.Keys)
	var found atomic.Int64
	r, err := Closed{Clients: l.Clients, Pipeline: l.Pipeline, Requests: l.Requests}.perClient(func(i int) func() error {
		replies, buf, keys := NewReader(conns[i]), []byte(nil), make([]int, l.Pipeline)
		next := rand.NewZipf(newRand(), popularity, 1, uint64(l.Keys-1))
		return func() error {
			buf = buf[:0]
			for j := range keys {
				keys[j] = place(int(next.Uint64()))
				buf = get.Append(buf, func() int { return keys[j] })
			}
			if _, err := conns[i].Write(buf); err != nil {
				return err
			}

			// A null reply is a miss. The SETs for all misses form a second pipeline.
			buf = buf[:0]
			missing := 0
			for _, key := range keys {
				if head, err := replies.Peek(len("$-1")); err == nil && string(head) == "$-1" {
					buf = set.Append(buf, func() int { return key })
					missing++
				}
				if err := replies.Skip(); err != nil {
					return err
				}
			}
			found.Add(int64(len(keys) - missing))

			_, err := conns[i].Write(buf)
			for range missing {
				if err == nil {
					err = replies.Skip()
				}
			}
			return err
		}
	})
	return float64(found.Load()) / float64(max(r.Ops, 1)), err
}
