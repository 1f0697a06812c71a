package kernel

import (
	"unsafe"

	"golang.org/x/sys/cpu"
)

const (
	avx2   = portable + 1 + iota
	avx512 // with VNNI
	avx512Popcount
)

var best = func() int {
	switch x := &cpu.X86; {
	case !x.HasAVX2:
		return portable
	case !x.HasAVX512VNNI || !x.HasAVX512BW || !x.HasAVX512VL:
		return avx2
	case !x.HasAVX512VPOPCNTDQ:
		return avx512
	}
	return avx512Popcount
}()

//go:noescape
func prefetch(at []unsafe.Pointer, bytes int)

//go:noescape
func dotsAVX512(q []int8, at []unsafe.Pointer, out []int32)

//go:noescape
func dotsAVX2(q []int8, at []unsafe.Pointer, out []int32)

func dots(q []int8, at []unsafe.Pointer, out []int32) {
	switch {
	case chosen >= avx512:
		dotsAVX512(q, at, out)
	case chosen >= avx2:
		dotsAVX2(q, at, out)
	default:
		dotsGo(q, at, out)
	}
}

//go:noescape
func productsAVX2(a, b []float32, sums *[Width]float64)

func products(a, b []float32, sums *[Width]float64) {
	if chosen >= avx2 {
		productsAVX2(a, b, sums)
	} else {
		productsGo(a, b, sums)
	}
}

//go:noescape
func differencesAVX2(a, b []float32, sums *[Width]float64)

func differences(a, b []float32, sums *[Width]float64) {
	if chosen >= avx2 {
		differencesAVX2(a, b, sums)
	} else {
		differencesGo(a, b, sums)
	}
}

//go:noescape
func topBitsAVX2(v []float32) uint32

func topBits(v []float32) uint32 {
	if chosen >= avx2 {
		return topBitsAVX2(v)
	}
	return topBitsGo(v)
}

//go:noescape
func roundAVX2(v []float32, factor float32, steps, rests []int8)

func round(v []float32, factor float32, steps, rests []int8) {
	if chosen >= avx2 {
		roundAVX2(v, factor, steps, rests)
	} else {
		roundGo(v, factor, steps, rests)
	}
}

//go:noescape
func levelsAVX512(q, groups []uint64, out []uint16)

//go:noescape
func levelsAVX2(q, groups []uint64, out []uint16)

func levels(q, groups []uint64, out []uint16) {
	switch {
	case chosen >= avx512Popcount:
		levelsAVX512(q, groups, out)
	case chosen >= avx2:
		levelsAVX2(q, groups, out)
	default:
		levelsGo(q, groups, out)
	}
}

//go:noescape
func atMostAVX2(levels []uint16, limit uint16, out []uint64)

func atMost(levels []uint16, limit uint16, out []uint64) {
	if chosen >= avx2 {
		atMostAVX2(levels, limit, out)
	} else {
		atMostGo(levels, limit, out)
	}
}

//go:noescape
func widenAVX2(steps []int8, out []float32)

func widen(steps []int8, out []float32) {
	if chosen >= avx2 {
		widenAVX2(steps, out)
	} else {
		widenGo(steps, out)
	}
}

//go:noescape
func mixAVX2(a, b []float32, flips []uint32, out []float32)

func mix(a, b []float32, flips []uint32, out []float32) {
	if chosen >= avx2 {
		mixAVX2(a, b, flips, out)
	} else {
		mixGo(a, b, flips, out)
	}
}

//go:noescape
func signBitsAVX2(v []float32, out []uint64)

func signBits(v []float32, out []uint64) {
	if chosen >= avx2 {
		signBitsAVX2(v, out)
	} else {
		signBitsGo(v, out)
	}
}
