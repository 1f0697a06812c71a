package transcript

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/engine"
)

// stalling is an engine that imitates a server on a busy machine: time passes before some of the commands.
type stalling struct {
	*Bare
	commands int // number of commands so far
	before   int // number of the command to delay, or 0 to delay all
}

const stall = (slowMax - 1) * time.Second

func (b *stalling) Do(conn string, args [][]byte) (Value, bool, error) {
	b.commands++
	if b.before == 0 || b.before == b.commands {
		if err := b.Bare.Sleep(stall); err != nil {
			return Value{}, false, err
		}
	}
	return b.Bare.Do(conn, args)
}

func (b *stalling) Sleep(d time.Duration) error {
	if d > sleepMax {
		return ErrEnd
	}
	return b.Bare.Sleep(d)
}

// checkStalls returns an error if a session script fails when any one of its commands is delayed.
func checkStalls(f *File) error {
	f.Steps = slices.DeleteFunc(f.Steps, func(s Step) bool { return s.Server != "" })
	run := func(before int) error {
		same := func(e *engine.Engine) (*engine.Engine, error) { return e, nil }
		rep, err := f.Run(&stalling{Bare: NewBare(1, same), before: before}, Options{})
		for _, m := range rep.Mismatches {
			err = errors.Join(err, m)
		}
		return err
	}
	if run(0) == nil { // A script that passes with all commands delayed does not depend on timing.
		return nil
	}
	for i := range f.Steps {
		if err := run(i + 1); err != nil {
			return fmt.Errorf("if command %d is %v late: %w", i+1, stall, err)
		}
	}
	return nil
}

// The test delays each command of each session script in turn, so a script that would be flaky on a busy machine always
// fails here.
func TestSessionScriptsTolerateADelayedCommand(t *testing.T) {
	tier.Medium(t)
	if checkStalls(parse(t, "> SET k v PX 100\nOK\n> EXISTS k\n(integer) 1\n")) == nil {
		t.Error("a script that needs a fast machine passes")
	}
	paths, err := filepath.Glob("../testdata/*.txt")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no session scripts: %v", err)
	}
	for _, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		f, err := Parse(path, text)
		if err == nil {
			err = checkStalls(f)
		}
		if err != nil {
			t.Error(err)
		}
	}
}

// unseen is a Backend whose blocking command times out before the runner can observe that it blocks.
type unseen struct{ Backend }

func (unseen) Do(string, [][]byte) (Value, bool, error) {
	time.Sleep(timeoutMin) // Simulate the command's timeout.
	return Value{Kind: Null}, false, nil
}

func TestCommandMayTimeOutBeforeItIsSeenToBlock(t *testing.T) {
	for want, mismatches := range map[string]int{"(nil)": 0, `"v"`: 1} {
		rep, err := parse(t, "A> BLPOP k 0.05\nA<\n"+want).Run(unseen{}, Options{})
		if err != nil || len(rep.Mismatches) != mismatches {
			t.Errorf("a script that expects %s: %v, %v", want, rep.Mismatches, err)
		}
	}
}
