package stats

import (
	"syscall"
	"testing"
)

func TestResidentMemoryIsCurrentAtEachRead(t *testing.T) {
	const size = 32 << 20
	pages, err := syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE,
		syscall.MAP_ANON|syscall.MAP_PRIVATE|syscall.MAP_POPULATE)
	if err != nil {
		t.Fatal(err)
	}
	before := residentBytes()
	if err := syscall.Munmap(pages); err != nil {
		t.Fatal(err)
	}
	if after := residentBytes(); after == 0 || after+size/2 > before || SystemMemory() < before {
		t.Errorf("%d of %d bytes were resident, and %d after releasing %d", before, SystemMemory(), after, size)
	}
}
