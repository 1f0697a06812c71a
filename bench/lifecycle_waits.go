package main

import (
	"context"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/resp/client"
)

const (
	probeInterval = 20 * time.Millisecond
	probeTimeMax  = time.Minute
)

// waits records the longest time for which a ready node has not completed a read and a write.
type waits struct {
	mu      sync.Mutex
	longest time.Duration
	node    string
}

// watch probes a member from its first PONG until its process ends. A refused request counts as a wait too.
func (w *waits) watch(m *member) {
	ended := m.Done()
	go func() {
		// served is the time of the last successful probe, and is zero until the first PONG.
		var served time.Time
		for {
			select {
			case <-ended:
				return
			case <-time.After(probeInterval):
			}

			if served.IsZero() {
				if succeed(m.Addr, []string{"PING"}) {
					served = time.Now()
				}
			} else if succeed(m.Addr, []string{"GET", "absent"}, []string{"DEL", "absent"}) {
				w.note(m.name, time.Since(served)-probeInterval)
				served = time.Now()
			}
		}
	}()
}

// succeed reports whether a node answers all commands without an error.
func succeed(addr string, commands ...[]string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), probeTimeMax)
	defer cancel()
	_, err := client.Ask(ctx, addr, nil, commands...)
	return err == nil
}

func (w *waits) note(node string, wait time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if wait > w.longest {
		w.longest, w.node = wait, node
	}
}

// take returns the longest wait that has ended since the previous call, and the name of its node.
func (w *waits) take() (longest time.Duration, node string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	longest, node = w.longest, w.node
	w.longest, w.node = 0, ""
	return longest, node
}
