package backup

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// A full copy of a database, as in a move between shards, begins by emptying the target. foxtail log must not show that
// as FLUSHALL, which would mislead a user who is looking for an accidental FLUSHALL.
func TestLogShowsNoFlushForACopy(t *testing.T) {
	var batch engine.BatchWriter
	batch.BeginCopy(7)
	var out strings.Builder
	p := printer{out: &out, filter: logFilter{patterns: patterns{[]byte("key")}}}
	err := p.Apply([]cluster.Entry{{Index: 8, Data: batch.Bytes()}})
	if err != nil || !strings.Contains(out.String(), " 8 - (a full copy begins") {
		t.Error(out.String(), err)
	}
}

func TestLogTellsChangesOfPasswordsApartAndShowsNoPassword(t *testing.T) {
	hash := engine.HashPassword([]byte("sesame"))
	var batch engine.BatchWriter
	batch.SetSettings(map[string]string{"masterauth": "sesame", "masteruser": "replica"})
	batch.SetUser("app", nil, []string{"on", "#" + hash, "!" + hash, "+get"})
	batch.SetSettings(map[string]string{"masterauth": ""})
	batch.LoadUsers([]string{"user app on #" + hash})
	batch.Command(0, bytes.Fields([]byte("SET masterauth #value")))
	var out strings.Builder
	if err := (&printer{out: &out}).Apply([]cluster.Entry{{Index: 8, Data: batch.Bytes()}}); err != nil {
		t.Fatal(err)
	}
	got := listedCommands(out.String())
	want := []string{
		`CONFIG "SET" "masterauth" (a password) "masteruser" "replica"`,
		`ACL "SETUSER" "app" "on" (adds a password) (revokes a password) "+get"`,
		`CONFIG "SET" "masterauth" ""`,
		`ACL "LOAD"`,
		`SET "masterauth" "#value"`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("foxtail log prints\n%q, want\n%q", got, want)
	}
}

func TestLogListsOnlyTheEntriesAfterAnIndex(t *testing.T) {
	var run []cluster.Entry
	for i, key := range []string{"kept", "lost"} {
		var batch engine.BatchWriter
		batch.Command(0, bytes.Fields([]byte("INCR "+key)))
		run = append(run, cluster.Entry{Index: uint64(8 + i), Data: batch.Bytes()})
	}
	var out strings.Builder
	p := printer{out: &out, after: 8}
	p.cut(7, 0, 100)
	if err := p.Apply(run); err != nil || strings.Count(out.String(), "\n") != 1 ||
		!strings.Contains(out.String(), `9 - INCR "lost"`) {
		t.Errorf("foxtail log prints %q, %v, want only the lost write", out.String(), err)
	}

	if err := p.checkStart(9); err != nil {
		t.Errorf("a log with all wanted entries gives %v", err)
	}
	if err := p.checkStart(12); err == nil || !strings.Contains(err.Error(), "entries 9 to 11") {
		t.Errorf("a compacted log gives %v, want an error with the missing entries", err)
	}
}
