//go:build !amd64 && !arm64

package bytekernel

// This processor has no assembly. blocks returns 0, so the functions below are never called.
const (
	best       = portable
	canFold    = false
	noAssembly = "bytekernel: no assembly for this processor"
)

func onesCount([]byte) int                          { panic(noAssembly) }
func spanBlocks([]byte, uint64) int                 { panic(noAssembly) }
func combine(_ Op, _, _, _ []byte)                  { panic(noAssembly) }
func tally(_, _, _ []byte)                          { panic(noAssembly) }
func maxPacked(_, _ []byte)                         { panic(noAssembly) }
func pack(_, _ []byte)                              { panic(noAssembly) }
func fold(uint64, []byte, *[2]uint64, *[block]byte) { panic(noAssembly) }
