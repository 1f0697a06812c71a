package backup

import (
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
)

// patterns holds the glob patterns of --keys, which may be repeated. It implements flag.Value.
type patterns [][]byte

// Set adds a pattern. An empty text adds none, so that a script can pass an empty variable for no --keys.
func (p *patterns) Set(text string) error {
	if text != "" {
		*p = append(*p, []byte(text))
	}
	return nil
}

// String returns the quoted patterns, joined by "or".
func (p patterns) String() string {
	var quoted []string
	for _, pattern := range p {
		quoted = append(quoted, strconv.Quote(string(pattern)))
	}
	return strings.Join(quoted, " or ")
}

// match reports whether any of the patterns matches a key.
func (p patterns) match(key []byte) bool {
	return slices.ContainsFunc(p, func(pattern []byte) bool { return engine.Match(pattern, key) })
}

// matchEverything reports whether one of the patterns is *.
func (p patterns) matchEverything() bool {
	return slices.ContainsFunc(p, func(pattern []byte) bool { return string(pattern) == "*" })
}
