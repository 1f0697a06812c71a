package kernel

import (
	"math"
	"math/bits"
	"unsafe"
)

// The functions of this file define what the assembly must give. A conversion around a product forbids the compiler to
// fuse it with a sum.

func dotsGo(q []int8, at []unsafe.Pointer, out []int32) {
	for i, p := range at {
		var s0, s1, s2, s3 int32
		for a, b := q, unsafe.Slice((*int8)(p), len(q)); len(a) >= 4 && len(b) >= 4; a, b = a[4:], b[4:] {
			s0 += int32(a[0]) * int32(b[0])
			s1 += int32(a[1]) * int32(b[1])
			s2 += int32(a[2]) * int32(b[2])
			s3 += int32(a[3]) * int32(b[3])
		}
		out[i] = s0 + s1 + s2 + s3
	}
}

func productsGo(a, b []float32, sums *[Width]float64) {
	for i, f := range a {
		sums[i%Width] += float64(float64(f) * float64(b[i]))
	}
}

func differencesGo(a, b []float32, sums *[Width]float64) {
	for i, f := range a {
		d := float64(f) - float64(b[i])
		sums[i%Width] += float64(d * d)
	}
}

func topBitsGo(v []float32) (most uint32) {
	for _, f := range v {
		most = max(most, math.Float32bits(f)&^(1<<31))
	}
	return most
}

func roundGo(v []float32, factor float32, steps, rests []int8) {
	for i, f := range v {
		exact := float32(f * factor)
		step := float32(math.RoundToEven(float64(exact)))
		steps[i] = int8(step)
		rests[i] = int8(math.RoundToEven(float64(float32((exact - step) * RestsPerStep))))
	}
}

func levelsGo(q, groups []uint64, out []uint16) {
	for ; len(out) > 0; out = out[Group:] {
		sums := (*[Group]uint16)(out)
		clear(sums[:])
		for _, word := range q {
			for i, other := range (*[Group]uint64)(groups) {
				sums[i] += uint16(bits.OnesCount64(word ^ other))
			}
			groups = groups[Group:]
		}
	}
}

func atMostGo(levels []uint16, limit uint16, out []uint64) {
	for i := range out {
		var above uint64
		for j, level := range (*[64]uint16)(levels[64*i:]) {
			above |= uint64((limit-level)>>15) << j
		}
		out[i] = ^above
	}
}

func widenGo(steps []int8, out []float32) {
	for i, step := range steps {
		out[i] = float32(step)
	}
}

func mixGo(a, b []float32, flips []uint32, out []float32) {
	for i, f := range a {
		f = math.Float32frombits(math.Float32bits(f) ^ flips[i])
		out[2*i], out[2*i+1] = f+b[i], f-b[i]
	}
}

func signBitsGo(v []float32, out []uint64) {
	for i := range out {
		var word uint64
		for j, f := range (*[64]float32)(v[64*i:]) {
			word |= uint64(math.Float32bits(f)>>31) << j
		}
		out[i] = word
	}
}
