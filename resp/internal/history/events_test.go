package history

import (
	"slices"
	"testing"
	"time"
)

// Released versions send and read exactly these bytes, so the encoding must not change.
func TestEventsKeepTheirFormat(t *testing.T) {
	const text = "e\x017\x04down\x01n\x00"
	h := New(Env{Now: func() (time.Duration, int64) { return 0, 7 }})
	for _, isActive := range []bool{true, false} {
		h.Observe(&Observation{Number: 1, Members: []Member{{ID: "n", Number: 2, IsActive: isActive}}})
	}
	if got := h.Encode(0); !slices.Equal(got, []string{text}) {
		t.Errorf("the history is encoded as %q, want %q", got, text)
	}
	var m merged
	m.add([]string{text, text + "\x03new", text[:len(text)-1], "e", ""})
	if want := (event{unixMs: 7, kind: eventDown, node: "n"}); !slices.Equal(m.distinctEvents(), []event{want, want}) {
		t.Errorf("decoded %+v, want %+v from the complete record and from the longer one", m.events, want)
	}
}
