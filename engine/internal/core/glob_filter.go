package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/glob"
	"github.com/laurocaetano/foxtail/engine/value"
)

// globFilter matches names against a command's glob pattern, and charges the work of matching to the command.
type globFilter struct {
	Tally
	pattern []byte // nil: all names match
}

// NewGlobFilter returns a filter for a call. A nil pattern matches all names.
func NewGlobFilter(c *Call, pattern []byte) globFilter { return globFilter{NewTally(c), pattern} }

// Keeps reports whether a name matches the pattern. No name matches a pattern after the Tally has reached the
// command's work limit.
func (f *globFilter) Keeps(name []byte) bool {
	f.c.CountSteps(1)
	if f.pattern == nil {
		return true
	}
	return f.Add((len(name)+len(f.pattern))/BytesPerStep) && glob.MatchReporting(f.pattern, name, f.Add)
}

// KeepsElement reports whether a field or a member matches the pattern.
func (f *globFilter) KeepsElement(e value.Element) bool { return f.Keeps(ElementText(e)) }
