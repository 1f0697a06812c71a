package engine_test

import (
	"bytes"
	"errors"
	"flag"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/internal/relocate"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/redistest"
	"github.com/laurocaetano/foxtail/engine/internal/testhelp/sessiontest"
	"github.com/laurocaetano/foxtail/engine/transcript"
)

// The session scripts in testdata specify how commands behave. The server's tests run the same files over the network.

var (
	rewrite = flag.Bool("rewrite", false, "write what the bare engine answers into testdata/*.txt")
)

func TestSessions(t *testing.T) {
	for _, f := range sessiontest.Files(t, "testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			opt := transcript.Options{Bare: true}
			if *rewrite {
				opt.Record = map[int]string{}
			}
			rep, err := f.Run(transcript.NewBare(1, sessiontest.Reopen), opt)
			sessiontest.Report(t, rep, err)
			if *rewrite && err == nil {
				if err := os.WriteFile(f.Name, f.Rewrite(opt.Record), 0o644); err != nil {
					t.Fatal(err)
				}
			}
		})
	}
}

// The engine is restored from a snapshot after every command. No reply may change, which shows that snapshots contain
// all state. The restored engine must also write the same snapshot.
func TestSessionsRestoredBetweenCommands(t *testing.T) {
	t.Parallel()
	for _, f := range sessiontest.Files(t, "testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewBare(1, func(e *engine.Engine) (*engine.Engine, error) {
				fresh, err := sessiontest.Reopen(e)
				if err == nil && !bytes.Equal(sessiontest.Snapshot(t, e), sessiontest.Snapshot(t, fresh)) {
					err = errors.New("the snapshot of a restored engine is another one")
				}
				return fresh, err
			})
			rep, err := f.Run(b, transcript.Options{Bare: true, Between: b.Reopen})
			sessiontest.Report(t, rep, err)
		})
	}
}

// Between the commands, defragmentation relocates every value of one of two engines. Their replies and states must stay
// equal.
func TestSessionsDefragmentedBetweenCommands(t *testing.T) {
	t.Parallel()
	for _, f := range sessiontest.Files(t, "testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewBare(2, sessiontest.Reopen)
			steps, stepsPerPass := 0, tier.Sample(5, 1)
			rep, err := f.Run(b, transcript.Options{Bare: true, Between: func() error {
				steps++
				if steps%stepsPerPass != 0 {
					return nil
				}

				e := b.Engines()[1]
				for range relocate.Phases {
					if !e.BeginDefragment() {
						return errors.New("the previous pass has not ended")
					}
					e.Defragment(math.MaxInt)
				}
				return nil
			}})
			sessiontest.Report(t, rep, err)
			if e := b.Engines(); !bytes.Equal(sessiontest.Snapshot(t, e[0]), sessiontest.Snapshot(t, e[1])) {
				t.Error("the engines' snapshots differ")
			}
		})
	}
}

// Two engines that apply the same entries must give the same replies, which Bare checks, and must end in the same
// state. One of the engines is restored from snapshots in between.
func TestSessionScriptsGiveSameStateOnTwoEngines(t *testing.T) {
	for _, f := range sessiontest.Files(t, "testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewBare(2, sessiontest.Reopen)
			steps := 0
			rep, err := f.Run(b, transcript.Options{Bare: true, Between: func() error {
				steps++
				if steps%7 != 0 {
					return nil
				}
				fresh, err := sessiontest.Reopen(b.Engines()[1])
				if err == nil {
					b.Engines()[1] = fresh
				}
				return err
			}})
			sessiontest.Report(t, rep, err)
			if e := b.Engines(); !bytes.Equal(sessiontest.Snapshot(t, e[0]), sessiontest.Snapshot(t, e[1])) {
				t.Error("the engines' snapshots differ")
			}
		})
	}
}

// If redis-server is installed, its replies must match those in the session scripts.
func TestSessionScriptsMatchRedis(t *testing.T) {
	tier.Medium(t)
	t.Parallel() // The scripts wait for real time to pass.
	if *rewrite {
		t.Skip("rewriting")
	}
	dial := redistest.Start(t)
	for _, f := range sessiontest.Files(t, "testdata") {
		t.Run(filepath.Base(f.Name), func(t *testing.T) {
			b := transcript.NewRemote(transcript.Server{
				Dial:    func(string) (transcript.Stream, error) { return dial() },
				Restart: func() error { return nil }, // Redis keeps running, and so keeps its data.
			})
			defer b.Close()
			if v, _, err := b.Do("", [][]byte{[]byte("FLUSHALL")}); err != nil || v.String() != "OK\n" {
				t.Fatalf("FLUSHALL: %v, %v", v, err)
			}
			rep, err := f.Run(b, transcript.Options{Redis: true})
			sessiontest.Report(t, rep, err)
		})
	}
}

// Every command must appear in a session script. HELP subcommands are exempt, because their texts differ between
// servers.
func TestEveryCommandIsInASession(t *testing.T) {
	used := map[string]bool{}
	for _, f := range sessiontest.Files(t, "testdata") {
		for _, s := range f.Steps {
			if words := bytes.ToLower(bytes.Join(s.Args, []byte("|"))); len(words) > 0 {
				name, rest, _ := strings.Cut(string(words), "|")
				sub, _, _ := strings.Cut(rest, "|")
				used[name], used[name+"|"+sub] = true, true
			}
		}
	}
	for _, c := range engine.Commands() {
		// Only shards send the relay commands, so they are exempt too.
		if !used[c.Name] && !strings.HasSuffix(c.Name, "|help") && !c.Has(engine.Relays) {
			t.Errorf("%s is in no script of testdata", c.Name)
		}
	}
}
