package replicaof

import (
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

func TestReplicationErrorIsShownUntilFailedStepSucceeds(t *testing.T) {
	var f linkFailures
	at := engine.Following{Move: 4, Into: 3, Began: 10, Offset: 7}
	want := func(status, text string) {
		t.Helper()
		if l := f.describe(resp.SourceLink{Status: status}, at); l.LastError != text || !l.Moves || l.DB != 3 {
			t.Fatalf("while %s: %+v, want the error %q", status, l, text)
		}
	}
	f.note("refused", false, at)
	want("connecting", "")
	f.note("refused", false, at)
	want("connecting", "refused")
	want("sync", "")

	at.Fault = `key "k" is too large`
	f.noteFault(at)
	at.Began, at.Fault = 11, ""
	want("connecting", `key "k" is too large`)
	want("sync", `key "k" is too large`)
	want("connected", "")

	f.note("no space", true, at)
	want("connected", "")
	f.note("no space", true, at)
	want("connected", "no space")
	at.Move++
	want("connecting", "")
}
