package core

import "github.com/laurocaetano/foxtail/engine/value"

// globFilter matches the names that a command goes through against its pattern, and prices that work.
type globFilter struct {
	tally
	pattern []byte // nil: all names match
}

// newGlobFilter returns a filter for a call. A nil pattern matches all names.
func newGlobFilter(c *Call, pattern []byte) globFilter { return globFilter{newTally(c), pattern} }

// keeps reports whether a name matches. Once the tally has stopped, none does.
func (f *globFilter) keeps(name []byte) bool {
	if f.c.did(1); f.pattern == nil {
		return true
	}
	return f.add((len(name)+len(f.pattern))/bytesPerStep) && match(f.pattern, name, f.add)
}

// keepsElement is keeps for a field or a member.
func (f *globFilter) keepsElement(e value.Element) bool { return f.keeps(elementText(e)) }
