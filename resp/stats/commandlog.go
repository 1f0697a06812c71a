package stats

import (
	"fmt"
	"math"
)

// The kinds of COMMANDLOG. Each has a log.
const (
	SlowCalls     = iota // measured in microseconds
	LargeRequests        // measured in bytes
	LargeReplies         // measured in bytes
	LogKinds
)

// LogNames are the kinds as COMMANDLOG calls them.
var LogNames = [LogKinds]string{"slow", "large-request", "large-reply"}

// CommandLog is one log of COMMANDLOG or SLOWLOG. It keeps the latest commands whose duration or size has reached a
// threshold.
type CommandLog struct {
	threshold int64 // the smallest value that is logged; MaxInt64 disables the log
	wanted    int64 // the threshold for Wants; 0 after WantAll
	max       int
	entries   []LoggedCall // oldest first
	nextID    int64
}

// LoggedCall is an entry of a CommandLog.
type LoggedCall struct {
	ID, UnixSec, Value int64
	Args               []string // the command's arguments, truncated and with secrets redacted
	Addr, Name         string   // the client's address and name; empty if it has disconnected
}

// timesAllBelow is the threshold in microseconds below which even cheap commands can be slow.
const timesAllBelow = 1000

// Configure sets the threshold (negative: nothing is kept) and how many entries are kept.
func (l *CommandLog) Configure(threshold, most int64) {
	l.threshold = threshold
	l.max = int(max(most, 0))
	if threshold < 0 || most <= 0 {
		l.threshold = math.MaxInt64
	}
	l.wanted = l.threshold
	l.trim()
}

// WantAll makes Wants and TimesAll return true for every call, until the next Configure. It does not change which
// calls the log keeps.
func (l *CommandLog) WantAll() { l.wanted = 0 }

// Keeps reports whether a call's duration or size reaches the threshold for being logged.
func (l *CommandLog) Keeps(value int64) bool { return value >= l.threshold }

// TimesAll reports whether each call must be timed for this log, even of cheap commands.
func (l *CommandLog) TimesAll() bool { return l.wanted < timesAllBelow }

// Wants reports whether a call with this duration or size should be reported, because it reaches the threshold or
// WantAll is in effect.
func (l *CommandLog) Wants(value int64) bool { return value >= l.wanted }

// Add appends an entry and sets its ID.
func (l *CommandLog) Add(call LoggedCall) {
	call.ID = l.nextID
	l.nextID++
	l.entries = append(l.entries, call)
	l.trim()
}

// Entries returns all entries, oldest first.
func (l *CommandLog) Entries() []LoggedCall { return l.entries }

// Reset removes all entries.
func (l *CommandLog) Reset() { l.entries = nil }

func (l *CommandLog) trim() {
	if over := len(l.entries) - l.max; over > 0 {
		n := copy(l.entries, l.entries[over:])
		clear(l.entries[n:])
		l.entries = l.entries[:n]
	}
}

// ArgLimits say how much of a call an entry keeps: the number of arguments, and the bytes of each.
type ArgLimits struct{ Count, Bytes int }

// Shorten returns a command's arguments for a log entry, truncated to the limits. It redacts argument i if isSecret(i)
// is true.
func (l ArgLimits) Shorten(args [][]byte, isSecret func(i int) bool) []string {
	n := min(len(args), max(l.Count, 2)) // leave room for the name and for "... (N more arguments)"
	out := make([]string, 0, n)
	for i := range n {
		a := args[i]
		switch {
		case len(args) > n && i == n-1:
			out = append(out, fmt.Sprintf("... (%d more arguments)", len(args)-n+1))
		case isSecret(i):
			out = append(out, Redacted)
		case len(a) > l.Bytes:
			out = append(out, fmt.Sprintf("%s... (%d more bytes)", a[:l.Bytes], len(a)-l.Bytes))
		default:
			out = append(out, string(a))
		}
	}
	return out
}

// Redacted stands for an argument that is a secret.
const Redacted = "(redacted)"
