package server

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// CPU is the time that all threads of the process and its finished children have run. Redis rewrites its AOF in a
// child.
func (p *Process) CPU() (time.Duration, error) {
	ran, _, err := threads(p.PID())
	if err != nil {
		return 0, err
	}
	children, err := childrenCPU(p.PID())
	return ran + children, err
}

// clockTick is the unit of the times in /proc/stat and /proc/PID/stat.
const clockTick = 10 * time.Millisecond

// childrenCPU returns the CPU time of the children that a process has waited for.
func childrenCPU(pid int) (time.Duration, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	// The fields are counted from the end of the program's name, which can contain spaces.
	const cutime, cstime = 13, 14
	fields := strings.Fields(string(text[bytes.LastIndexByte(text, ')')+1:]))
	if len(fields) <= cstime {
		return 0, fmt.Errorf("/proc/%d/stat lacks the times of the children: %q", pid, text)
	}
	user, errUser := strconv.Atoi(fields[cutime])
	system, errSystem := strconv.Atoi(fields[cstime])
	return time.Duration(user+system) * clockTick, errors.Join(errUser, errSystem)
}

// SettledCPU waits up to 100 ms for all threads of the process to sleep, and then returns its CPU time. Waiting
// includes background work such as garbage collection. It also makes the result exact, because the kernel updates a
// running thread's clock only at scheduler ticks.
func (p *Process) SettledCPU() (time.Duration, error) {
	for end := time.Now().Add(100 * time.Millisecond); p.isRunning() && time.Now().Before(end); {
		time.Sleep(100 * time.Microsecond)
	}
	return p.CPU()
}

// isRunning reports whether a thread of the process runs or waits for a core.
func (p *Process) isRunning() bool {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/stat", p.PID())) // the pattern is well-formed
	for _, f := range files {
		if text, err := os.ReadFile(f); err == nil && strings.Contains(string(text), ") R ") {
			return true
		}
	}
	return false
}

// threads returns how long all threads of a process have run, and how long they had
// to wait for a core, from the scheduler's own nanosecond clocks.
func threads(pid int) (ran, waited time.Duration, err error) {
	files, err := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
	if err != nil {
		return 0, 0, err
	}
	read := 0
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			continue // the thread has just ended
		}
		var r, w time.Duration
		if _, err := fmt.Sscan(string(text), &r, &w); err != nil {
			return 0, 0, fmt.Errorf("%s: %w", f, err)
		}
		ran, waited, read = ran+r, waited+w, read+1
	}
	if read == 0 {
		return 0, 0, fmt.Errorf("process %d is gone", pid)
	}
	return ran, waited, nil
}

// CPU returns the total CPU time of the given processes.
func CPU(processes []*Process) (sum time.Duration, err error) {
	for _, p := range processes {
		t, err := p.CPU()
		if err != nil {
			return 0, err
		}
		sum += t
	}
	return sum, nil
}

// RSS is the resident memory of the process, in bytes.
func (p *Process) RSS() (int64, error) { return p.status("VmRSS:") }

// PeakRSS is the highest that RSS has been.
func (p *Process) PeakRSS() (int64, error) { return p.status("VmHWM:") }

// Written is how many bytes the process and its finished children have sent to storage.
func (p *Process) Written() (int64, error) { return p.procField("io", "write_bytes:") }

func (p *Process) status(field string) (int64, error) {
	kb, err := p.procField("status", field)
	return kb << 10, err
}

func (p *Process) procField(file, field string) (int64, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", p.PID(), file))
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if rest, ok := strings.CutPrefix(line, field); ok {
			return strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
		}
	}
	return 0, fmt.Errorf("/proc/%d/%s has no field %s", p.PID(), file, field)
}
