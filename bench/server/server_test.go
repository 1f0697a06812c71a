package server

import (
	"context"
	"os"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func started(t *testing.T, program string, args ...string) (*Fleet, *Process) {
	t.Helper()
	if runtime.GOOS != "linux" {
		t.Skip("the benchmarks read the /proc file system of Linux")
	}

	f, err := NewFleet(t.TempDir(), 22000)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := f.Close(); err != nil {
			t.Error(err)
		}
	})
	dir, err := f.Dir()
	if err != nil {
		t.Fatal(err)
	}
	p, err := f.Start(dir, program, args...)
	if err != nil {
		t.Fatal(err)
	}
	return f, p
}

func TestCPUTimeDistinguishesBusyAndIdleProcesses(t *testing.T) {
	tier.Medium(t)
	_, busy := started(t, "/bin/sh", "-c", "while :; do :; done")
	_, idle := started(t, "/bin/sleep", "1000")
	meter := Watch(nil)
	for end := time.Now().Add(10 * time.Second); ; {
		b, err := busy.CPU()
		if err != nil {
			t.Fatal(err)
		}
		i, err := idle.CPU()
		if err != nil {
			t.Fatal(err)
		}
		if b > 200*time.Millisecond && i < 50*time.Millisecond {
			break
		}
		if time.Now().After(end) {
			t.Fatalf("busy %s, idle %s", b, i)
		}
	}
	noise, err := meter.Stop()
	if err != nil || noise.Others < othersMax || noise.String() == "" {
		t.Errorf("a busy process that is not ours: %+v, %v", noise, err)
	}
	if rss, err := idle.RSS(); err != nil || rss < 100<<10 || rss > 100<<20 {
		t.Errorf("resident: %d, %v", rss, err)
	}
}

// A process that never sleeps must be reported as fully busy, even if other processes compete with it for the cores.
func TestTheBusiestServerIsFound(t *testing.T) {
	tier.Medium(t)
	_, busy := started(t, "/bin/sh", "-c", "while :; do :; done")
	_, idle := started(t, "/bin/sleep", "1000")
	used := func(processes ...*Process) (u Use) {
		u, err := Used(processes)
		if err != nil {
			t.Fatal(err)
		}
		return u
	}
	meter, both, one := Watch(nil), used(idle, busy), used(idle)
	// The kernel accounts a wait for a core only when the wait ends, so a busy machine needs a longer measurement.
	for span := 300 * time.Millisecond; ; span *= 2 {
		for time.Since(one.at) < span { // Spinning keeps the test process busy too.
		}
		cpu, busiest, client := used(idle, busy).Since(both, 1)
		noise, err := meter.Stop()
		if err != nil {
			t.Fatal(err)
		}
		// The kernel counts time that a hypervisor steals from a thread neither as running nor as waiting.
		stolenCores := noise.Steal * float64(runtime.NumCPU())
		if least := 0.9 - stolenCores; cpu > 0 && busiest >= least && client >= least {
			break
		}
		if span > 15*time.Second {
			t.Fatalf("%s of CPU, the busiest is busy for %.2f of the time, this process for %.2f", cpu, busiest, client)
		}
	}
	if _, busiest, _ := used(idle).Since(one, 1); busiest > 0.5 { // The idle process uses some CPU time to start.
		t.Errorf("an idle process is busy for %.2f of the time", busiest)
	}
}

func TestAKilledProcessIsGoneAndStartsAgain(t *testing.T) {
	_, p := started(t, "/bin/sleep", "1000")
	first := p.PID()
	if err := p.Kill(); err != nil {
		t.Fatal(err)
	}
	if _, err := p.CPU(); err == nil {
		t.Error("it has CPU")
	}
	if err := p.Start(); err != nil || p.PID() == first {
		t.Errorf("pid %d again, %v", first, err)
	}
}

func TestProcessExitErrorIncludesOutput(t *testing.T) {
	_, p := started(t, "/bin/sh", "-c", "echo no disk here; exit 1")
	err := p.waitFor(t.Context(), 10*time.Second, func(context.Context) bool { return false })
	if err == nil || err.Error() != "sh ended: no disk here\n" {
		t.Errorf("got %v", err)
	}
}

func TestCPUTimeIncludesFinishedChildren(t *testing.T) {
	tier.Medium(t)
	// The child exits at its limit of one second of CPU time, so it uses that much however busy the machine is.
	_, parent := started(t, "/bin/sh", "-c", "(ulimit -t 1; while :; do :; done); echo ended; exec sleep 1000")
	err := parent.waitFor(t.Context(), 5*time.Minute, func(context.Context) bool {
		text, err := os.ReadFile(parent.log)
		return err == nil && strings.Contains(string(text), "ended")
	})
	if err != nil {
		t.Fatal(err)
	}
	if used, err := parent.CPU(); err != nil || used < 500*time.Millisecond || used > 2*time.Second {
		t.Errorf("got %s, %v, want about a second", used, err)
	}
}
