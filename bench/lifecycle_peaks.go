package main

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"
)

// peaks records the highest resident memory of processes, and the highest disk use of their directories. The kernel
// keeps the peak of the memory, so only the last interval of a process that exits by itself can be missed. Disk use is
// sampled.
type peaks struct {
	mu           sync.Mutex
	watched      map[string]watchedProcess
	memory, disk map[string]int64
	err          error
}

type watchedProcess struct {
	pid int
	dir string // directory whose disk use is sampled; may be empty
}

const peakInterval = 25 * time.Millisecond

// startPeaks starts a goroutine that samples the memory and disk use of watched processes until stop is called.
func startPeaks() (p *peaks, stop func()) {
	p = &peaks{watched: map[string]watchedProcess{}, memory: map[string]int64{}, disk: map[string]int64{}}
	quit, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		for tick := time.Tick(peakInterval); ; {
			select {
			case <-quit:
				return
			case <-tick:
				p.locked(p.sample)
			}
		}
	}()
	return p, func() { close(quit); <-done }
}

func (p *peaks) locked(f func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f()
}

func (p *peaks) watch(name string, pid int, dir string) {
	p.locked(func() { p.watched[name] = watchedProcess{pid, dir} })
}

// forget takes a final sample of the named process, and stops watching the process.
func (p *peaks) forget(name string) {
	p.locked(func() { p.sample(); delete(p.watched, name) })
}

// reset starts a new measurement: the peak of each process becomes its current resident memory.
func (p *peaks) reset() {
	p.locked(func() {
		p.memory, p.disk = map[string]int64{}, map[string]int64{}
		for _, w := range p.watched {
			p.err = errors.Join(p.err, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", w.pid), []byte("5"), 0))
		}
	})
}

// take returns the peaks since reset, by process name.
func (p *peaks) take() (memory, disk map[string]int64, err error) {
	p.locked(func() {
		p.sample()
		memory, disk, err = p.memory, p.disk, p.err
		p.memory, p.disk = map[string]int64{}, map[string]int64{}
	})
	return memory, disk, err
}

func (p *peaks) sample() {
	for name, w := range p.watched {
		memory, errMemory := peakResident(w.pid)
		disk, errDisk := diskUse(w.dir)
		p.memory[name], p.disk[name] = max(p.memory[name], memory), max(p.disk[name], disk)
		if p.err == nil {
			p.err = errors.Join(errMemory, errDisk)
		}
	}
}

// peakResident returns VmHWM in bytes, or 0 if the process has exited.
func peakResident(pid int) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, syscall.ESRCH) {
		return 0, err
	}
	_, rest, found := strings.Cut(string(text), "VmHWM:")
	if !found {
		return 0, nil
	}
	var kb int64
	_, err = fmt.Sscan(rest, &kb)
	return kb << 10, err
}

// diskUse returns the bytes that are allocated to the files in a directory.
func diskUse(dir string) (bytes int64, err error) {
	err = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if errors.Is(err, fs.ErrNotExist) { // not created yet, or just deleted
			return nil
		}
		if err == nil {
			bytes += info.Sys().(*syscall.Stat_t).Blocks * 512
		}
		return err
	})
	return bytes, err
}
