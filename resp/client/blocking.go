package client

import (
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
)

// timeoutAt says where a command has the time for which it waits.
type timeoutAt struct {
	index  int  // of the word; negative: from the end
	option bool // it follows BLOCK, which is at the index or later, or missing
	unit   time.Duration
}

// waitingCommands wait for other clients or nodes.
var waitingCommands = map[string]timeoutAt{
	"BLPOP": {-1, false, time.Second}, "BRPOP": {-1, false, time.Second}, "BRPOPLPUSH": {3, false, time.Second},
	"BLMOVE": {5, false, time.Second}, "BLMOVEM": {5, false, time.Second}, "BLMPOP": {1, false, time.Second},
	"BZPOPMIN": {-1, false, time.Second}, "BZPOPMAX": {-1, false, time.Second},
	"BZMOVE": {4, false, time.Second}, "BZMPOP": {1, false, time.Second},
	"WAIT": {2, false, time.Millisecond}, "WAITAOF": {3, false, time.Millisecond},
	"XREAD": {1, true, time.Millisecond}, "XREADGROUP": {1, true, time.Millisecond},
	"LOCK": {3, true, time.Millisecond},
}

// forever stands for a timeout of 0. Times can still be added to it.
const forever = 100 * 365 * 24 * time.Hour

// wait is how long a command waits at the server.
type wait struct {
	left  time.Duration // 0: it does not wait
	index int           // of the word that says so
	unit  time.Duration
}

// waitOf reads the timeout of a command. One that the server refuses does not wait.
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

// afterBlock returns the index of the word after the last option BLOCK; 0: there is none. Groups, consumers and streams
// may have that name, too.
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

// shorten notes that the command has waited for d, and returns the words that wait for the rest.
func (w *wait) shorten(words []string, d time.Duration) []string {
	if w.left == forever {
		return words
	}
	w.left = max((w.left - d).Round(time.Millisecond), time.Millisecond)
	words = slices.Clone(words)
	words[w.index] = strconv.FormatFloat(float64(w.left)/float64(w.unit), 'f', -1, 64)
	return words
}
