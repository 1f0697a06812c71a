package client

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// timeoutAt describes the position and unit of a blocking command's timeout argument.
type timeoutAt struct {
	index  int  // position of the argument; a negative index counts from the end
	option bool // the timeout follows an optional BLOCK keyword, at index or later
	unit   time.Duration
}

// waitingCommands maps the name of each blocking command to the position of its timeout argument.
var waitingCommands = map[string]timeoutAt{
	"BLPOP": {-1, false, time.Second}, "BRPOP": {-1, false, time.Second}, "BRPOPLPUSH": {3, false, time.Second},
	"BLMOVE": {5, false, time.Second}, "BLMOVEM": {5, false, time.Second}, "BLMPOP": {1, false, time.Second},
	"BZPOPMIN": {-1, false, time.Second}, "BZPOPMAX": {-1, false, time.Second},
	"BZMOVE": {4, false, time.Second}, "BZMPOP": {1, false, time.Second},
	"WAIT": {2, false, time.Millisecond}, "WAITAOF": {3, false, time.Millisecond},
	"XREAD": {1, true, time.Millisecond}, "XREADGROUP": {1, true, time.Millisecond},
	"LOCK": {3, true, time.Millisecond},
}

// forever represents a timeout of 0, which blocks without limit. It is small enough that adding other durations does
// not overflow.
const forever = 100 * 365 * 24 * time.Hour

// wait describes how long a blocking command may still block at the server.
type wait struct {
	left  time.Duration // the remaining timeout; 0 if the command does not block
	index int           // position of the timeout argument
	unit  time.Duration
}

// waitOf parses the timeout of a blocking command. It returns the zero value if the command does not block or its
// timeout is invalid.
func waitOf(name string, words []string) wait {
	at, waits := waitingCommands[name]
	if !waits {
		return wait{}
	}
	i := at.index
	if at.option {
		i = afterBlock(words, i)
	} else if i < 0 {
		i += len(words)
	}
	if i < 1 || i >= len(words) {
		return wait{}
	}
	units, err := strconv.ParseFloat(words[i], 64)
	switch d := units * float64(at.unit); {
	case err != nil || d < 0 || math.IsNaN(d):
		return wait{}
	case d == 0 || d > float64(forever):
		return wait{forever, i, at.unit}
	default:
		return wait{max(time.Duration(d), time.Millisecond), i, at.unit}
	}
}

// afterBlock returns the index of the argument after the last BLOCK option, or 0 if there is no such option. It skips
// the names of groups, consumers and streams, which may also be "BLOCK".
func afterBlock(words []string, from int) (index int) {
	for i := from; i < len(words); i++ {
		switch strings.ToUpper(words[i]) {
		case "STREAMS":
			return index
		case "GROUP":
			i += 2
		case "BLOCK":
			i++
			index = i
		}
	}
	return index
}

// shorten subtracts d from the remaining timeout, and returns the command's arguments with the new timeout for a
// retry.
func (w *wait) shorten(words []string, d time.Duration) []string {
	if w.left == forever {
		return words
	}
	w.left = max((w.left - d).Round(time.Millisecond), time.Millisecond)
	words = slices.Clone(words)
	words[w.index] = strconv.FormatFloat(float64(w.left)/float64(w.unit), 'f', -1, 64)
	return words
}
