package node

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/config"
)

// security holds the node's current TLS configuration. CONFIG SET replaces the configuration, which affects only new
// connections. It is safe for concurrent use, except that only the event loop may reload it and use refusal.
type security struct {
	cfg         *config.Config
	current     atomic.Pointer[config.TLS] // holds nil if the node does not use TLS
	peersUseTLS bool
	refusal     error // why other nodes would refuse the current certificates, or nil
}

// configure loads the TLS configuration from cfg, and arranges to reload it whenever a TLS directive changes.
func (s *security) configure(cfg *config.Config, log *slog.Logger) error {
	s.cfg = cfg
	s.peersUseTLS = cfg.PeersUseTLS()
	cfg.OnTLSChange(func(string) error { return s.read(log) })
	return s.read(log)
}

// read loads the TLS certificates for new connections. If other nodes would refuse the certificates, it logs a warning
// but still uses them, because they may work for clients, and the previous certificates may be about to expire.
func (s *security) read(log *slog.Logger) error {
	loaded, err := s.cfg.TLS()
	if err != nil {
		return err
	}

	s.current.Store(loaded)
	if s.peersUseTLS {
		s.refusal = verifyAsPeer(loaded)
	}
	if refusal := s.refusalAt(time.Now()); refusal != "" {
		log.Warn("new connections with other nodes will fail; "+refusalRemedy, "because", refusal)
	}
	return nil
}

// reread reloads the certificate and key files for new connections. If the files are invalid, it logs a warning and
// keeps the old certificates.
func (s *security) reread(log *slog.Logger) {
	if s.current.Load() == nil {
		return
	}
	if err := s.read(log); err != nil {
		log.Warn("cannot reload the TLS certificates; the old ones stay in use", "error", err)
		return
	}
	log.Info("TLS certificates were reloaded")
}

const certificateCheckPeriod = 10 * time.Second

// watchCertificates polls the TLS certificate files, and makes the event loop reload them when they change, until stop
// is called.
func (db *Node) watchCertificates() (stop func()) {
	ticker := time.NewTicker(certificateCheckPeriod)
	done := make(chan struct{})
	changed := func() { db.reactor.Post(func() { db.security.reread(db.log) }) }
	db.goroutines.Go(func() { db.security.watch(ticker.C, done, changed, db.log) })
	return func() {
		close(done)
		ticker.Stop()
	}
}

// watch checks the certificate files at each tick, and calls changed if they were modified. It also logs certificates
// that are due for renewal. It returns when done is closed.
func (s *security) watch(ticks <-chan time.Time, done <-chan struct{}, changed func(), log *slog.Logger) {
	var lastTried filesChange
	expiry := expiryLog{log: log}
	for {
		expiry.check(s.certificates(time.Now()), time.Now())
		select {
		case <-done:
			return
		case <-ticks:
		}
		// Each change is tried once, so invalid files cause only one warning.
		loaded := s.current.Load()
		loadedStamp, fileStamp := loaded.Stamp()
		change := filesChange{loaded, fileStamp}
		if fileStamp != loadedStamp && change != lastTried {
			changed()
		}
		lastTried = change
	}
}

// filesChange identifies a change of the TLS files. The stamp alone would not, because the files can return to an
// earlier version after a reload.
type filesChange struct {
	from    *config.TLS
	toStamp string
}

// reloadingConfig returns a server TLS configuration that looks up the current settings at each handshake, so that
// listeners use reloaded certificates. The callback selects the settings for the listener's kind of connection.
func (s *security) reloadingConfig(selectConfig func(*config.TLS) *tls.Config) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return selectConfig(s.current.Load()), nil
	}}
}

// clientConfig returns the TLS configuration for accepting clients, which follows reloaded certificates.
func (s *security) clientConfig() *tls.Config {
	return s.reloadingConfig(func(t *config.TLS) *tls.Config { return t.Clients })
}

// peerListenConfig returns the TLS configuration for accepting connections from other nodes, or nil if they do not use
// TLS.
func (s *security) peerListenConfig() *tls.Config {
	if !s.peersUseTLS {
		return nil
	}
	return s.reloadingConfig(func(t *config.TLS) *tls.Config { return t.Peers })
}

// peerDialConfig returns the TLS configuration for connecting to other nodes, or nil if they do not use TLS.
func (s *security) peerDialConfig() *tls.Config {
	if !s.peersUseTLS {
		return nil
	}
	return s.current.Load().Dial
}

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
		timeLeft := max(c.NotAfter.Sub(now), 0)
		list = append(list, resp.Certificate{
			Kind: c.Kind, File: c.File, Serial: fmt.Sprintf("%02X", c.SerialNumber), Left: min(timeLeft, timeLeftMax),
			Due: timeLeft == 0 || timeLeft < min(renewalPeriod, c.NotAfter.Sub(c.NotBefore)/renewalShare),
		})
	}
	return list
}

// timeLeftMax bounds the remaining time of certificates that never expire, which would overflow a time.Duration.
const timeLeftMax = 200 * 365 * 24 * time.Hour

// expiryLog warns of each certificate that is due for renewal: when it becomes due, when it expires, and once a day.
type expiryLog struct {
	log    *slog.Logger
	logged map[expiryWarning]time.Time
}

type expiryWarning struct {
	kind, file, serial string
	expired            bool
}

// check logs each certificate that has expired or expires soon, and repeats a message at most once per expiryReminder.
// e.logged is rebuilt on each call, so that replaced certificates are forgotten.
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
