//go:build !unix

package stats

// CPUSeconds returns zeros, because the CPU time is not available on this platform.
func CPUSeconds() (user, sys float64) { return 0, 0 }

// residentBytes returns 0, because the resident set size is not available on this platform.
func residentBytes() uint64 { return 0 }

// SystemMemory returns 0, because the machine's memory size is not available on this platform.
func SystemMemory() uint64 { return 0 }
