package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
)

// Each sends requests 0 to n-1 through one connection, without waiting for the
// replies in between. An error reply ends it with an error.
func Each(ctx context.Context, addr string, n int, request func(buf []byte, i int) []byte) error {
	c, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return err
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { c.Close() })()

	sent := make(chan error, 1)
	go func() {
		const chunk = 32 << 10
		buf := make([]byte, 0, 2*chunk)
		for i := range n {
			if buf = request(buf, i); len(buf) >= chunk || i == n-1 {
				if _, err := c.Write(buf); err != nil {
					sent <- err
					return
				}
				buf = buf[:0]
			}
		}
		sent <- nil
	}()

	replies := NewReader(c)
	for i := range n {
		if err := replies.Skip(); err != nil {
			c.Close()
			<-sent
			return fmt.Errorf("request %d of %d: %w", i, n, err)
		}
	}
	return <-sent
}

// Fill sets keys 0 to keys-1 to values of size bytes, in a shuffled order.
func Fill(ctx context.Context, addr string, keys, size int) error {
	return FillInOrder(ctx, addr, keys, size, Shuffled(keys))
}

// FillInOrder sets the given number of keys to values of size bytes. Request i writes key number order(i).
func FillInOrder(ctx context.Context, addr string, keys, size int, order func(i int) int) error {
	set := NewRequest("SET", Key, strings.Repeat("x", size))
	return Each(ctx, addr, keys, func(buf []byte, i int) []byte {
		return set.Append(buf, func() int { return order(i) })
	})
}

// Shuffled returns a fixed pseudo-random permutation of 0 to n-1. The permutation needs no table: it encrypts the
// index with a Feistel network over the next power of four, and repeats until the result is below n.
func Shuffled(n int) func(i int) int {
	half := uint(1)
	for 1<<(2*half) < n {
		half++
	}
	mask, keys := uint64(1)<<half-1, [4]uint64{}
	rnd := rand.New(rand.NewPCG(1, 2))
	for i := range keys {
		keys[i] = rnd.Uint64()
	}
	return func(i int) int {
		x := uint64(i)
		for {
			l, r := x>>half, x&mask
			for _, k := range keys {
				l, r = r, l^((r^k)*0x9e3779b97f4a7c15>>32)&mask
			}
			if x = l<<half | r; x < uint64(n) {
				return int(x)
			}
		}
	}
}
