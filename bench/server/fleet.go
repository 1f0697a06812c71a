// Package server starts the servers under measurement (Foxtail, redis-server and etcd), reads their CPU and memory use
// from the system, and detects interference from other programs. It does not generate load or report results. It works
// only on Linux.
//
//	fleet.go       processes, ports, the end of all of them
//	kinds.go       how each database is started, and when it is ready
//	production.go  the cluster that foxtail init generates
//	clock.go       CPU and memory of a process
//	limit.go       whether servers or clients had work all the time
//	machine.go     who else used the machine
package server

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"time"
)

// Fleet manages the server processes, ports and data directories of a benchmark run. It is safe for concurrent use.
type Fleet struct {
	Foxtail string // path of the foxtail binary
	dir     string

	mu       sync.Mutex
	port     int // the next to try
	children map[*Process]bool
}

// NewFleet returns a Fleet that keeps data in a new subdirectory of dir, and allocates ports starting at port. An
// empty dir selects the system's temporary directory.
func NewFleet(dir string, port int) (*Fleet, error) {
	tmp, err := os.MkdirTemp(dir, "foxtail-bench-")
	if err != nil {
		return nil, err
	}
	return &Fleet{Foxtail: filepath.Join(tmp, "foxtail"), dir: tmp, port: port, children: map[*Process]bool{}}, nil
}

// Build compiles Foxtail from the module that the working directory is in.
func (f *Fleet) Build(ctx context.Context) error {
	out, err := exec.CommandContext(ctx, "go", "build", "-o", f.Foxtail, "github.com/laurocaetano/foxtail").CombinedOutput()
	if err != nil {
		return fmt.Errorf("building Foxtail: %w\n%s", err, out)
	}
	return nil
}

// Stop kills the fleet's remaining processes and removes their data directories. The fleet can still be used
// afterwards.
func (f *Fleet) Stop() error {
	f.mu.Lock()
	var running []*Process
	for p := range f.children {
		running = append(running, p)
	}
	f.mu.Unlock()
	var errs []error
	for _, p := range running {
		errs = append(errs, p.Kill(), os.RemoveAll(filepath.Dir(p.log)))
	}
	return errors.Join(errs...)
}

// Close kills the remaining processes and removes the fleet's whole directory. The fleet cannot be used afterwards.
func (f *Fleet) Close() error { return errors.Join(f.Stop(), os.RemoveAll(f.dir)) }

// Ports returns n ports that are free now.
func (f *Fleet) Ports(n int) ([]int, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var ports []int
	for ; len(ports) < n; f.port++ {
		if f.port > 32767 {
			return nil, errors.New("no free port below 32768")
		}
		l, err := net.Listen("tcp", Local(f.port))
		if err != nil {
			continue
		}
		l.Close()
		ports = append(ports, f.port)
	}
	return ports, nil
}

// Local is the address of a port on this machine.
func Local(port int) string { return net.JoinHostPort("127.0.0.1", strconv.Itoa(port)) }

// Dir makes a directory for the data of one process.
func (f *Fleet) Dir() (string, error) { return os.MkdirTemp(f.dir, "") }

// Process is a child process that a Fleet started. It can be killed and restarted.
type Process struct {
	Began time.Time // when it was started last
	fleet *Fleet
	path  string
	args  []string
	log   string // file of its output
	cmd   *exec.Cmd
	done  chan struct{} // closed when it has ended
}

// Start runs a program; what it prints goes to a file in dir.
func (f *Fleet) Start(dir, path string, args ...string) (*Process, error) {
	p := &Process{fleet: f, path: path, args: args, log: filepath.Join(dir, "output")}
	return p, p.Start()
}

// Start runs the program again, after Kill.
func (p *Process) Start() error {
	out, err := os.OpenFile(p.log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o640)
	if err != nil {
		return err
	}
	defer out.Close()
	p.cmd, p.done = exec.Command(p.path, p.args...), make(chan struct{})
	p.cmd.Stdout, p.cmd.Stderr, p.cmd.Dir = out, out, filepath.Dir(p.log)
	// A separate process group keeps Ctrl-C from reaching the child. The benchmark handles the signal and stops its
	// children.
	p.cmd.SysProcAttr = childAttributes()
	p.Began = time.Now()
	if err := p.cmd.Start(); err != nil {
		return err
	}
	p.fleet.mu.Lock()
	p.fleet.children[p] = true
	p.fleet.mu.Unlock()
	go func() {
		p.cmd.Wait() // its log and its clients show how it ended
		close(p.done)
	}()
	return nil
}

// PID is the process' number.
func (p *Process) PID() int { return p.cmd.Process.Pid }

// Dir is the directory in which the process was started.
func (p *Process) Dir() string { return filepath.Dir(p.log) }

// Done is closed when the process has ended.
func (p *Process) Done() <-chan struct{} { return p.done }

// Kill ends the process by SIGKILL and waits until it is gone.
func (p *Process) Kill() error {
	if err := p.cmd.Process.Kill(); err != nil && !errors.Is(err, os.ErrProcessDone) {
		return err
	}
	<-p.done
	p.fleet.mu.Lock()
	delete(p.fleet.children, p)
	p.fleet.mu.Unlock()
	return nil
}

// waitFor polls until ready returns true. If the process exits or the time limit expires first, it returns an error
// that includes the end of the process's output.
func (p *Process) waitFor(ctx context.Context, limit time.Duration, ready func(context.Context) bool) error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	for began := time.Now(); !ready(ctx); {
		why := ""
		select {
		case <-time.After(max(500*time.Microsecond, time.Since(began)/50)): // polls cost the server time
			continue
		case <-p.done:
			why = "ended"
		case <-ctx.Done():
			why = "isn't ready"
		}
		text, err := os.ReadFile(p.log)
		if err != nil {
			return err
		}
		return fmt.Errorf("%s %s: %s", filepath.Base(p.path), why, text[max(0, len(text)-2000):])
	}
	return nil
}
