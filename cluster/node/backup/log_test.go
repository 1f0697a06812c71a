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
	p := printer{out: &out, keys: patterns{[]byte("key")}}
	err := p.Apply([]cluster.Entry{{Index: 8, Data: batch.Bytes()}})
	if err != nil || !strings.Contains(out.String(), " 8 - (a full copy begins") {
		t.Error(out.String(), err)
	}
}

// The key filter of foxtail log must also match commands that delete a key without naming it, and commands inside ONCE.
func TestLogKeyFilterIncludesIndirectCommands(t *testing.T) {
	for line, want := range map[string]bool{
		"FT.DROPINDEX i DD": true, "FT.DROP i": true, "FT._DROPINDEXIFX i dd": true,
		"FT.DROPINDEX i": false, "FT.DROP i KEEPDOCS": false, "FT.DROP": false, "FT.SEARCH i dd": false,
		"FT.ALIASADD a dd": false, "FT._RELAYWRITE 16 state FT.DROPINDEX i DD": true,
		"FT._RELAYWRITE 16 state FT.DROPINDEX i": false, "FT._RELAYWRITE": false,
		"ONCE s 1 FT.DROPINDEX i DD": true, "ONCE s 1 FLUSHDB": true, "ONCE s 1 DEL other key": true,
		"ONCE s 1 JSON.MSET other $ 1 key $ 2": true, "ONCE s 1 SET other key": false, "ONCE s 1": false,
	} {
		p := printer{keys: patterns{[]byte("key")}}
		if got := p.concerns(&engine.Change{Args: bytes.Fields([]byte(line))}); got != want {
			t.Errorf("%s: %v, want %v", line, got, want)
		}
	}
}

func TestLogShowsNoPassword(t *testing.T) {
	hash := engine.HashPassword([]byte("sesame"))
	var batch engine.BatchWriter
	batch.SetSettings(map[string]string{"masterauth": "sesame", "masteruser": "replica"})
	batch.SetUser("app", nil, []string{"on", "#" + hash, "!" + hash, "+get"})
	batch.LoadUsers([]string{"user app on #" + hash})
	batch.Command(0, bytes.Fields([]byte("SET masterauth #value")))
	var out strings.Builder
	if err := (&printer{out: &out}).Apply([]cluster.Entry{{Index: 8, Data: batch.Bytes()}}); err != nil {
		t.Fatal(err)
	}
	var got []string
	for line := range strings.Lines(out.String()) {
		_, command, _ := strings.Cut(strings.TrimSpace(line), " 8 - ")
		got = append(got, command)
	}
	want := []string{
		`CONFIG "SET" "masterauth" (a password) "masteruser" "replica"`,
		`ACL "SETUSER" "app" "on" (a password) (a password) "+get"`,
		`ACL "LOAD"`,
		`SET "masterauth" "#value"`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("foxtail log prints\n%q, want\n%q", got, want)
	}
}
