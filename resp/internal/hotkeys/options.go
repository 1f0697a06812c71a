package hotkeys

import (
	"fmt"
	"math"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/value"
)

// options are the arguments of HOTKEYS START.
type options struct {
	tracksTime, tracksBytes bool          // the metrics CPU and NET
	count                   int64         // how many keys HOTKEYS GET lists for each metric
	duration                time.Duration // 0 means until HOTKEYS STOP
	sampleRatio             int64         // on average, one in this many calls is attributed to its keys
	slots                   []bool        // whether each hash slot is selected; nil selects all slots
}

const (
	countMax        = 64
	secondsMax      = 1_000_000
	keywordBytesMax = 128
)

// parse reads the arguments of HOTKEYS START.
func (o *options) parse(args [][]byte, hasSlots bool) (e engine.Error) {
	// The syntax is METRICS n metric... [COUNT k] [DURATION seconds] [SAMPLE ratio] [SLOTS n slot...].
	o.count = 10
	o.sampleRatio = 1
	if args, e = o.parseMetrics(args); e != "" {
		return e
	}

	for len(args) >= 2 && e == "" {
		option := strings.ToLower(keyword(args[0]))
		arg := args[1]
		switch args = args[2:]; {
		case option == "count":
			o.count, e = parseUpTo(arg, countMax, "COUNT")
		case option == "duration":
			var seconds int64
			seconds, e = parseUpTo(arg, secondsMax, "DURATION")
			o.duration = time.Duration(seconds) * time.Second
		case option == "sample":
			if o.sampleRatio, e = parseUpTo(arg, math.MaxInt32, ""); e != "" {
				e = "ERR SAMPLE ratio must be positive"
			}
		case option == "slots" && !hasSlots:
			e = "ERR SLOTS parameter cannot be used in non-cluster mode"
		case option == "slots":
			args, e = o.parseSlots(arg, args)
		default:
			e = engine.ErrSyntax
		}
	}

	if e == "" && len(args) > 0 {
		return engine.ErrSyntax
	}
	return e
}

// parseUpTo parses an integer in the range [1, most]. The parameter what is the option's name for the error message.
func parseUpTo(arg []byte, most int64, what string) (int64, engine.Error) {
	n, ok := value.ParseInt(arg)
	if !ok || n < 1 || n > most {
		return 0, engine.Error(fmt.Sprintf("ERR %s must be between 1 and %d", what, most))
	}
	return n, ""
}

// parseMetrics reads "METRICS n" and n names, and returns the remaining arguments. It ignores names other than CPU and
// NET, but requires one of these two.
func (o *options) parseMetrics(args [][]byte) (rest [][]byte, e engine.Error) {
	if len(args) < 2 || !engine.EqualFold(args[0], "metrics") {
		return nil, "ERR METRICS parameter is required"
	}

	n, e := parseUpTo(args[1], 2, "")
	switch args = args[2:]; {
	case e != "":
		return nil, "ERR METRICS count must be > 0 and <= 2"
	case int(n) > len(args):
		return nil, "ERR METRICS count does not match number of metric types provided"
	}

	for _, arg := range args[:n] {
		name := strings.ToUpper(keyword(arg))
		repeatsCPU := name == "CPU" && o.tracksTime
		repeatsNet := name == "NET" && o.tracksBytes
		if repeatsCPU || repeatsNet {
			return nil, engine.Error("ERR METRICS " + name + " defined more than once!")
		}
		o.tracksTime = o.tracksTime || name == "CPU"
		o.tracksBytes = o.tracksBytes || name == "NET"
	}
	if !o.tracksTime && !o.tracksBytes {
		return nil, "ERR METRICS no valid metrics passed. Supported: CPU|NET"
	}
	return args[n:], ""
}

func (o *options) parseSlots(count []byte, args [][]byte) (rest [][]byte, e engine.Error) {
	n, e := parseUpTo(count, engine.Slots, "SLOTS count")
	switch {
	case e != "":
		return nil, e
	case int(n) > len(args):
		return nil, "ERR not enough slot numbers provided"
	}
	o.slots = make([]bool, engine.Slots)
	for _, arg := range args[:n] {
		switch slot, ok := engine.ParseSlot(arg); {
		case !ok:
			return nil, engine.ErrSlot
		case o.slots[slot]:
			return nil, "ERR duplicate slot number"
		default:
			o.slots[slot] = true
		}
	}
	return args[n:], ""
}

// keyword returns the start of an argument, so that a huge argument is not copied only to compare it with a keyword.
func keyword(arg []byte) string { return string(arg[:min(len(arg), keywordBytesMax)]) }
