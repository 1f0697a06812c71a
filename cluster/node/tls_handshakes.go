package node

import (
	"bytes"
	"crypto/tls"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync"
	"time"
)

// handshakeLogPause is the shortest time between two messages about failed TLS handshakes at one port. Clients with a
// wrong setting retry many times per second.
const handshakeLogPause = 10 * time.Second

// handshakeLog logs the TLS handshakes of accepted connections that fail, because the client often sees only a closed
// connection. It is safe for concurrent use.
type handshakeLog struct {
	log *slog.Logger
	now func() time.Time

	mu     sync.Mutex
	byPort map[string]failedHandshakes
}

// failedHandshakes limits the messages about one port, so that the failures at a port do not hide those at another.
type failedHandshakes struct {
	loggedAt time.Time
	omitted  int // the failures since loggedAt
}

func newHandshakeLog(log *slog.Logger) *handshakeLog {
	return &handshakeLog{log: log, now: time.Now, byPort: map[string]failedHandshakes{}}
}

// noteConn records the failed handshake of a connection.
func (h *handshakeLog) noteConn(client net.Conn, err error) {
	reason := err.Error()
	if errors.As(err, new(tls.RecordHeaderError)) {
		reason = "the client does not use TLS, which this port requires"
	}
	_, port, _ := net.SplitHostPort(client.LocalAddr().String()) // TLS listeners use TCP
	h.note(port, client.RemoteAddr().String(), reason)
}

func (h *handshakeLog) note(port, client, reason string) {
	h.mu.Lock()
	earlier, now := h.byPort[port], h.now()
	if now.Sub(earlier.loggedAt) < handshakeLogPause {
		earlier.omitted++
		h.byPort[port] = earlier
		h.mu.Unlock()
		return
	}
	h.byPort[port] = failedHandshakes{loggedAt: now}
	h.mu.Unlock()

	h.log.Warn("a TLS handshake has failed; check the TLS settings and the certificates of the client",
		"port", port, "client", client, "because", reason, "omitted_failures", earlier.omitted)
}

// httpErrors receives the messages of an http.Server, which reveals a failed handshake in no other way.
type httpErrors struct {
	handshakes *handshakeLog
	port       string
}

// Write passes a message about a failed handshake to the handshakeLog, and logs any other message for debugging.
func (e httpErrors) Write(line []byte) (int, error) {
	text := string(bytes.TrimSpace(line))
	failure, isHandshake := strings.CutPrefix(text, "http: TLS handshake error from ")
	client, reason, _ := strings.Cut(failure, ": ")
	// Health checks that only connect, and the spare connections of browsers, end with these errors.
	isUnused := reason == "EOF" || strings.HasPrefix(reason, "read ")
	if isHandshake && !isUnused {
		e.handshakes.note(e.port, client, reason)
	} else {
		e.handshakes.log.Debug(text)
	}
	return len(line), nil
}
