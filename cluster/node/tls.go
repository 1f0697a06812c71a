package node

import (
	"crypto/tls"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

// security holds the node's current TLS configuration. CONFIG SET replaces the configuration, which affects only new
// connections. It is safe for concurrent use.
type security struct {
	cfg     *config.Config
	current atomic.Pointer[config.TLS] // holds nil if the node does not use TLS
	peers   bool                       // nodes speak TLS with each other
}

// configure loads the TLS configuration from cfg, and arranges to reload it whenever a TLS directive changes.
func (s *security) configure(cfg *config.Config) error {
	s.cfg = cfg
	s.peers = cfg.PeersUseTLS()
	for _, name := range config.TLSDirectives {
		cfg.OnChange(name, func(string) error { return s.read() })
	}
	return s.read()
}

func (s *security) read() error {
	now, err := s.cfg.TLS()
	if err == nil {
		s.current.Store(now)
	}
	return err
}

// reread reloads the certificate and key files for new connections. If the files are invalid, it logs a warning and
// keeps the old certificates.
func (s *security) reread(log *slog.Logger) {
	if s.current.Load() == nil {
		return
	}
	if err := s.read(); err != nil {
		log.Warn("cannot reload the TLS certificates; the old ones stay in use", "error", err)
		return
	}
	log.Info("TLS certificates were reloaded")
}

// watch checks the certificate files at each tick, and calls changed if they were modified. It also logs certificates
// that are due for renewal. It returns when done is closed.
func (s *security) watch(ticks <-chan time.Time, done <-chan struct{}, changed func(), log *slog.Logger) {
	tried := ""
	expiry := expiryLog{log: log}
	for {
		expiry.check(s.certificates(time.Now()), time.Now())
		select {
		case <-done:
			return
		case <-ticks:
		}
		if read, now := s.current.Load().Stamp(); now != read && now != tried {
			tried = now
			changed()
		}
	}
}

// serve returns a server TLS configuration that looks up the current settings at each handshake, so that listeners use
// reloaded certificates. The callback selects the settings for the listener's kind of connection.
func (s *security) serve(which func(*config.TLS) *tls.Config) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return which(s.current.Load()), nil
	}}
}

func (s *security) clients() *tls.Config {
	return s.serve(func(t *config.TLS) *tls.Config { return t.Clients })
}

// listenPeers returns the TLS configuration for accepting connections from other nodes, or nil if they do not use TLS.
func (s *security) listenPeers() *tls.Config {
	if !s.peers {
		return nil
	}
	return s.serve(func(t *config.TLS) *tls.Config { return t.Peers })
}

// dialPeers returns the TLS configuration for connecting to other nodes, or nil if they do not use TLS.
func (s *security) dialPeers() *tls.Config {
	if !s.peers {
		return nil
	}
	return s.current.Load().Dial
}
