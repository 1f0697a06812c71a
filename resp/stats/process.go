package stats

import (
	"bytes"
	"os"
	"strconv"
	"syscall"
)

// CPUSeconds is the processor time of this process.
func CPUSeconds() (user, sys float64) {
	var u syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &u); err != nil {
		return 0, 0
	}
	seconds := func(t syscall.Timeval) float64 { return float64(t.Sec) + float64(t.Usec)/1e6 }
	return seconds(u.Utime), seconds(u.Stime)
}

// SystemMemory is the machine's memory in bytes, 0 where the system does not tell
// it in /proc.
func SystemMemory() uint64 {
	return secondNumber("/proc/meminfo", "MemTotal:") << 10
}

// residentBytes is the resident memory of this process, 0 where the system does
// not tell it in /proc.
func residentBytes() uint64 {
	return secondNumber("/proc/self/statm", "") * uint64(os.Getpagesize())
}

// secondNumber returns the second word of a file in /proc as a number, or 0 if the file cannot be read or does not
// begin with prefix. Each INFO calls it, so it avoids the additional system calls of os.ReadFile. The file does not
// stay open, because an embedded node must leave no descriptor behind.
func secondNumber(path, prefix string) uint64 {
	fd, err := syscall.Open(path, syscall.O_RDONLY|syscall.O_CLOEXEC, 0)
	if err != nil {
		return 0
	}
	defer syscall.Close(fd)
	var start [64]byte
	size, err := syscall.Read(fd, start[:])
	if err != nil || !bytes.HasPrefix(start[:size], []byte(prefix)) {
		return 0
	}
	words := bytes.Fields(start[:size])
	if len(words) < 2 {
		return 0
	}
	n, err := strconv.ParseUint(string(words[1]), 10, 64)
	if err != nil {
		return 0
	}
	return n
}
