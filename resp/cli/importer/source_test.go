package importer

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

func TestOnlyCompleteFilesAndPipesAreRead(t *testing.T) {
	const (
		rdb     = "REDIS0009\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"
		aof     = "*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$1\r\nv\r\n"
		refused = -1
	)
	for _, tc := range []struct {
		name, data string
		want       int // the expected number of keys and commands
	}{
		{"dump.rdb", "", refused},
		{"dump.rdb", rdb + strings.Repeat("a1", 20), 1},
		{"dump.rdb", rdb + strings.Repeat("zz", 20), refused},
		{"appendonly.aof", "", 0},
		{"appendonly.aof", aof + aof[:9], 1},
		{"pipe", "", refused},
		{"pipe", rdb, 1},
		{"pipe", rdb[:14], refused},
		{"pipe", aof, 1},
		{"pipe", aof + aof[:9], refused},
	} {
		path := filepath.Join(t.TempDir(), tc.name)
		written := make(chan error, 1)
		write := func() { written <- os.WriteFile(path, []byte(tc.data), 0o600) }
		if tc.name != "pipe" {
			write()
		} else if err := syscall.Mkfifo(path, 0o600); err != nil {
			t.Fatal(err)
		} else {
			go write()
		}

		got, err := countItems(t, path)
		if err != nil {
			got = refused
		}
		if got != tc.want {
			t.Errorf("%s with %q: got %d and %v, want %d", tc.name, tc.data, got, err, tc.want)
		}
		if err := <-written; err != nil {
			t.Fatal(err)
		}
	}
}

// countItems returns the number of keys and commands at path.
func countItems(t *testing.T, path string) (int, error) {
	found, err := openPath(t.Context(), path)
	if err != nil {
		return 0, err
	}
	defer found.close()

	l, err := found.load(report{log: func(string) {}})
	if err != nil {
		return 0, err
	}
	return l.keys + l.commands, nil
}

func TestCommandsAfterAnRDBPreambleAreFound(t *testing.T) {
	const rdb = "REDIS0009\x00\x01k\x01v\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	set := commands("SET a 1")
	for data, want := range map[string]bool{
		rdb:                                false,
		rdb + strings.Repeat("a1", 20):     false,
		rdb[:14]:                           false,
		"REDIS0003\x00\x01k\x01v\xff":      false,
		rdb + set:                          true,
		rdb + set + set[:9]:                true,
		rdb + "#TS:1\r\n" + set + set[:9]:  true,
		rdb + set + "\x00\x00":             true,
		rdb + commands("SET a \xff123456"): true,
	} {
		if got := (source{{data: []byte(data)}}).haveCommands(); got != want {
			t.Errorf("%q: got %v, want %v", data, got, want)
		}
	}
}
