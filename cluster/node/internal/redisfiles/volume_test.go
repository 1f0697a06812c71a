package redisfiles

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

const (
	rdbEnd        = "\xff\x00\x00\x00\x00\x00\x00\x00\x00"
	rdbOfRedis    = "REDIS0009\xfa\x08used-mem\x041000" + rdbEnd
	rdbOfFoxtail  = "REDIS0010" + rdbEnd
	compressedRDB = "VCS\x01\x01\x00\x01frame"

	logName  = "wal-1"
	incrName = "appendonlydir/appendonly.aof.1.incr.aof"
	day      = 24 * time.Hour
)

// volume is the data directory of a node.
type volume struct {
	*testing.T
	dir string
}

// newVolume returns an empty volume whose path has the characters of a pattern.
func newVolume(t *testing.T) volume { return volume{t, filepath.Join(t.TempDir(), "data[1]*")} }

func (v volume) path(name string) string { return filepath.Join(v.dir, name) }

// put writes a file that has the given age.
func (v volume) put(name, text string, age time.Duration) {
	v.Helper()
	path, at := v.path(name), time.Now().Add(-age)
	err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600),
		os.Chtimes(path, at, at))
	if err != nil {
		v.Fatal(err)
	}
}

// copied returns a copy of the volume in which all files are new, as after cp -r.
func (v volume) copied() volume {
	v.Helper()
	other := newVolume(v.T)
	if err := os.CopyFS(other.dir, os.DirFS(v.dir)); err != nil {
		v.Fatal(err)
	}
	// The clock of a file system is coarse, and could give the copy the time of the original.
	if info, err := os.Stat(other.path(RecordName)); err == nil {
		later := info.ModTime().Add(time.Second)
		if err := os.Chtimes(other.path(RecordName), later, later); err != nil {
			v.Fatal(err)
		}
	}
	return other
}

func (v volume) config(args ...string) *config.Config {
	v.Helper()
	return load(v.T, append(args, "--dir", v.dir)...)
}

func load(t *testing.T, args ...string) *config.Config {
	t.Helper()
	cfg, err := config.Load(args, nil)
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

// expectRefusal checks that err has all the texts, and advises no step that loses data.
func expectRefusal(t *testing.T, err error, texts ...string) {
	t.Helper()
	if err == nil {
		t.Fatalf("the node starts, want a refusal with %q", texts)
	}
	for _, text := range texts {
		if !strings.Contains(err.Error(), text) {
			t.Errorf("the refusal lacks %q: %v", text, err)
		}
	}
	for _, word := range []string{" delete ", " remove ", " empty "} {
		if strings.Contains(err.Error(), word) {
			t.Errorf("the refusal has the word %q: %v", word, err)
		}
	}
}
