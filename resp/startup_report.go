package resp

import (
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/internal/startup"
	"github.com/laurocaetano/foxtail/resp/stats"
)

// differences returns the directives of a file whose values are not in force, each as its name, the file's value and
// the value in force. Secrets are hidden.
func (p *nodeStart) differences(f startup.File) (list [][3]string) {
	settings, _ := p.engine().Settings()
	for _, name := range slices.Sorted(maps.Keys(f.Lines)) {
		if strings.HasPrefix(name, engine.UserLine) {
			continue
		}
		inForce, isShared := p.notes.Value(settings, name)
		if !isShared && !(startup.IsLimit(name) && p.withholdsEviction()) {
			inForce = p.cfg.Str(name)
		}
		switch {
		case f.Lines[name] == inForce:
		case config.IsSecret(name):
			list = append(list, [3]string{name, stats.Redacted, stats.Redacted})
		default:
			list = append(list, [3]string{name, f.Lines[name], inForce})
		}
	}
	return list
}

// logDifferences tells the operator which lines of the files are not in force after this start.
func (p *nodeStart) logDifferences() {
	for _, d := range p.differences(p.file) {
		if !startup.IsLimit(d[0]) || !p.withholdsEviction() { // Otherwise the members have yet to choose the limit.
			p.log.Warn("a directive of this node differs from the value of the cluster, which stays in effect: "+
				"apply the directive with CONFIG SET, or correct it", "name", d[0], "node", d[1], "cluster", d[2])
		}
	}
	if names := startup.DifferingUsers(p.authorizer.users.All(), p.loading.fileUsers); p.file.HasUsers && names != nil {
		p.log.Warn("aclfile differs from the users of the cluster, which stay in effect: see foxtail status",
			"aclfile", p.authorizer.path(), "users", listUsers(names))
	}
}

// statusFields returns the RAFT STATUS fields on this node's configuration, as alternating names and values. Package
// health and the surveys of other nodes read these fields.
//
// An operator corrects a file without restarting the node, so statusFields reads the configuration again before it
// reports a difference. If the configuration is invalid now, the last one counts: the next start reports the error.
func (p *nodeStart) statusFields() []string {
	texts := p.file.SurveyFields(p.plannedAt > 0 && p.plannedAt >= min(p.engine().Level(), engine.ConfigureLevel))
	if p.plannedAt == 0 || p.differences(p.lastRead) == nil {
		return texts
	}
	if cfg, err := p.cfg.LoadAgain(); err == nil {
		p.lastRead = startup.NewFile(cfg, nil)
	}
	if list := p.differences(p.lastRead); list != nil {
		text, _ := json.Marshal(list) // cannot fail for strings
		texts = append(texts, "directives_differ", string(text))
	}
	return texts
}
