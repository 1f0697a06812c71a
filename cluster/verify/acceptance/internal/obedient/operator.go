// Package obedient is an operator for tests, who reads `foxtail status` and runs its commands exactly as printed.
package obedient

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

// Operator follows the advice of the status. Errors in its methods fail the test.
type Operator struct {
	Asked       *harness.Node // the node that gives the status
	AlsoAsked   *harness.Node // if set, foxtail status gets this node's address too
	StatusFlags []string      // further flags of foxtail status, such as those for TLS
	Env         []string      // further environment variables of all commands
	Dir         string        // the working directory of the commands
	WaitMax     time.Duration // how long the operator waits for a state
	Audit       func(*Report) // if set, sees each report that Await reads

	t        *testing.T
	followed []Remedy
}

// Remedy is an action among the steps of one kind of finding.
type Remedy struct {
	Kind   string
	Action health.Action
}

// New returns an operator with an empty working directory. Set Asked before the first request for the status.
func New(t *testing.T) *Operator { return &Operator{t: t, Dir: t.TempDir(), WaitMax: harness.WaitMax} }

// Step is a step that the status has printed.
type Step struct {
	health.Step
	Kind string // the kind of the step's finding
}

// Advised waits until a finding of the given kind has a step with the action whose text contains part.
func (o *Operator) Advised(kind string, action health.Action, part string) (step Step) {
	o.t.Helper()
	o.Await(fmt.Sprintf("the step %s of %s", action, kind), func(r *Report) error {
		for _, trouble := range r.OfKind(kind) {
			for _, s := range trouble.Steps {
				if s.Action == action && strings.Contains(s.Text, part) {
					step = Step{s, kind}
					return nil
				}
			}
		}
		return errors.New("no such step is printed")
	})
	return step
}

// HasFollowed reports whether the operator has carried out a step of the remedy.
func (o *Operator) HasFollowed(r Remedy) bool { return slices.Contains(o.followed, r) }

// errorReply matches the output of redis-cli after an error reply, because redis-cli then still exits with 0.
var errorReply = regexp.MustCompile(`^(ERR|NO[A-Z]+|MASTERDOWN|READONLY|OOM|LOADING|BUSY|UNCERTAIN|TRYAGAIN) `)

// Run runs the command of a step to its end, answers its question, if any, and returns its output.
func (o *Operator) Run(s Step, env ...string) string {
	o.t.Helper()
	cmd := o.shell(s, env)
	cmd.Stdin = strings.NewReader("yes\n")
	out, err := cmd.CombinedOutput()
	if err != nil || errorReply.Match(out) {
		o.t.Fatalf("%s: %v\n%s", s.Command, err, out)
	}
	return string(out)
}

// Start runs the command of a step that starts a node, until the test ends.
func (o *Operator) Start(s Step, env ...string) {
	o.t.Helper()
	var log strings.Builder
	cmd := o.shell(s, env)
	cmd.Stdout, cmd.Stderr = &log, &log
	if err := cmd.Start(); err != nil {
		o.t.Fatal(err)
	}
	o.t.Cleanup(func() {
		if err := cmd.Process.Kill(); err != nil {
			o.t.Error(err)
		}
		_ = cmd.Wait() // Wait only reports the kill signal.
		if o.t.Failed() {
			o.t.Logf("%s:\n%s", s.Command, log.String())
		}
	})
}

// StartElsewhere is like Start for a command that is meant for another machine. Variables give the node its own ports.
func (o *Operator) StartElsewhere(s Step, env ...string) {
	o.t.Helper()
	o.Start(s, append(env, "FOXTAIL_BIND=127.0.0.1", fmt.Sprint("FOXTAIL_PORT=", harness.FreePort(o.t)),
		fmt.Sprint("FOXTAIL_CLUSTER_PORT=", harness.FreePort(o.t)))...)
}

// Perform carries out a step whose text describes manual work, such as repairing a network: it runs the step's
// command, if there is one, and then calls work, which must do what the text says and nothing else.
//
// For a step that only advises to wait, work ends the obstacle with which the test has held the state.
func (o *Operator) Perform(s Step, work func()) {
	o.t.Helper()
	switch {
	case s.Command == "":
	case s.Action == health.Wait:
		o.watch(s)
	default:
		o.Run(s)
	}
	work()
	o.followed = append(o.followed, Remedy{s.Kind, s.Action})
}

// watch runs a command that shows the status without end, until the command has shown the nodes once.
func (o *Operator) watch(s Step) {
	o.t.Helper()
	cmd := o.shell(s, nil)
	out, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		o.t.Fatal(err)
	}
	timeout := time.AfterFunc(o.WaitMax, func() { out.Close() })
	defer timeout.Stop()

	hasShown := false
	for lines := bufio.NewScanner(out); !hasShown && lines.Scan(); {
		hasShown = tableHead.MatchString(lines.Text())
	}
	if err := cmd.Process.Kill(); err != nil {
		o.t.Error(err)
	}
	_ = cmd.Wait() // Wait only reports the kill signal.
	if !hasShown {
		o.t.Fatalf("%s shows no status", s.Command)
	}
}

// tableHead matches the first line of the status' table of nodes.
var tableHead = regexp.MustCompile(`(?i)^\s*node\s.*\brole\b`)

func (o *Operator) shell(s Step, env []string) *exec.Cmd {
	o.t.Helper()
	if s.Command == "" {
		o.t.Fatalf("the step %q has no command", s.Text)
	}
	o.followed = append(o.followed, Remedy{s.Kind, s.Action})
	cmd := child.Command("bash", "-c", s.Command)
	cmd.Dir = o.Dir
	cmd.Env = append(o.environment(), env...)
	return cmd
}

func (o *Operator) environment() []string { return slices.Concat(os.Environ(), o.Env) }
