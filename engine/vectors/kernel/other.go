package kernel

import "unsafe"

func dots(q []int8, at []unsafe.Pointer, out []int32)        { dotsGo(q, at, out) }
func prefetch([]unsafe.Pointer, int)                         {}
func products(a, b []float32, sums *[Width]float64)          { productsGo(a, b, sums) }
func differences(a, b []float32, sums *[Width]float64)       { differencesGo(a, b, sums) }
func topBits(v []float32) uint32                             { return topBitsGo(v) }
func round(v []float32, factor float32, steps, rests []int8) { roundGo(v, factor, steps, rests) }
