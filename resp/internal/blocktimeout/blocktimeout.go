// Package blocktimeout finds the timeout among the arguments of a blocking command. The Go client and a node that
// forwards the command need the timeout, and neither of them runs the command's handler.
package blocktimeout

import (
	"math"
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

// Forever represents a timeout of 0, which blocks without limit. It is small enough that adding other durations does
// not overflow.
const Forever = 100 * 365 * 24 * time.Hour

// Timeout is the timeout argument of a blocking command.
type Timeout struct {
	Length time.Duration
	Index  int // position of the argument
	Unit   time.Duration
}

// Parse returns the timeout of a request, or the zero value if the command does not block or its timeout is invalid.
// name is the command's name in upper case, and words includes the name.
func Parse[Word string | []byte](name string, words []Word) Timeout {
	at, waits := waitingCommands[name]
	if !waits {
		return Timeout{}
	}

	// The timeout follows the option BLOCK, or has a fixed position, which counts from the end if it is negative.
	i := at.index
	if at.option {
		i = afterBlock(words, i)
	} else if i < 0 {
		i += len(words)
	}
	if i < 1 || i >= len(words) {
		return Timeout{}
	}

	units, err := strconv.ParseFloat(string(words[i]), 64)
	switch d := units * float64(at.unit); {
	case err != nil || d < 0 || math.IsNaN(d):
		return Timeout{}
	case d == 0 || d > float64(Forever):
		return Timeout{Forever, i, at.unit}
	default:
		return Timeout{max(time.Duration(d), time.Millisecond), i, at.unit}
	}
}

// afterBlock returns the index of the argument after the last BLOCK option, or 0 if there is no such option. It skips
// the names of groups, consumers and streams, which may also be "BLOCK".
func afterBlock[Word string | []byte](words []Word, from int) (index int) {
	for i := from; i < len(words); i++ {
		switch strings.ToUpper(string(words[i])) {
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
