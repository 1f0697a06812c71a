package config

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"testing"
)

func TestLogFollowsItsPathWithoutASignal(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "logs")
	path := filepath.Join(dir, "log")
	must := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}

	c, err := Load([]string{"--logfile", path}, nil)
	must(err, os.Mkdir(dir, 0o700))
	log, file, err := c.OpenLog(os.Stderr)
	must(err)
	defer file.Close()

	// expect logs a message, and compares the first words of all messages in a file.
	expect := func(message, path, want string) {
		t.Helper()
		log.Info(message)
		file.Flush()
		text, err := os.ReadFile(path)
		must(err)
		if got := regexp.MustCompile(`.* msg="?(\w+).*\n`).ReplaceAllString(string(text), "$1;"); got != want {
			t.Errorf("%s has %q, want %q", path, got, want)
		}
	}

	must(os.Rename(path, path+".1"))
	expect("renamed", path, "renamed;")
	must(os.Rename(path, path+".1"), os.WriteFile(path, nil, 0o600))
	expect("replaced", path, "replaced;")
	must(os.Remove(path))
	expect("removed", path, "removed;")

	must(os.Rename(dir, dir+".1"))
	expect("kept", dir+".1/log", "removed;cannot;kept;")
	expect("again", dir+".1/log", "removed;cannot;kept;again;")
	must(os.Mkdir(dir, 0o700))
	expect("repaired", path, "repaired;")
}
