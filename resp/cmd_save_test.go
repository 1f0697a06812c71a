package resp

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/config"
)

func TestSaveWritesAnRDBFile(t *testing.T) {
	dir := t.TempDir()
	h := newHarness(t, "--dir", dir)
	c := h.dial()
	c.expect("+OK\r\n", "SET", "a", "1")
	c.expect("+OK\r\n", "SAVE")
	data, err := os.ReadFile(filepath.Join(dir, "dump.rdb"))
	if err != nil {
		t.Fatal(err)
	}
	f, err := value.NewRDBFile(data)
	if err != nil {
		t.Fatal(err)
	}
	if r, err := f.Next(); err != nil || string(r.Key) != "a" {
		t.Errorf("the file begins with %q, %v", r.Key, err)
	}

	// A file that can't be written leaves the last one as it is.
	if err := h.cfg.Set([]config.Pair{{Name: "dbfilename", Value: nameTooLong}}); err != nil {
		t.Fatal(err)
	}
	if got := c.do("SAVE"); got[0] != '-' {
		t.Errorf("SAVE to where nothing can be written: %q", got)
	}
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		t.Errorf("there are %v, %v", files, err)
	}
}
