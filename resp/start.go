package resp

import (
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
)

// nodeStart brings what this node was started with into the cluster, as a CONFIG SET would: requirepass and the settings
// that all nodes share, each if it differs from that of the node's last start. Else a restarted node would put back what
// was changed in the meantime.
type nodeStart struct {
	given, last []string           // the password's hash, and "name value" of each shared setting; last is empty if it is not known
	save        func(given string) // keeps given for the next start; nil: there is nothing left to do
	proposed    bool
}

// SetStart is called before the state is loaded. last is what save was given at the last start of this node,
// "" if there was none: then what the cluster has stays.
func (s *Server) SetStart(last string, save func(given string)) {
	s.start = nodeStart{given: []string{engine.HashPassword([]byte(s.cfg.Str("requirepass")))}, save: save}
	for _, p := range s.cfg.Shared() {
		s.start.given = append(s.start.given, p.Name+" "+p.Value)
	}
	if last != "" {
		s.start.last = strings.Split(last, "\n")
	}
}

// isStartDue reports whether the start's settings can be looked at: the users are those of now.
func (s *Server) isStartDue() bool {
	return s.start.save != nil && !s.start.proposed && !s.loading && s.upToDate.done
}

func (s *Server) followStart() {
	if !s.isStartDue() || s.now.Mono < s.retryAt {
		return
	}
	if !s.layout.isHome() { // the first shard's nodes bring theirs
		s.endStart()
		return
	}
	p, b := &s.start, &s.batch.enc
	settings := p.changed()
	known, _ := s.engine().Settings()
	for _, name := range engine.EngineSettings {
		if _, set := known[name]; !set && s.cfg.Given(name) {
			settings[name] = s.cfg.Str(name)
		}
	}
	if len(settings) > 0 && s.sharesSettings() {
		p.proposed = true
		b.SetSettings(settings)
		s.propose(op{start: true})
	}
	// As in Redis, aclfile has the last word.
	if len(p.last) > 0 && p.last[0] != p.given[0] && s.aclPath() == "" && s.engine().User("default") != nil {
		p.proposed = true
		s.setPassword(b)
		s.propose(op{start: true})
	}
	if !p.proposed {
		s.endStart()
	}
}

// changed returns the shared settings that differ from those of the last start. Then, the program may
// have known fewer.
func (p *nodeStart) changed() map[string]string {
	before := map[string]string{}
	for _, line := range p.last[min(1, len(p.last)):] {
		name, value, _ := strings.Cut(line, " ")
		before[name] = value
	}
	settings := map[string]string{}
	for _, line := range p.given[1:] {
		name, value, _ := strings.Cut(line, " ")
		if old, known := before[name]; known && old != value {
			settings[name] = value
		}
	}
	return settings
}

func (s *Server) endStart() {
	if given := strings.Join(s.start.given, "\n"); given != strings.Join(s.start.last, "\n") {
		s.start.save(given)
	}
	s.start = nodeStart{}
}

// setPassword gives the default user the password requirepass, or none.
func (s *Server) setPassword(b *engine.BatchWriter) {
	rules := [][]byte{[]byte("resetpass"), []byte("nopass")}
	if password := s.cfg.Str("requirepass"); password != "" {
		rules[1] = []byte(">" + password)
	}
	base, hashed, _ := s.users.SetuserRules("default", rules, false, s.knownRule) // these rules have no errors
	b.SetUser("default", base, hashed)
}

// followSettings takes over the settings that all nodes share. It runs after entries were applied.
func (s *Server) followSettings() {
	values, changed := s.engine().Settings()
	if changed == s.followedSettings {
		return
	}
	s.followedSettings = changed
	for _, p := range s.cfg.Shared() {
		if v, ok := values[p.Name]; ok && v != p.Value {
			if err := s.cfg.Set([]config.Pair{{Name: p.Name, Value: v}}); err != nil {
				s.log.Warn("a setting of the cluster can't be used here", "name", p.Name, "value", v, "error", err)
			}
		}
	}
	s.deliverPushes() // a lower tracking-table-max-keys evicts
}
