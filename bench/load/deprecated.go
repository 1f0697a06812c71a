package load

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/laurocaetano/foxtail/resp/client"
)

// Version 0.1 has these names, and programs that use them keep compiling.

// KeySize is the length of every key.
//
// Deprecated: Use len([Key]).
const KeySize = 16

// AppendKey appends the encoded argument "key:000000000123".
//
// Deprecated: Use [Key] in a [Request].
func AppendKey(buf []byte, n uint64) []byte {
	return fmt.Appendf(buf, "$%d\r\nkey:%012d\r\n", KeySize, n)
}

// Value returns an encoded argument of size bytes.
//
// Deprecated: Use [NewRequest].
func Value(size int) []byte {
	return fmt.Appendf(nil, "$%d\r\n%s\r\n", size, strings.Repeat("x", size))
}

// Fixed returns a Command that always appends the same request.
//
// Deprecated: Use [Random].
func Fixed(args ...string) Command {
	request := client.AppendCommand(nil, args...)
	return func(buf []byte, _ *rand.Rand) []byte { return append(buf, request...) }
}

// Order returns a permutation of 0 to n-1, which is the identity unless it is shuffled.
//
// Deprecated: Use [Shuffled].
func Order(n int, shuffled bool) func(i int) uint64 {
	if !shuffled {
		return func(i int) uint64 { return uint64(i) }
	}
	order := Shuffled(n)
	return func(i int) uint64 { return uint64(order(i)) }
}

// Benchmark is a run of redis-benchmark. Its fields are those of Closed.
//
// Deprecated: Use [Closed.RedisBenchmark].
type Benchmark struct {
	Addr, Test                              string
	Clients, Pipeline, Keys, Size, Requests int
}

// Run runs redis-benchmark.
func (b Benchmark) Run(ctx context.Context) (Result, error) {
	return Closed{
		Addr: b.Addr, Test: b.Test, Clients: b.Clients, Pipeline: b.Pipeline,
		Keys: b.Keys, Size: b.Size, Requests: b.Requests,
	}.RedisBenchmark(ctx)
}
