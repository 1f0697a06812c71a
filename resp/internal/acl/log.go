package acl

import (
	"slices"
	"strings"
)

// Log is ACL LOG: the last denials, newest first. The zero value is ready.
type Log struct {
	entries []Denial
	nextID  int64
	counts  map[string]uint64
}

// Denial is an entry of ACL LOG. Identical denials within a minute are merged into one entry.
type Denial struct {
	ID, Count            int64
	Reason               string // "auth", "command", "key" or "channel"
	Context              string // "toplevel", "multi" or "lua"
	Object               string // the command, key or channel that was denied
	User                 string
	Client               string // the client's line in CLIENT LIST
	CreatedMs, UpdatedMs int64
}

const (
	mergeMs   = 60_000
	objectMax = 1024
)

// Add counts a denial and records it in the log. The argument most is the maximum number of entries to keep.
func (l *Log) Add(d Denial, nowMs int64, most int) {
	if l.counts == nil {
		l.counts = map[string]uint64{}
	}
	l.counts[d.Reason]++

	d.Object = strings.Clone(d.Object[:min(len(d.Object), objectMax)]) // A substring would retain the whole key.
	d.Count, d.CreatedMs, d.UpdatedMs = 1, nowMs, nowMs
	// A repeated denial is merged with its recent entry, which keeps its ID and moves to the front.
	i := slices.IndexFunc(l.entries, func(e Denial) bool {
		isSame := e.Reason == d.Reason && e.Context == d.Context && e.Object == d.Object && e.User == d.User
		isRecent := nowMs-e.CreatedMs < mergeMs
		return isSame && isRecent
	})
	switch {
	case i >= 0:
		old := l.entries[i]
		d.ID, d.Count, d.CreatedMs = old.ID, old.Count+1, old.CreatedMs
		l.entries = slices.Delete(l.entries, i, i+1)
	case most <= 0:
		return
	default:
		d.ID = l.nextID
		l.nextID++
	}

	l.entries = slices.Insert(l.entries, 0, d)
	if len(l.entries) > most && i < 0 {
		l.entries = slices.Delete(l.entries, most, len(l.entries))
	}
}

// Last returns the last n entries, newest first.
func (l *Log) Last(n int64) []Denial { return l.entries[:min(max(n, 0), int64(len(l.entries)))] }

// Reset removes all entries.
func (l *Log) Reset() { l.entries = nil }

// Count is the number of denials for a reason since the start.
func (l *Log) Count(reason string) uint64 { return l.counts[reason] }
