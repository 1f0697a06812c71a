package node

import (
	"crypto/tls"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

// security is TLS as the configuration has it; CONFIG SET replaces it for the
// connections to come. Any goroutine may use it.
type security struct {
	cfg     *config.Config
	current atomic.Pointer[config.TLS] // nil inside: nothing uses TLS
	peers   bool                       // nodes speak TLS with each other
}

// configure reads the directives, now and whenever one of them changes.
func (s *security) configure(cfg *config.Config) error {
	s.cfg, s.peers = cfg, cfg.PeersUseTLS()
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

// reread takes the files for new connections, as they may have changed. If they don't fit, the old ones stay
// in use.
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

// watch calls changed when it finds other files than before at a tick, and logs certificates that are due for renewal.
// It returns when done is closed.
func (s *security) watch(ticks <-chan time.Time, done <-chan struct{}, changed func(), log *slog.Logger) {
	tried, expiry := "", expiryLog{log: log}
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

// serve makes each handshake ask for the configuration as it is then.
func (s *security) serve(which func(*config.TLS) *tls.Config) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		return which(s.current.Load()), nil
	}}
}

func (s *security) clients() *tls.Config {
	return s.serve(func(t *config.TLS) *tls.Config { return t.Clients })
}

// listenPeers is nil where nodes don't speak TLS with each other.
func (s *security) listenPeers() *tls.Config {
	if !s.peers {
		return nil
	}
	return s.serve(func(t *config.TLS) *tls.Config { return t.Peers })
}

// dialPeers is nil where nodes don't speak TLS with each other.
func (s *security) dialPeers() *tls.Config {
	if !s.peers {
		return nil
	}
	return s.current.Load().Dial
}
