package bytekernel

import "golang.org/x/sys/cpu"

const (
	neon = portable + 1
	best = neon
)

var canFold = cpu.ARM64.HasPMULL

//go:noescape
func onesCount(b []byte) int
