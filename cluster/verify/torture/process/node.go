package process

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"
)

// WaitMax bounds an ordinary wait for a state.
const WaitMax = 30 * time.Second

// ManyCommitsMax bounds the wait for work that takes hundreds of consecutive commits, and thus long on a slow disk.
const ManyCommitsMax = 4 * WaitMax

// Node is a Foxtail node: one process at a time, always with the same directory.
type Node struct {
	Name      string
	Exe       string // the foxtail binary
	Host      string // IP address; empty means 127.0.0.1
	Port, Bus int
	Announced int // port of a proxy, which peers dial instead of Bus; 0: none
	Dir       string
	LogFile   string   // standard output and error of all starts
	Join      string   // address of a member, "" for the first node
	Args      []string // further arguments
	Verb      string   // subcommand; empty means "serve"

	Starter func(*exec.Cmd) error // starts the process; nil means exec.Cmd.Start

	cmd    *exec.Cmd
	exited chan struct{} // closed when the process has ended
	err    error         // result of cmd.Wait; valid once exited is closed
}

// New prepares a node with free ports, with its data and its log below dir.
func New(name, exe, dir string, args ...string) (*Node, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	n := &Node{Name: name, Exe: exe, Dir: filepath.Join(dir, "data"), LogFile: filepath.Join(dir, "log"), Args: args}
	return n, n.Move()
}

// Move gives the node new ports, from its next start on.
func (n *Node) Move() (err error) {
	if n.Port, err = FreePort(); err == nil {
		n.Bus, err = FreePort()
	}
	return err
}

// Addr returns the address for clients.
func (n *Node) Addr() string { return net.JoinHostPort(n.host(), strconv.Itoa(n.Port)) }

func (n *Node) host() string { return cmp.Or(n.Host, "127.0.0.1") }

// Command returns the command that Start runs.
func (n *Node) Command() *exec.Cmd {
	args := []string{
		cmp.Or(n.Verb, "serve"), "--bind", n.host(), "--port", strconv.Itoa(n.Port), "--cluster-port", strconv.Itoa(n.Bus), "--dir", n.Dir,
	}
	if n.Announced != 0 {
		args = append(args, "--cluster-announce-bus-port", strconv.Itoa(n.Announced))
	}
	if n.Join != "" {
		args = append(args, "--join", n.Join)
	}
	return exec.Command(n.Exe, append(args, n.Args...)...)
}

// Start starts the process and waits until it has loaded its data. The node may still lack a leader, because a test
// may start the nodes of a quorum one after the other.
func (n *Node) Start() error {
	if err := n.Launch(); err != nil {
		return err
	}
	return n.WaitFor("PONG", func() error {
		v, err := Ask(n.Addr(), "PING")
		if err != nil && strings.Contains(err.Error(), "MASTERDOWN") {
			return nil
		}
		if err == nil && v.Str != "PONG" {
			err = fmt.Errorf("the reply to PING is %q", v.Str)
		}
		return err
	})
}

// Launch starts the process without waiting for it.
func (n *Node) Launch() error {
	log, err := os.OpenFile(n.LogFile, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close() // the process has its own descriptor
	cmd := n.Command()
	exited := make(chan struct{})
	cmd.Stdout, cmd.Stderr = log, log
	start := cmd.Start
	if n.Starter != nil {
		start = func() error { return n.Starter(cmd) }
	}
	if err := start(); err != nil {
		return err
	}
	n.cmd, n.exited = cmd, exited
	go func() {
		n.err = cmd.Wait()
		close(exited)
	}()
	return nil
}

// Running reports whether the process runs.
func (n *Node) Running() bool {
	if n.exited == nil {
		return false
	}
	select {
	case <-n.exited:
		return false
	default:
		return true
	}
}

// Ended returns the error with which the process ended; nil if it runs, or ended well.
func (n *Node) Ended() error {
	if n.exited == nil || n.Running() {
		return nil
	}
	return n.err
}

// WaitFor calls ask until it returns nil. It fails after WaitMax, or when the process
// ends.
func (n *Node) WaitFor(what string, ask func() error) error {
	err := Until(what, func() error {
		err := ask()
		if err != nil && !n.Running() {
			return stop{fmt.Errorf("the process has ended: %v", n.err)}
		}
		return err
	})
	if err != nil {
		err = fmt.Errorf("%s: %w", n.Name, err)
	}
	return err
}

// stop wraps an error that makes Until give up at once instead of retrying.
type stop struct{ error }

// PollInterval returns the pause between two checks of a wait that has lasted so long. The pause grows, because each
// check costs a node a connection and a request, and a wait for an election or a timeout would make hundreds of them.
func PollInterval(waited time.Duration) time.Duration {
	return min(max(waited/8, 5*time.Millisecond), 25*time.Millisecond)
}

// Until calls ask until it returns nil, for WaitMax at most.
func Until(what string, ask func() error) error { return Within(WaitMax, what, ask) }

// Within calls ask until it returns nil or the limit has passed.
func Within(limit time.Duration, what string, ask func() error) error {
	for begin := time.Now(); ; time.Sleep(PollInterval(time.Since(begin))) {
		err := ask()
		if err == nil {
			return nil
		}
		if _, final := err.(stop); final {
			return fmt.Errorf("waiting for %s: %w", what, err)
		}
		if time.Since(begin) > limit {
			return fmt.Errorf("waiting for %s: after %v: %w", what, limit, err)
		}
	}
}

// WaitReady waits until the node serves a linearizable read, for which it must know
// a leader.
func (n *Node) WaitReady() error {
	return n.WaitFor("a linearizable read", func() error {
		_, err := Ask(n.Addr(), "EXISTS", "process:ready")
		return err
	})
}

// Kill ends the process with kill -9.
func (n *Node) Kill() error {
	if err := n.Signal(syscall.SIGKILL); err != nil {
		return err
	}
	<-n.exited
	return nil
}

// Stop sends SIGTERM, waits, and returns the error with which the process ended.
func (n *Node) Stop() error {
	if err := n.Signal(syscall.SIGTERM); err != nil {
		return err
	}
	return n.WaitExit()
}

// ErrStays means that a process did not end in time.
var ErrStays = errors.New("it does not end")

// WaitExit waits for the end of the process and returns the error with which it ended.
func (n *Node) WaitExit() error {
	select {
	case <-n.exited:
		return n.err
	case <-time.After(WaitMax):
		return fmt.Errorf("%s: %w", n.Name, ErrStays)
	}
}

// Signal sends a signal to the running process.
func (n *Node) Signal(s syscall.Signal) error {
	if n.cmd == nil {
		return fmt.Errorf("%s: signal %v: it was never started", n.Name, s)
	}
	if err := n.cmd.Process.Signal(s); err != nil {
		return fmt.Errorf("%s: signal %v: %w", n.Name, s, err)
	}
	return nil
}

// Cleanup kills the process if it runs, even if it is paused.
func (n *Node) Cleanup() {
	if !n.Running() {
		return
	}
	_ = n.cmd.Process.Kill() // it may have ended by itself meanwhile
	<-n.exited
}

// Log returns what all processes of the node have written so far.
func (n *Node) Log() (string, error) {
	b, err := os.ReadFile(n.LogFile)
	if errors.Is(err, os.ErrNotExist) {
		err = nil
	}
	return string(b), err
}

// logShown is the number of bytes at the end of a node's log that LogEnd returns.
const logShown = 4 << 10

// deathLine matches the first line of a crash report of the Go runtime.
var deathLine = regexp.MustCompile(`(?m)^(panic: |fatal error: |SIG[A-Z]+: |runtime: |WARNING: DATA RACE|unexpected fault)`)

// LogEnd returns the last lines of a node's log. If a crash report starts before those lines, it returns the start of
// that report instead, because many goroutine stacks may follow the cause.
func LogEnd(log string) string {
	end := log
	if len(log) > logShown {
		end = log[len(log)-logShown:]
		end = end[strings.IndexByte(end, '\n')+1:]
	}
	at := deathLine.FindStringIndex(log)
	if at == nil || at[0] >= len(log)-len(end) {
		return end
	}
	death := log[at[0]:]
	if len(death) > 2*logShown {
		death = death[:2*logShown] + "\n..."
	}
	return death
}
