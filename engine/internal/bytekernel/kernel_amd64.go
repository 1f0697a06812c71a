package bytekernel

import "golang.org/x/sys/cpu"

const (
	avx2 = portable + 1 + iota
	avx512Popcount
)

var best = func() int {
	switch x := &cpu.X86; {
	case !x.HasAVX2:
		return portable
	case !x.HasAVX512VPOPCNTDQ || !x.HasAVX512BW:
		return avx2
	}
	return avx512Popcount
}()

var canFold = cpu.X86.HasPCLMULQDQ

//go:noescape
func onesCountAVX2(b []byte) int

//go:noescape
func onesCountAVX512(b []byte) int

func onesCount(b []byte) int {
	if chosen >= avx512Popcount {
		return onesCountAVX512(b)
	}
	return onesCountAVX2(b)
}
