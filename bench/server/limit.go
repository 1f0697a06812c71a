package server

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// Use is a snapshot of the cumulative CPU use of the servers and the load generator.
type Use struct {
	at      time.Time
	servers []work
	client  work // of this process and the children it has waited for
}

// work is how long threads ran, and how long they waited for a core.
type work struct{ ran, waited time.Duration }

// Used returns the CPU use so far of the given server processes and of the calling process, which generates the load.
func Used(processes []*Process) (u Use, err error) {
	for _, p := range processes {
		var w work
		if w.ran, w.waited, err = threads(p.PID()); err != nil {
			return u, err
		}
		u.servers = append(u.servers, w)
	}
	if u.client.ran, u.client.waited, err = threads(os.Getpid()); err != nil {
		return u, err
	}
	children, err := rusage(unix.RUSAGE_CHILDREN)
	u.client.ran += children
	u.at = time.Now()
	return u, err
}

func rusage(who int) (time.Duration, error) {
	var u unix.Rusage
	err := unix.Getrusage(who, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), err
}

// Since returns, for the interval from start to u, the servers' total CPU time, the utilization of the busiest server,
// and the utilization of the load generator averaged over clientThreads threads.
func (u Use) Since(start Use, clientThreads int) (cpu time.Duration, busiest, client float64) {
	elapsed := u.at.Sub(start.at)
	for i, w := range u.servers {
		cpu += w.ran - start.servers[i].ran
		busiest = max(busiest, w.busy(start.servers[i], elapsed))
	}
	return cpu, busiest, u.client.busy(start.client, elapsed*time.Duration(clientThreads))
}

// busy returns the fraction of the elapsed time in which the threads ran, not counting time spent waiting for a core.
// The result is 1 if they were never idle.
func (w work) busy(start work, elapsed time.Duration) float64 {
	ran, waited := w.ran-start.ran, w.waited-start.waited
	return ran.Seconds() / (ran + max(0, elapsed-ran-waited)).Seconds()
}
