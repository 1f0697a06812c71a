package history

import (
	"slices"
	"testing"
	"time"
)

// Nodes of adjacent versions read each other's events, so the encoding may only grow at its end.
func TestEventsKeepTheirFormat(t *testing.T) {
	const text = "e\x017\x04down\x01n\x00\x01n\x06n:6379"
	h := New(Env{Now: func() (time.Duration, int64) { return 0, 7 }})
	for _, isActive := range []bool{true, false} {
		h.Observe(&Observation{Self: Member{Number: 1}, Members: []Member{member("n", 2, isActive)}})
	}
	if got := h.Encode(0); !slices.Equal(got, []string{text}) {
		t.Errorf("the history is encoded as %q, want %q", got, text)
	}

	var m merged
	m.add([]string{text, text + "\x03new", text[:len(text)-1], "e", ""})
	want := event{unixMs: 7, kind: eventDown, node: "n", name: "n", address: "n:6379"}
	if !slices.Equal(m.distinctEvents(), []event{want, want}) {
		t.Errorf("decoded %+v, want %+v from the present record and the longer one", m.events, want)
	}
}
