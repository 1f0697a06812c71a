package keyspace

import "math/bits"

// classCount is the number of size classes of arena slots. The sizes increase in steps of 2 bytes up to 128, 4 bytes
// up to 256, and 8 bytes up to 512. Above that there are sixteen classes per doubling.
const classCount = 257

func classOf(n int) int {
	switch {
	case n <= 128:
		return (n + 1) >> 1
	case n <= 256:
		return 64 + (n-128+3)>>2
	case n <= 512:
		return 96 + (n-256+7)>>3
	}
	o := bits.Len(uint(n-1)) - 1
	step := o - 4
	return 128 + (o-9)*16 + (n-1<<o+1<<step-1)>>step
}

func classSize(c int) int {
	switch {
	case c <= 64:
		return c * 2
	case c <= 96:
		return 128 + (c-64)*4
	case c <= 128:
		return 256 + (c-96)*8
	}
	c -= 129
	o := 9 + c>>4
	return 1<<o + (c&15+1)<<(o-4)
}

// allocSizes are sizes that Go's allocator gives without rounding up.
var allocSizes = [...]int{64, 128, 256, 384, 512, 768, 1024, 1280, 1536, 1792, 2048, 2688, 3072, 4096, 5376, 6144, 8192, 9472,
	10240, 10880, 12288, 13568, 14336, 16384, 18432, 20480, 21760, 24576, 27264, 28672, 32768}

// Go's allocator gives a page a span of its own if the page's size is a multiple of spanUnit. Other pages share a span,
// whose memory serves no other size until all of its pages are free. A cache whose values change their size would keep
// many such spans half empty, so pageBytes counts sharedSpanCost as additional waste of a page that shares its span.
const (
	spanUnit       = 8 << 10
	sharedSpanCost = 0.03
)

// pageBytes returns the size in bytes for a page whose slots have the given size. want is the approximate number of
// slots. It picks the largest candidate whose waste is close to the minimum.
func pageBytes(size, want int) int {
	// A page has at most 256 slots, because a handle has eight bits for the slot.
	target := max(min(want, 256)*size, size)
	if limit := max(32<<10, 4*size); target > limit {
		target = limit
	}

	best, bestWaste := 0, 1.0
	try := func(n int) {
		waste := float64(n-min(n/size, 256)*size) / float64(n)
		if n%spanUnit != 0 {
			waste += sharedSpanCost
		}
		// The candidates ascend, so the tolerance of 0.3 % favors larger pages.
		if waste <= bestWaste+0.003 {
			best, bestWaste = n, min(waste, bestWaste)
		}
	}

	for _, n := range allocSizes {
		if n >= size && n >= target/2 && n <= max(target, 64) {
			try(n)
		}
	}

	// Above 32 KiB, Go's allocator rounds sizes up to multiples of 8 KiB.
	for n := 40 << 10; n <= target+8<<10-1; n += 8 << 10 {
		if n >= size && n >= target/2 {
			try(n)
		}
	}

	if best == 0 { // between two sizes of the allocator
		best = size
	}
	return best
}
