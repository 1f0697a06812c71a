package web

import (
	"crypto/tls"
	"net"
	"net/http"
	"slices"
	"sync"
	"syscall"
	"time"
)

// evictionAgeMin is the time that a connection gets to send its request, and again to receive the reply, before a new
// connection may evict it. Without that time, clients that reconnect at once would evict a probe before its reply.
const evictionAgeMin = 100 * time.Millisecond

// connsMax is the number of connections that a server keeps. A probe behind silent connections waits evictionAgeMin for
// every connsMax of them, so 512 let a probe through Linux's full backlog of 4096 within a second. With a low limit of
// open files, the server keeps fewer connections, because the log and the clients need the files.
var connsMax = func() int {
	const least, most, filesPerConn = 64, 512, 64
	var files syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files) != nil {
		return least
	}
	return int(min(max(files.Cur/filesPerConn, least), most))
}()

// connections limits a server to connsMax open connections. A new connection is never refused, because it may be a
// liveness probe, whose failure gets the node killed. The new connection evicts an older one instead.
type connections struct {
	mu   sync.Mutex
	open []connection // sorted by the time of the last state change, oldest first
}

type connection struct {
	net.Conn
	isIdle bool      // The connection is between two requests.
	since  time.Time // When the connection last changed its state.
}

// track is the server's ConnState hook. The server reports a new connection on the goroutine that accepts, so further
// connections stay in the listener's backlog while track waits for room.
func (cs *connections) track(c net.Conn, state http.ConnState) {
	if state == http.StateNew {
		for !cs.admit(c) {
			time.Sleep(evictionAgeMin / 20)
		}
		return
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	i := slices.IndexFunc(cs.open, func(o connection) bool { return o.Conn == c })
	if i < 0 {
		return // The connection has been evicted.
	}
	cs.open = slices.Delete(cs.open, i, i+1)
	if state == http.StateActive || state == http.StateIdle {
		cs.open = append(cs.open, connection{c, state == http.StateIdle, time.Now()})
	}
}

// admit adds a new connection, and returns false if there is no room yet.
func (cs *connections) admit(c net.Conn) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if len(cs.open) >= connsMax && !cs.evict() {
		return false
	}
	cs.open = append(cs.open, connection{Conn: c, since: time.Now()})
	return true
}

// evict closes the connection that has been idle longest, or else the one that has made no progress for longest. It
// returns false if all connections are too young. REQUIRES: cs.mu is held.
func (cs *connections) evict() bool {
	i := max(0, slices.IndexFunc(cs.open, func(o connection) bool { return o.isIdle }))
	victim := cs.open[i]
	if !victim.isIdle && time.Since(victim.since) < evictionAgeMin {
		return false
	}
	if secure, ok := victim.Conn.(*tls.Conn); ok {
		victim.Conn = secure.NetConn() // Closing TLS sends an alert, which blocks if the client does not read.
	}
	victim.Close() // The goroutine that serves the connection notices, and ends.
	cs.open = slices.Delete(cs.open, i, i+1)
	return true
}
