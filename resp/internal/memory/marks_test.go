package memory

import (
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

func TestOnlyANearlyEmptyCacheLimitsTheRateOfMarks(t *testing.T) {
	const writes = 100_000
	limit := engine.MemoryLimit{Bytes: 1 << 30, Evicts: true}
	for _, tt := range []struct {
		name         string
		used         int
		interval     time.Duration
		hasPostponed bool
		want         int
	}{
		{"empty and busy", 0, time.Microsecond, false, 2000},
		{"empty and quiet", 0, time.Millisecond, false, writes},
		{"emptied for a write", 0, time.Microsecond, true, writes},
		{"a quarter full", 1 << 28, time.Microsecond, false, writes},
	} {
		m := Marks{}
		marked := 0
		if tt.hasPostponed {
			m.NotePostponed(0)
		}
		for i := range time.Duration(writes) {
			if m.AreWanted(limit, tt.used-limit.Bytes, i*tt.interval) {
				m.Count()
				marked++
			}
		}
		if marked != tt.want {
			t.Errorf("%s: %d writes are marked, want %d", tt.name, marked, tt.want)
		}
	}
}
