package input

import (
	"math/rand/v2"
	"testing"
)

// Requests of unknown size grow in random order. All of them must complete, and together they may exceed the budget by
// at most one request.
func TestGrowingClaimsNeitherDeadlockNorExceedTheBudget(t *testing.T) {
	const room, sizeMax, step = 16 << 20, 24 << 20, 256 << 10
	for seed := range uint64(20) {
		var b Budget
		random := rand.New(rand.NewPCG(seed, 0))
		claims := make([]Claim, 50)
		sizes := make([]int, len(claims))
		for i := range sizes {
			sizes[i] = 1 + random.IntN(sizeMax)
		}
		for left := len(claims); left > 0; {
			hasMoved := false
			for _, i := range random.Perm(len(claims)) {
				c := &claims[i]
				if sizes[i] == 0 || !b.Ask(c, min(c.size+step, sizes[i]), room) {
					continue
				}
				hasMoved = true
				if b.held > room+sizeMax || b.reserved > reserveBytes {
					t.Fatalf("seed %d: %d bytes are held, and %d reserved", seed, b.held, b.reserved)
				}
				if c.size == sizes[i] {
					b.Release(c)
					sizes[i], left = 0, left-1
				}
			}
			if !hasMoved {
				t.Fatalf("seed %d: %d claims wait for each other", seed, left)
			}
		}
		if b.held != 0 || b.reserved != 0 || len(b.holders)+len(b.waiting) > 0 {
			t.Fatalf("seed %d: the budget is not empty: %+v", seed, b)
		}
	}
}

func TestForwardedUploadDoesNotWaitForTheNodesOwnClients(t *testing.T) {
	var l Uploads
	l.Self = func() (shard, node uint64, isAlone bool) { return 1, 1, true }
	for i, c := range []struct{ isForwarded, want bool }{{false, true}, {false, false}, {true, true}, {true, false}} {
		u := &Upload{Request: Request{Memory: 20 << 20}}
		l.Begin(u, nil, c.isForwarded)
		if l.Admits(u, Conditions{Free: 32 << 20}) != c.want {
			t.Errorf("upload %d: admitted is not %v", i, c.want)
		}
	}
}
