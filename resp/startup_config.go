package resp

import (
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// nodeStart brings what this node was started with into the cluster, as a CONFIG SET would: requirepass and the
// settings that all nodes share, each if it differs from that of the node's last start. Else a restarted node would put
// back what was changed in the meantime.
type nodeStart struct {
	*env
	access  *access
	layout  *layout
	writes  *writes
	loading *loading
	bell    *turn.Bell

	// the password's hash, and "name value" of each shared setting; last is empty if it is not known
	given, last []string
	save        func(given string) // keeps given for the next start; nil: there is nothing left to do
	proposed    bool
}

func (p *nodeStart) init(e *env, access *access, layout *layout, writes *writes, loading *loading) {
	*p = nodeStart{env: e, access: access, layout: layout, writes: writes, loading: loading}
	p.bell = e.proposing.AddIdle(p.turn)
}

// SetStart is called before the state is loaded. last is what save was given at the last start of this node,
// "" if there was none: then what the cluster has stays.
func (s *Server) SetStart(last string, save func(given string)) {
	s.start.given = []string{engine.HashPassword([]byte(s.cfg.Str("requirepass")))}
	s.start.last, s.start.save, s.start.proposed = nil, save, false
	s.start.wake()
	for _, p := range s.cfg.Shared() {
		s.start.given = append(s.start.given, p.Name+" "+p.Value)
	}
	if last != "" {
		s.start.last = strings.Split(last, "\n")
	}
}

func (p *nodeStart) wake() { p.bell.Ring() }

// turn proposes what has changed, once the users are those of now.
func (p *nodeStart) turn(time.Duration) turn.Wake {
	if p.save != nil && !p.proposed && !p.gate.Has(flow.Loading) && p.loading.upToDate {
		p.propose()
	}
	return turn.Idle()
}

// onDone is called for each operation that propose has added.
func (p *nodeStart) onDone(failed bool) {
	if p.proposed && !failed {
		p.end()
	}
	p.proposed = false
	p.wake()
}

func (p *nodeStart) propose() {
	if !p.layout.isHome() { // the first shard's nodes bring theirs
		p.end()
		return
	}
	b := &p.writes.batch.enc
	settings := p.changed()
	known, _ := p.engine().Settings()
	for _, name := range engine.EngineSettings {
		if _, set := known[name]; !set && p.cfg.Given(name) {
			settings[name] = p.cfg.Str(name)
		}
	}
	if len(settings) > 0 && p.sharesSettings() {
		p.proposed = true
		b.SetSettings(settings)
		p.writes.own(p.onDone)
	}
	// An absent requirepass proposes nothing. The record keeps the last value that was given, so that the line can
	// come back without counting as a new password.
	if len(p.last) > 0 && !p.cfg.Given("requirepass") {
		p.given[0] = p.last[0]
	}
	// As in Redis, aclfile has the last word.
	if len(p.last) > 0 && p.last[0] != p.given[0] && p.access.path() == "" && p.engine().User("default") != nil {
		p.proposed = true
		p.access.setPassword(b)
		p.writes.own(p.onDone)
	}
	if !p.proposed {
		p.end()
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

func (p *nodeStart) end() {
	if given := strings.Join(p.given, "\n"); given != strings.Join(p.last, "\n") {
		p.save(given)
	}
	p.given, p.last, p.save = nil, nil, nil
}
