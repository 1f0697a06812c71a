package engine_test

import (
	"bytes"
	"errors"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

var rewrite = flag.Bool("rewrite", false, "write what the bare engine answers into testdata/*.txt")

// sessions are the scripts in testdata, which say how commands behave. The
// tests of the whole server run the same files over the network.
func sessions(t *testing.T) []*transcript.File {
	t.Helper()
	paths, err := filepath.Glob("testdata/*.txt")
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

// reopen gives an engine restored from the snapshot of e.
func reopen(e *engine.Engine) (*engine.Engine, error) {
	s := e.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		return nil, err
	}
	return engine.Restore(engine.DefaultOptions(), &b)
}

func report(t *testing.T, rep transcript.Report, err error) {
	t.Helper()
	for _, m := range rep.Mismatches {
		t.Error(m)
	}
	if err != nil {
		t.Error(err)
	}
}

func TestSessions(t *testing.T) {
	for _, f := range sessions(t) {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			opt := transcript.Options{Bare: true}
			if *rewrite {
				opt.Record = map[int]string{}
			}
			rep, err := f.Run(transcript.NewBare(1, reopen), opt)
			report(t, rep, err)
			if *rewrite && err == nil {
				if err := os.WriteFile(f.Name, f.Rewrite(opt.Record), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// A snapshot and a restore between every two commands change nothing: all that
// matters is in the snapshot. Nor may they change the snapshot itself.
func TestSessionsRestoredBetweenCommands(t *testing.T) {
	t.Parallel()
	for _, f := range sessions(t) {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewBare(1, func(e *engine.Engine) (*engine.Engine, error) {
				fresh, err := reopen(e)
				if err == nil && !bytes.Equal(snapshot(t, e), snapshot(t, fresh)) {
					err = errors.New("the snapshot of a restored engine is another one")
				}
				return fresh, err
			})
			rep, err := f.Run(b, transcript.Options{Bare: true, Between: b.Reopen})
			report(t, rep, err)
		})
	}
}

// Two engines that get the same entries give the same replies (Bare sees to
// that) and end in the same state, although one of them was restored from
// snapshots on the way.
func TestSessionsOnTwoEngines(t *testing.T) {
	for _, f := range sessions(t) {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewBare(2, reopen)
			steps := 0
			rep, err := f.Run(b, transcript.Options{Bare: true, Between: func() error {
				if steps++; steps%7 != 0 {
					return nil
				}
				fresh, err := reopen(b.Engines()[1])
				if err == nil {
					b.Engines()[1] = fresh
				}
				return err
			}})
			report(t, rep, err)
			if e := b.Engines(); !bytes.Equal(snapshot(t, e[0]), snapshot(t, e[1])) {
				t.Error("the engines' snapshots differ")
			}
		})
	}
}

func snapshot(t *testing.T, e *engine.Engine) []byte {
	t.Helper()
	s := e.Snapshot()
	defer s.Release()
	var b bytes.Buffer
	if _, err := s.WriteTo(&b); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// What redis-server answers is what the scripts say, where it is installed.
func TestSessionsOnRedis(t *testing.T) {
	t.Parallel() // it waits for real time to pass
	if *rewrite {
		t.Skip("rewriting")
	}
	dial := engine.StartRedis(t)
	for _, f := range sessions(t) {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewRemote(transcript.Server{
				Dial:    func(string) (transcript.Stream, error) { return dial() },
				Restart: func() error { return nil }, // it keeps what it has
			})
			defer b.Close()
			if v, _, err := b.Do("", [][]byte{[]byte("FLUSHALL")}); err != nil || v.String() != "OK\n" {
				t.Fatalf("FLUSHALL: %v, %v", v, err)
			}
			rep, err := f.Run(b, transcript.Options{Redis: true})
			report(t, rep, err)
		})
	}
}

// The scripts say how each command behaves, but for HELP: each server has its own words there.
func TestEveryCommandIsInASession(t *testing.T) {
	used := map[string]bool{}
	for _, f := range sessions(t) {
		for _, s := range f.Steps {
			if words := bytes.ToLower(bytes.Join(s.Args, []byte("|"))); len(words) > 0 {
				name, rest, _ := strings.Cut(string(words), "|")
				sub, _, _ := strings.Cut(rest, "|")
				used[name], used[name+"|"+sub] = true, true
			}
		}
	}
	for _, c := range engine.Commands() {
		if !used[c.Name] && !strings.HasSuffix(c.Name, "|help") && !c.Has(engine.Relays) { // no client sends those
			t.Errorf("%s is in no script of testdata", c.Name)
		}
	}
}
