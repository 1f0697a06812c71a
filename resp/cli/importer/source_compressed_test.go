package importer

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine/value"
)

func TestOutdatedAOFDoesNotReplaceACompressedRDBFile(t *testing.T) {
	dir, yesterday := t.TempDir(), time.Now().AddDate(0, 0, -1)
	rdb, aof := filepath.Join(dir, "dump.rdb"), filepath.Join(dir, "appendonly.aof")
	err := errors.Join(os.WriteFile(rdb, []byte("VCS\x01\x01\x00\x01frame"), 0o600),
		os.WriteFile(aof, []byte("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$3\r\nold\r\n"), 0o600),
		os.Chtimes(aof, yesterday, yesterday))
	if err != nil {
		t.Fatal(err)
	}

	log := func(text string) { t.Log(text) }
	if _, err := Load(dir, true, log, log, func(_, _ int64) {}); !errors.Is(err, value.ErrCompressedRDB) {
		t.Errorf("got %v, want ErrCompressedRDB", err)
	}
}
