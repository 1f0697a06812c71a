package client

import (
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/resp/internal/blocktimeout"
)

// wait describes how long a blocking command may still block at the server.
type wait struct {
	left  time.Duration // the remaining timeout; 0 if the command does not block
	index int           // position of the timeout argument
	unit  time.Duration
}

// waitOf parses the timeout of a blocking command. It returns the zero value if the command does not block or its
// timeout is invalid.
func waitOf(name string, words []string) wait {
	timeout := blocktimeout.Parse(name, words)
	return wait{left: timeout.Length, index: timeout.Index, unit: timeout.Unit}
}

// shorten subtracts d from the remaining timeout, and returns the command's arguments with the new timeout for a
// retry.
func (w *wait) shorten(words []string, d time.Duration) []string {
	if w.left == blocktimeout.Forever {
		return words
	}
	w.left = max((w.left - d).Round(time.Millisecond), time.Millisecond)
	words = slices.Clone(words)
	words[w.index] = strconv.FormatFloat(float64(w.left)/float64(w.unit), 'f', -1, 64)
	return words
}
