package node

import (
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/reactor"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// startHold is how long a single node may load its data before its clients get -LOADING.
const startHold = time.Second

// earlyClients holds the connections that arrive while a single node starts, without reading their requests. A Redis
// with little data serves as soon as its port is open, so start scripts and test fixtures wait only for the port.
// The zero value holds no connection.
type earlyClients struct {
	db          *Node
	isHolding   bool
	since       time.Duration // when the ports were opened
	excusedTime time.Duration // the part of the start that does not count against startHold
	held        []reactor.Event
}

// begin starts to hold connections, unless the node depends on other nodes or on an operator. Nodes find each other
// through their client ports, and so must answer at once.
func (e *earlyClients) begin(db *Node) {
	if joinsOthers(db.cfg) || db.cfg.Bool(config.AwaitRestore) {
		return
	}

	*e = earlyClients{db: db, isHolding: true, since: db.now().Mono}
	db.afterTurn.Add(e.turn)
}

// hold takes over a new connection, and reports whether it has done so.
func (e *earlyClients) hold(listener *reactor.Listener, c *reactor.Conn) bool {
	// Beyond maxclients, connections would take the file descriptors that the log needs.
	if e.isHolding && int64(len(e.held)) >= e.db.cfg.Int(config.Maxclients) {
		e.release()
	}
	if !e.isHolding {
		return false
	}

	c.WantRead(false)
	e.held = append(e.held, reactor.Event{Listener: listener, Conn: c})
	return true
}

// turn is the task that passes the held connections to the server. It does so when the node is ready or stopping, has
// found other members, or has been starting for longer than startHold.
func (e *earlyClients) turn(now time.Duration) turn.Wake {
	if !e.isHolding {
		return turn.Idle()
	}

	// A new node begins to load only after its wait for an existing cluster, which is as long as startHold.
	if node := e.db.node; node != nil && node.Joining() {
		e.excusedTime = e.db.bootstrapDelay()
	}
	deadline := e.since + e.excusedTime + startHold
	isStarting := e.db.shutdownDeadline == 0 && e.db.checkReady() != nil
	if now < deadline && isStarting && !e.db.knowsOtherMembers() {
		return turn.Each(deadline) // Check again in each event loop iteration, and at the deadline.
	}

	e.release()
	return turn.At(now) // The server sends the refusals of new connections in its next turn.
}

// release passes the held connections to the server, in the order of their arrival.
func (e *earlyClients) release() {
	e.isHolding = false
	for _, ev := range e.held {
		ev.Conn.WantRead(true)
		e.db.accept(ev.Listener, ev.Conn)
	}
	e.held = nil
}
