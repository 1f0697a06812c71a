package core

import (
	"bytes"
	"testing"
)

func TestInternalRedisIndexCommandsAreTranslated(t *testing.T) {
	for line, want := range map[string]string{
		"FT._CREATEIFNX i SCHEMA a TAG":        "FT.CREATE i SCHEMA a TAG",
		"_FT._ALTERIFNX i SCHEMA ADD b TAG":    "FT.ALTER i SCHEMA ADD b TAG",
		"FT._DROPINDEXIFX i _FORCEKEEPDOCS":    "FT.DROPINDEX i",
		"_ft._dropindexifx i dd":               "FT.DROPINDEX i DD",
		"FT._DROPIFX i":                        "FT.DROPINDEX i DD",
		"FT.DROP i KEEPDOCS":                   "FT.DROPINDEX i",
		"FT._ALIASADDIFNX a i":                 "FT.ALIASADD a i",
		"FT._ALIASDELIFX a":                    "FT.ALIASDEL a",
		"ft.aliasupdate a i":                   "FT.ALIASUPDATE a i",
		"_FT._RESTOREIFNX SCHEMA 25 x":         "",
		"FT._CREATEIFNX i SCHEMA a NOSUCHTYPE": "",
	} {
		got, err := IndexCommandFor(args(line))
		if text := string(bytes.Join(got, []byte(" "))); text != want || (err != nil) != (want == "") {
			t.Errorf("%s: got %q, %v", line, text, err)
		}
	}
}

// The source has indexes that its copy has not brought.
func TestSourceChangesUnknownIndex(t *testing.T) {
	n := newNode(t)
	n.follow("SET a 1")
	n.source(1000, 1100, "FT.DROPINDEX old", "SET a 2")
	n.batch.FromSource()
	n.batch.Leads(n.e.Following().Began, 1100, 1200, 0)
	n.batch.Exec(0, nil, []Queued{{Args: args("FT.ALIASADD a old")}, {Args: args("INCR a")}})
	n.apply()
	if f := n.e.Following(); f.Fault != "" {
		t.Fatal(f.Fault)
	}
	n.want("GET a", "$1 3")
}
