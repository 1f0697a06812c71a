package node

import (
	"fmt"
	"log/slog"
	"time"

	"github.com/laurocaetano/foxtail/resp"
)

const (
	// A certificate is due for renewal in its last 30 days, or in the last quarter of its lifetime if that is shorter.
	// Tools that renew short-lived certificates do so before that quarter begins.
	renewalPeriod = 30 * 24 * time.Hour
	renewalShare  = 4

	expiryReminder = 24 * time.Hour
)

// certificates describes the certificates that new connections use.
func (s *security) certificates(now time.Time) (list []resp.Certificate) {
	current := s.current.Load()
	if current == nil {
		return nil
	}
	for _, c := range current.Expiring {
		left := max(c.NotAfter.Sub(now), 0)
		list = append(list, resp.Certificate{
			Kind: c.Kind, File: c.File, Serial: fmt.Sprintf("%02X", c.SerialNumber), Left: min(left, leftMost),
			Due: left == 0 || left < min(renewalPeriod, c.NotAfter.Sub(c.NotBefore)/renewalShare),
		})
	}
	return list
}

// leftMost bounds the remaining time of certificates that never expire, which would overflow a time.Duration.
const leftMost = 200 * 365 * 24 * time.Hour

// expiryLog warns of each certificate that is due for renewal: when it becomes due, when it expires, and once a day.
type expiryLog struct {
	log    *slog.Logger
	logged map[expiryWarning]time.Time
}

type expiryWarning struct {
	kind, file, serial string
	expired            bool
}

func (e *expiryLog) check(list []resp.Certificate, now time.Time) {
	logged := map[expiryWarning]time.Time{}
	for _, c := range list {
		w := expiryWarning{c.Kind, c.File, c.Serial, c.Left == 0}
		switch at, ok := e.logged[w]; {
		case !c.Due:
			continue
		case ok && now.Sub(at) < expiryReminder:
			logged[w] = at
			continue
		case w.expired:
			e.log.Error("a TLS certificate has expired, so new connections fail; replace the file",
				"kind", c.Kind, "file", c.File, "serial", c.Serial)
		default:
			e.log.Warn("a TLS certificate expires soon; replace the file",
				"kind", c.Kind, "file", c.File, "serial", c.Serial, "in", c.Left.Round(time.Second))
		}
		logged[w] = now
	}
	e.logged = logged
}
