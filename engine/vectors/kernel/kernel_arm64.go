package kernel

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

const (
	neon    = portable + 1 + iota
	neonDot // with SDOT
)

var best = func() int {
	if cpu.ARM64.HasASIMDDP {
		return neonDot
	}
	return neon
}()

//go:noescape
func prefetch(at []unsafe.Pointer, bytes int)

//go:noescape
func dotsSDOT(q []int8, at []unsafe.Pointer, out []int32)

//go:noescape
func dotsNEON(q []int8, at []unsafe.Pointer, out []int32)

func dots(q []int8, at []unsafe.Pointer, out []int32) {
	switch {
	case chosen >= neonDot:
		dotsSDOT(q, at, out)
	case chosen >= neon:
		dotsNEON(q, at, out)
	default:
		dotsGo(q, at, out)
	}
}

//go:noescape
func productsNEON(a, b []float32, sums *[Width]float64)

func products(a, b []float32, sums *[Width]float64) {
	if chosen >= neon {
		productsNEON(a, b, sums)
	} else {
		productsGo(a, b, sums)
	}
}

//go:noescape
func differencesNEON(a, b []float32, sums *[Width]float64)

func differences(a, b []float32, sums *[Width]float64) {
	if chosen >= neon {
		differencesNEON(a, b, sums)
	} else {
		differencesGo(a, b, sums)
	}
}

//go:noescape
func topBitsNEON(v []float32) uint32

func topBits(v []float32) uint32 {
	if chosen >= neon {
		return topBitsNEON(v)
	}
	return topBitsGo(v)
}

//go:noescape
func roundNEON(v []float32, factor float32, steps, rests []int8)

func round(v []float32, factor float32, steps, rests []int8) {
	if chosen >= neon {
		roundNEON(v, factor, steps, rests)
	} else {
		roundGo(v, factor, steps, rests)
	}
}

//go:noescape
func levelsNEON(q, groups []uint64, out []uint16)

func levels(q, groups []uint64, out []uint16) {
	if chosen >= neon {
		levelsNEON(q, groups, out)
	} else {
		levelsGo(q, groups, out)
	}
}

//go:noescape
func atMostNEON(levels []uint16, limit uint16, out []uint64)

func atMost(levels []uint16, limit uint16, out []uint64) {
	if chosen >= neon {
		atMostNEON(levels, limit, out)
	} else {
		atMostGo(levels, limit, out)
	}
}

//go:noescape
func widenNEON(steps []int8, out []float32)

func widen(steps []int8, out []float32) {
	if chosen >= neon {
		widenNEON(steps, out)
	} else {
		widenGo(steps, out)
	}
}

//go:noescape
func mixNEON(a, b []float32, flips []uint32, out []float32)

func mix(a, b []float32, flips []uint32, out []float32) {
	if chosen >= neon {
		mixNEON(a, b, flips, out)
	} else {
		mixGo(a, b, flips, out)
	}
}

//go:noescape
func signBitsNEON(v []float32, out []uint64)

func signBits(v []float32, out []uint64) {
	if chosen >= neon {
		signBitsNEON(v, out)
	} else {
		signBitsGo(v, out)
	}
}
