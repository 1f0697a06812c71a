package history

import (
	"slices"
	"testing"
	"time"
)

// Version 0.14 sends only the bytes of oldText, and reads only that part, so the encoding must not change.
func TestEventsKeepTheirFormat(t *testing.T) {
	const oldText = "e\x017\x04down\x01n\x00"
	const text = oldText + "\x01n\x06n:6379"
	h := New(Env{Now: func() (time.Duration, int64) { return 0, 7 }})
	for _, isActive := range []bool{true, false} {
		h.Observe(&Observation{Self: Member{Number: 1}, Members: []Member{member("n", 2, isActive)}})
	}
	if got := h.Encode(0); !slices.Equal(got, []string{text}) {
		t.Errorf("the history is encoded as %q, want %q", got, text)
	}

	var m merged
	m.add([]string{oldText, text, text + "\x03new", text[:len(text)-1], oldText[:len(oldText)-1], "e", ""})
	want := event{unixMs: 7, kind: eventDown, node: "n", name: "n", address: "n:6379"}
	if !slices.Equal(m.distinctEvents(), []event{want, want, want}) {
		t.Errorf("decoded %+v, want %+v from the old record, the present one and the longer one", m.events, want)
	}
}

func TestSnapshotWithoutAFileIsNoEvent(t *testing.T) {
	var m merged
	m.add([]string{"e\x017\x08snapshot\x01n\x00", "e\x018\x08snapshot\x01n\x0299"})
	if got := m.distinctEvents(); len(got) != 1 || got[0].detail != "99" {
		t.Errorf("the events are %+v, want only the snapshot with a size", got)
	}
}
