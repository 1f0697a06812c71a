package stats

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// Latency is the latency monitor: it keeps, by event, the seconds in which something took at
// least Threshold. Events of commands are "command", or "fast-command" for those of small
// constant cost. The zero value is off.
type Latency struct {
	Threshold time.Duration // 0: off
	events    map[string]*Spikes
}

// spikesMax is the number of latency spikes that are kept for each event.
const spikesMax = 160

// Spikes are the last spikes of an event, at most one a second.
type Spikes struct {
	Last    []Spike // oldest first, never empty
	WorstMs int64   // the highest latency since the last reset
}

// Spike is the highest latency of an event within one second.
type Spike struct{ UnixSec, Ms int64 }

// Record records the duration of an event if it reaches the threshold.
func (l *Latency) Record(event string, unixSec int64, took time.Duration) {
	if l.Threshold == 0 || took < l.Threshold {
		return
	}
	s := l.events[event]
	ms := took.Milliseconds()
	if s == nil {
		if l.events == nil {
			l.events = map[string]*Spikes{}
		}
		s = &Spikes{}
		l.events[event] = s
	}
	s.WorstMs = max(s.WorstMs, ms)
	if n := len(s.Last); n > 0 && s.Last[n-1].UnixSec == unixSec {
		s.Last[n-1].Ms = max(s.Last[n-1].Ms, ms)
		return
	}
	if len(s.Last) == spikesMax {
		s.Last = s.Last[:copy(s.Last, s.Last[1:])]
	}
	s.Last = append(s.Last, Spike{unixSec, ms})
}

// Events returns the names of all events with spikes, sorted.
func (l *Latency) Events() []string { return slices.Sorted(maps.Keys(l.events)) }

// Spikes returns the recorded latency spikes of an event, or nil if there are none.
func (l *Latency) Spikes(event string) *Spikes { return l.events[event] }

// Reset forgets the events, or all if none is named, and returns how many had spikes.
func (l *Latency) Reset(events ...string) int {
	before := len(l.events)
	if len(events) == 0 {
		clear(l.events)
	}
	for _, event := range events {
		delete(l.events, event)
	}
	return before - len(l.events)
}

// spikeSummary sums up the kept spikes of an event.
type spikeSummary struct {
	low, high, mean, deviation int64 // ms
	period                     float64
}

// summary returns statistics of the recorded spikes, including their mean absolute deviation and the mean number of
// seconds per spike (period). REQUIRES: s.Last is not empty.
func (s *Spikes) summary(nowSec int64) (sum spikeSummary) {
	n := int64(len(s.Last))
	total := int64(0)
	sum.low, sum.high = s.Last[0].Ms, s.Last[0].Ms
	for _, x := range s.Last {
		sum.low, sum.high = min(sum.low, x.Ms), max(sum.high, x.Ms)
		total += x.Ms
	}
	sum.mean = total / n

	off := int64(0)
	for _, x := range s.Last {
		off += max(x.Ms-sum.mean, sum.mean-x.Ms)
	}
	sum.deviation = off / n
	sum.period = float64(max(nowSec-s.Last[0].UnixSec, 1)) / float64(n)
	return sum
}

// Graph draws a column for each spike, with its age beneath, as LATENCY GRAPH shows it.
func (s *Spikes) Graph(event string, nowSec int64) string {
	const rows, steps = 4, "_-`"
	sum := s.summary(nowSec)
	var b strings.Builder
	fmt.Fprintf(&b, "%s - high %d ms, low %d ms (all time high %d ms)\n%s\n", event, sum.high, sum.low, s.WorstMs, strings.Repeat("-", 80))

	for row := rows - 1; row >= 0; row-- {
		for _, x := range s.Last {
			// Each row shows one of three heights, by the characters in steps. level scales the spike to all these
			// heights.
			level := int((x.Ms - sum.low) * (rows*int64(len(steps)) - 1) / max(sum.high-sum.low, 1))
			switch {
			case level/len(steps) == row:
				b.WriteByte(steps[level%len(steps)])
			case level/len(steps) > row:
				b.WriteByte('|')
			default:
				b.WriteByte(' ')
			}
		}
		b.WriteByte('\n')
	}
	b.WriteByte('\n')

	// Print each age vertically, one character per line.
	ages := make([]string, len(s.Last))
	longest := 0
	for i, x := range s.Last {
		ages[i] = age(nowSec - x.UnixSec)
		longest = max(longest, len(ages[i]))
	}
	for line := range longest {
		for _, a := range ages {
			b.WriteByte(fmt.Sprintf("%-*s", longest, a)[line])
		}
		b.WriteByte('\n')
	}
	return b.String()
}

// age formats a number of seconds in the largest whole unit, such as "5m" or "2h".
func age(sec int64) string {
	switch {
	case sec < 60:
		return fmt.Sprintf("%ds", sec)
	case sec < 3600:
		return fmt.Sprintf("%dm", sec/60)
	case sec < 86400:
		return fmt.Sprintf("%dh", sec/3600)
	}
	return fmt.Sprintf("%dd", sec/86400)
}

// advice holds the recommendation of LATENCY DOCTOR for each event, in the order of output.
var advice = []struct{ event, text string }{
	{"command",
		"SLOWLOG GET lists the slow commands. Read large collections incrementally with SCAN, HSCAN, SSCAN or ZSCAN."},
	{"aof-fsync-always", "fsync is slow, and every write waits for fsync on a majority of the nodes. " +
		"See RAFT INFO and INFO persistence."},
	{"expire-cycle", "Many keys expired at once: spread their expiry times."},
	{"fast-command", "A command of constant cost was slow: the machine lacks CPU or memory, or swaps."},
}

// Report is the text of LATENCY DOCTOR.
func (l *Latency) Report(nowSec int64) string {
	switch {
	case l.Threshold == 0 && len(l.events) == 0:
		return "Latency monitoring is off on this node. CONFIG SET latency-monitor-threshold <milliseconds> turns it on.\n"
	case len(l.events) == 0:
		return "No latency spike was observed on this node since it started, or since LATENCY RESET.\n"
	}
	var b strings.Builder
	b.WriteString("Latency spikes were observed on this node:\n\n")
	for i, event := range l.Events() {
		s := l.events[event]
		sum := s.summary(nowSec)
		fmt.Fprintf(&b, "%d. %s: %d latency spikes (average %dms, mean deviation %dms, period %.2f sec). Worst all time event %dms.\n",
			i+1, event, len(s.Last), sum.mean, sum.deviation, sum.period, s.WorstMs)
	}
	b.WriteString("\nAdvice:\n\n")
	for _, a := range advice {
		if l.events[a.event] != nil {
			b.WriteString("- " + a.text + "\n")
		}
	}
	return b.String()
}
