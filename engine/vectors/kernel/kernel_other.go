//go:build !amd64 && !arm64

package kernel

import "unsafe"

// best is the only choice on this processor.
const best = portable

func prefetch([]unsafe.Pointer, int) {}

func dots(q []int8, at []unsafe.Pointer, out []int32) { dotsGo(q, at, out) }

func products(a, b []float32, sums *[Width]float64) { productsGo(a, b, sums) }

func differences(a, b []float32, sums *[Width]float64) { differencesGo(a, b, sums) }

func topBits(v []float32) uint32 { return topBitsGo(v) }

func round(v []float32, factor float32, steps, rests []int8) { roundGo(v, factor, steps, rests) }

func levels(q, groups []uint64, out []uint16) { levelsGo(q, groups, out) }

func atMost(levels []uint16, limit uint16, out []uint64) { atMostGo(levels, limit, out) }

func widen(steps []int8, out []float32) { widenGo(steps, out) }

func mix(a, b []float32, flips []uint32, out []float32) { mixGo(a, b, flips, out) }

func signBits(v []float32, out []uint64) { signBitsGo(v, out) }
