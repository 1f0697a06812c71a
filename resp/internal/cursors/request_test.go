package cursors

import (
	"bytes"
	"testing"
	"time"
)

func TestOptionsAcceptFloatNotation(t *testing.T) {
	got := optionsOf(bytes.Fields([]byte("FT.AGGREGATE i * WITHCURSOR COUNT 2.0 MAXIDLE 1e3")))
	if want := (options{Index: "i", Count: 2, IdleMax: time.Second}); got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}
