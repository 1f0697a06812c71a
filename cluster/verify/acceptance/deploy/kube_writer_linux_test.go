//go:build integration

package deploy

import (
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/torture/process"
)

const (
	writePeriod = 25 * time.Millisecond
	// clientTimeout is the read timeout that the manual demands of a client behind a Service.
	clientTimeout = 2 * time.Second
)

// writer is an application that writes new keys through the Service.
type writer struct {
	site *site

	mu           sync.Mutex
	acked        []string
	ackedAt      time.Time
	longestPause time.Duration
}

func startWriter(s *site) *writer {
	s.waitForService()
	w := &writer{site: s, ackedAt: time.Now()}
	s.tasks.Go(func() {
		for session := 0; pause(s.t.Context(), 4*writePeriod); session++ {
			s.note("client", w.writeUntilError(session))
		}
	})
	s.t.Cleanup(func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		s.t.Logf("%d acknowledged writes, longest pause %v", len(w.acked), w.longestPause.Round(time.Millisecond))
		if w.longestPause > outageMax {
			s.t.Errorf("the client was not served for more than %v", outageMax)
		}
	})
	return w
}

func logIn(addr string) (*process.Conn, error) {
	conn, err := process.Dial(addr)
	if err != nil {
		return nil, err
	}
	conn.Timeout = clientTimeout
	if v, err := conn.Do("AUTH", releasePassword); err != nil || v.IsError() {
		return nil, errors.Join(fmt.Errorf("AUTH: %v, %v", v.Str, err), conn.Close())
	}
	return conn, nil
}

// writeUntilError opens one connection, and writes keys through it until an error occurs or the scenario ends.
func (w *writer) writeUntilError(session int) error {
	conn, err := logIn(w.site.serviceAddr())
	if err != nil {
		return err
	}
	defer conn.Close()
	for n := 0; pause(w.site.t.Context(), writePeriod); n++ {
		key := fmt.Sprint("key:", session, ":", n)
		if v, err := conn.Do("SET", key, "1"); err != nil || v.Str != "OK" {
			return fmt.Errorf("SET: %v, %v", v.Str, err)
		}
		w.mu.Lock()
		w.acked = append(w.acked, key)
		w.longestPause, w.ackedAt = max(w.longestPause, time.Since(w.ackedAt)), time.Now()
		w.mu.Unlock()
	}
	return nil
}

func (w *writer) keys() []string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.acked)
}

// waitForWrites waits for further writes, so that any current pause is counted, and returns all acknowledged keys.
func (w *writer) waitForWrites() []string {
	want := len(w.keys()) + 10
	eventually(w.site.t, "writes", func() error { return unless(len(w.keys()) >= want, "the client is not served") })
	return w.keys()
}

// allowOutage runs steps, and does not count an interruption of the writes during that time as a failure.
func (w *writer) allowOutage(steps func()) {
	w.waitForWrites()
	w.mu.Lock()
	before := w.longestPause
	w.mu.Unlock()
	steps()
	w.waitForWrites()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.longestPause = before
}

// keepOnly forgets all acknowledged writes except keys, for scenarios in which the others may legitimately be lost.
func (w *writer) keepOnly(keys []string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.acked = keys
}
