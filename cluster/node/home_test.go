package node

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

func TestHomeTellsACopyFromARenamedDirectory(t *testing.T) {
	root := t.TempDir()
	original, renamed, copied := filepath.Join(root, "a"), filepath.Join(root, "b"), filepath.Join(root, "c")
	lock := func(dir string) {
		l, err := wal.OS.Lock(dir)
		if err == nil {
			err = l.Close()
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := os.Mkdir(original, 0o700); err != nil {
		t.Fatal(err)
	}

	lock(original)
	first := homeOf(original)()
	lock(original)
	if again := homeOf(original)(); again != first || first.Files == "" || first.Place == "" {
		t.Errorf("a restart changes the home from %+v to %+v, want the same known values", first, again)
	}

	if err := errors.Join(os.CopyFS(copied, os.DirFS(original)), os.Rename(original, renamed)); err != nil {
		t.Fatal(err)
	}
	if home := homeOf(renamed)(); home.Files != first.Files || home.Place == first.Place {
		t.Errorf("a renaming changes the home from %+v to %+v, want only another place", first, home)
	}
	if home := homeOf(copied)(); home.Files == first.Files || home.Place == first.Place {
		t.Errorf("a copy of %+v has the home %+v, want other files at another place", first, home)
	}
}
