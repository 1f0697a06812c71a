package engine_test

import (
	"bytes"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestDeprecatedResolveAndSortDeniedStillWork(t *testing.T) {
	for line, want := range map[string]string{
		"GET k": "get", "object ENCODING k": "object|encoding", "": "ERR empty command",
		"get":        "ERR wrong number of arguments for 'get' command",
		"object nix": "ERR unknown subcommand 'nix'. Try OBJECT HELP.",
		"nix":        string(engine.UnknownCommand([][]byte{[]byte("nix")})),
	} {
		cmd, fault := engine.Resolve(bytes.Fields([]byte(line)))
		if cmd == nil && string(fault) != want || cmd != nil && (cmd.Name != want || fault != "") {
			t.Errorf("%q: got %v, %q, want %q", line, cmd, fault, want)
		}
	}
	sort := engine.Lookup([]byte("sort"))
	for bad, want := range map[string]engine.Error{
		"key": "", "BY option of SORT": "ERR BY option of SORT denied due to insufficient ACL permissions.",
	} {
		if got := engine.SortDenied(sort, bad); got != want {
			t.Errorf("%q: got %q, want %q", bad, got, want)
		}
	}
}

func TestDeprecatedBatchAPIAdoptsBuffer(t *testing.T) {
	const at, size = 100, 64 << 10
	buf := bytes.Repeat([]byte("v"), at+size+10)
	args := [][]byte{[]byte("SET"), []byte("k"), buf[at : at+size], []byte("NX")}
	var want engine.BatchWriter
	want.Command(3, args)
	var b engine.Batch
	if b.Adopt(3, args, 2, buf[:at+size], at) || b.Len() != 0 {
		t.Fatal("a buffer without room for the last argument was adopted")
	}
	if !b.Adopt(3, args, 2, buf, at) || !bytes.Equal(b.Bytes(), want.Bytes()) {
		t.Fatal("the adopted batch differs from a copied batch")
	}
	whole := b.Whole()
	if &whole[0] != &buf[0] || len(whole)-b.Size() < engine.AdoptRoom {
		t.Errorf("the batch was copied, or has only %d bytes in front", len(whole)-b.Size())
	}
	b.Reset()
	b.Command(0, args[:2])
	if b.Whole() != nil || !bytes.HasSuffix(whole, want.Bytes()) {
		t.Error("the batch uses the adopted buffer after Reset")
	}
}
