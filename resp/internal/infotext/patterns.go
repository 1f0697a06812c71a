package infotext

import (
	"bytes"

	"github.com/laurocaetano/foxtail/engine"
)

// Patterns are the glob patterns with which CONFIG GET selects directives.
type Patterns []pattern

type pattern struct {
	text []byte
	// isLiteral is true if the text has no special character. Comparing such a text is much cheaper than matching it.
	isLiteral bool
}

// NewPatterns returns the patterns in args. Their case is ignored.
func NewPatterns(args [][]byte) Patterns {
	all := make(Patterns, len(args))
	for i, a := range args {
		all[i] = pattern{bytes.ToLower(a), !bytes.ContainsAny(a, `*?[\`)}
	}
	return all
}

// Match reports whether any pattern matches a name in lower case.
func (all Patterns) Match(name string) bool {
	for i := range all {
		p := &all[i]
		if p.isLiteral && string(p.text) == name {
			return true
		}
		if !p.isLiteral && engine.Match(p.text, []byte(name)) {
			return true
		}
	}
	return false
}
