package resp

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/reactor"
	"github.com/laurocaetano/foxtail/resp/rest"
)

// resumption keeps a node that was paused, as by SIGSTOP or a frozen container, from running the requests of clients
// that have left (invariant S9). Those requests have waited in the sockets, while the clients or a load balancer have
// given up and repeated them at another node. The end of a connection arrives behind its input, so the node asks each
// socket for that end before it reads. None of the requests was acknowledged, so dropping them equals a crash.
//
// Without a pause, the end of the input may be a half close, and the requests before it still run.
type resumption struct {
	*env
	clients    *clients
	interrupts *interrupts

	electionTimeout time.Duration
	awakeAt         time.Duration // when the event loop last ran
	dueAt           time.Duration // when the event loop had to run again

	// checksForDeparted is true while connections from the time of the pause may still be accepted. Each read is then
	// preceded by a check.
	checksForDeparted bool
	resumedAt         time.Duration
	acceptedAt        time.Duration
	hasAccepted       bool // this turn has accepted a connection
}

// backlogSilence is the time without a new connection after which the backlog of the listeners counts as empty.
const backlogSilence = 50 * time.Millisecond

// init starts the timing by which the server detects that its process was suspended, as by SIGSTOP.
func (r *resumption) init(e *env, clients *clients, interrupts *interrupts) {
	*r = resumption{env: e, clients: clients, interrupts: interrupts, awakeAt: e.now.Mono, dueAt: e.now.Mono}
	r.electionTimeout = durationOf(e.cfg.Int(config.ClusterNodeTimeout), time.Millisecond)
}

// NoteAwake lets the server detect, in the middle of an event loop iteration, that the process was suspended, as by
// SIGSTOP. The event loop calls it before ProposeBatch, because such a pause may also begin after Begin.
func (s *Server) NoteAwake(now time.Duration) { s.resumption.noteAwake(now) }

// begin is called at the start of each event loop iteration, and detects a pause of the process. After a pause, reads
// are preceded by a check for departed clients, until the listeners' backlog is empty or two election timeouts have
// passed.
func (r *resumption) begin(now time.Duration) {
	if r.checksForDeparted {
		isBacklogEmpty := !r.hasAccepted && now-r.acceptedAt >= backlogSilence
		r.checksForDeparted = !isBacklogEmpty && now-r.resumedAt < 2*r.electionTimeout
		r.hasAccepted = false
	}
	r.noteAwake(now)
	r.dueAt = now
}

// noteAwake ends the connections of departed clients if the event loop has not run for two election timeouts. An idle
// node that has only slept was not paused, and the clients of a single node cannot have repeated anything elsewhere.
func (r *resumption) noteAwake(now time.Duration) {
	gap := now - r.awakeAt
	r.awakeAt = now
	if gap < 2*r.electionTimeout || now-r.dueAt < r.electionTimeout || !r.hasPeers() {
		return
	}

	r.checksForDeparted = true
	r.resumedAt = now
	r.noteAccepted(now)

	var departed []*Conn
	hasWrites := false
	r.clients.each(func(c *Conn) {
		if hasClientClosed(c) {
			departed = append(departed, c)
			hasWrites = hasWrites || c.queue.Has(flow.Entry)
		}
	})
	if len(departed) == 0 {
		return
	}

	r.log.Warn("this node was paused, and drops the requests of the clients that have left meanwhile",
		"pause", gap.Round(time.Millisecond), "clients", len(departed))
	for _, c := range departed {
		closeAndDiscardInput(c)
	}
	if hasWrites {
		r.interrupts.refuseWritesAfterPause()
	}
}

func (r *resumption) hasPeers() bool {
	status := r.replica.Status()
	return len(status.dataGroup().Members) > 1 || r.replica.Places().Shards
}

func (r *resumption) noteAccepted(now time.Duration) { r.acceptedAt, r.hasAccepted = now, true }

// hasClientClosed reports whether the client has closed its connection, or its side of the connection.
func hasClientClosed(c *Conn) bool {
	watcher, ok := transportOf(c).(reactor.PeerWatcher)
	return ok && watcher.HasPeerClosed()
}

// transportOf returns the socket of a connection without the wrappers for HTTP and for forwarded sessions.
func transportOf(c *Conn) Socket {
	switch outer := c.sock.(type) {
	case *rest.Front:
		return outer.Socket
	case forwardSocket:
		return outer.Socket
	}
	return c.sock
}

// closeAndDiscardInput closes a connection at once, without running the requests that have arrived. For an HTTP client
// it also closes the HTTP layer (rest.Front), which buffers requests of its own.
func closeAndDiscardInput(c *Conn) {
	if front, isHTTP := c.sock.(*rest.Front); isHTTP {
		front.Closed()
	}
	c.kill()
}
