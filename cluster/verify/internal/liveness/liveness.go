// Package liveness decides whether the clients of a healthy quorum get normal service while other nodes have faults.
// The simulator uses the package in virtual time, and foxtail torture uses it in real time.
//
// A fault may cost an election or a transfer of leadership, so service need not be normal at once. The caller waits,
// up to a limit of its own, for one whole window of time in which no request fails, no request takes too long, and no
// new term begins. Each client has one request under way at a time, so a bound on the client's mean latency is also a
// bound on its rate.
package liveness

import (
	"fmt"
	"time"
)

// Bounds holds the latency limits that define normal service, and the time for which they must hold.
type Bounds struct {
	Window time.Duration // for how long service must be normal without a break
	Mean   time.Duration // the highest mean latency of each client
	Worst  time.Duration // the highest latency of any request
}

// Watch monitors clients' requests to detect an unbroken period without errors or excessive latency. Its methods must
// not be called concurrently.
type Watch struct {
	Bounds
	clients []*Client
	since   time.Duration // when the present window began
	cause   error         // why the window before it ended
}

// Client records the requests of one client in the present window.
type Client struct {
	watch   *Watch
	name    string
	waits   bool
	sentAt  time.Duration
	replies int
	total   time.Duration // the sum of the latencies
}

// Add registers a client to monitor, and restarts the period for which service must be normal.
func (w *Watch) Add(now time.Duration, name string) *Client {
	c := &Client{watch: w, name: name}
	w.clients = append(w.clients, c)
	w.Disturb(now, "%s has only just begun", name)
	return c
}

// Disturb records an interruption of normal service with a formatted reason, and restarts the period for which service
// must be normal.
func (w *Watch) Disturb(now time.Duration, format string, args ...any) {
	w.since = now
	w.cause = fmt.Errorf(format, args...)
	for _, c := range w.clients {
		c.replies, c.total = 0, 0
	}
}

// Check returns nil if the service has been normal for a whole window, and otherwise the latest disturbance.
func (w *Watch) Check(now time.Duration) error {
	if len(w.clients) == 0 {
		w.Disturb(now, "there is no client")
	}
	for _, c := range w.clients {
		switch {
		case c.waits && now-c.sentAt > w.Worst:
			w.Disturb(now, "%s has had no reply for %v", c.name, now-c.sentAt)
		case now-w.since < w.Window:
			// The remaining checks need the replies of a whole window since the last disturbance.
		case c.replies == 0:
			w.Disturb(now, "%s got no reply in %v", c.name, w.Window)
		case c.Mean() > w.Mean:
			w.Disturb(now, "the requests of %s took %v on average, and at most %v is normal", c.name, c.Mean(), w.Mean)
		}
	}
	if now-w.since < w.Window {
		return w.cause
	}
	return nil
}

// Sent notes the beginning of a request.
func (c *Client) Sent(now time.Duration) { c.waits, c.sentAt = true, now }

// Done notes the outcome of the request that was sent last.
func (c *Client) Done(now time.Duration, err error) {
	took := now - c.sentAt
	c.waits = false
	c.replies++
	c.total += took
	switch w := c.watch; {
	case err != nil:
		w.Disturb(now, "a request of %s failed: %w", c.name, err)
	case took > w.Worst:
		w.Disturb(now, "a request of %s took %v, and at most %v is normal", c.name, took, w.Worst)
	}
}

// Mean returns the mean latency in the present window, or 0 before the first reply.
func (c *Client) Mean() time.Duration { return c.total / time.Duration(max(c.replies, 1)) }
