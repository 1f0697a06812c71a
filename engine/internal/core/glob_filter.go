package core

import (
	"github.com/laurocaetano/foxtail/engine/internal/glob"
	"github.com/laurocaetano/foxtail/engine/value"
)

// globFilter matches the names that a command goes through against its pattern, and prices that work.
type globFilter struct {
	Tally
	pattern []byte // nil: all names match
}

// NewGlobFilter returns a filter for a call. A nil pattern matches all names.
func NewGlobFilter(c *Call, pattern []byte) globFilter { return globFilter{NewTally(c), pattern} }

// Keeps reports whether a name matches. Once the tally has stopped, none does.
func (f *globFilter) Keeps(name []byte) bool {
	if f.c.CountSteps(1); f.pattern == nil {
		return true
	}
	return f.Add((len(name)+len(f.pattern))/BytesPerStep) && glob.MatchReporting(f.pattern, name, f.Add)
}

// KeepsElement reports whether a field or a member matches the pattern.
func (f *globFilter) KeepsElement(e value.Element) bool { return f.Keeps(ElementText(e)) }
