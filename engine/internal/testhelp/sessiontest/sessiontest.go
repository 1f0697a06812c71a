// Package sessiontest has the helpers for tests that run session scripts, or that restore engines from snapshots.
package sessiontest

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// Files parses the session scripts in a directory.
func Files(t *testing.T, dir string) []*transcript.File {
	t.Helper()
	paths, err := filepath.Glob(filepath.Join(dir, "*.txt"))
	if err != nil || len(paths) == 0 {
		t.Fatalf("no session scripts: %v", err)
	}
	var files []*transcript.File
	for _, p := range paths {
		text, err := os.ReadFile(p)
		if err != nil {
			t.Fatal(err)
		}
		f, err := transcript.Parse(p, text)
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, f)
	}
	return files
}

// Reopen returns an engine that is restored from a snapshot of e.
func Reopen(e *engine.Engine) (*engine.Engine, error) {
	s := e.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		return nil, err
	}
	return engine.Restore(engine.DefaultOptions(), &b)
}

// Report fails the test for each mismatch of a run, and for its error.
func Report(t *testing.T, rep transcript.Report, err error) {
	t.Helper()
	for _, m := range rep.Mismatches {
		t.Error(m)
	}
	if err != nil {
		t.Error(err)
	}
}

// Snapshot returns the bytes of a snapshot of e.
func Snapshot(t *testing.T, e *engine.Engine) []byte {
	t.Helper()
	s := e.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}
