package node

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// containerPollPeriod is the interval at which a node reads the memory limit of its container, which "docker update" or
// the resize of a pod changes without a restart.
const containerPollPeriod = 5 * time.Second

// containerMemory holds the cgroup memory limit of the process.
type containerMemory struct {
	read  memlimit.Provider
	log   *slog.Logger
	bytes atomic.Int64 // 0 if there is no limit
}

// followContainerMemory keeps the Go runtime's soft memory limit in line with the container's limit until the node
// stops. It returns a function that gives the current limit in bytes, or 0 if there is none.
func (db *Node) followContainerMemory() func() int64 {
	m := &containerMemory{read: memlimit.FromCgroup, log: db.log}
	if _, err := m.refresh(); err != nil {
		db.log.Debug("no container limits the memory", "because", err)
		return m.bytes.Load
	}

	db.goroutines.Go(func() {
		for ticks := time.Tick(containerPollPeriod); ; {
			select {
			case <-db.lifetimeCtx.Done():
				return
			case <-ticks:
			}
			if hasChanged, err := m.refresh(); err != nil {
				m.log.Debug("cannot read the container memory limit, so the last limit stays", "error", err)
			} else if hasChanged {
				m.log.Info("the container memory limit has changed", "bytes", m.bytes.Load())
				db.reactor.Post(func() {}) // An idle node must wake up to report the limit.
			}
		}
	})
	return m.bytes.Load
}

// refresh reads the limit, and derives the Go runtime's soft memory limit from a changed value. After an error, both
// limits stay as they are.
func (m *containerMemory) refresh() (hasChanged bool, err error) {
	limit, err := m.read()
	if err != nil && !errors.Is(err, memlimit.ErrNoLimit) {
		return false, err
	}
	if m.bytes.Swap(int64(limit)) == int64(limit) {
		return false, nil
	}

	if _, err := memlimit.Set(memlimit.WithProvider(m.read)); err != nil {
		m.log.Warn("cannot pass the container memory limit to the garbage collector; set GOMEMLIMIT instead",
			"error", err)
	}
	return true, nil
}
