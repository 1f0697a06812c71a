package node

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/sys/unix"

	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// A Go program cannot fork, so "daemonize yes" starts the program again, as a daemon in a new session. The daemon
// shares the output of its parent until it detaches, so that the caller sees the reason for a failed start. The daemon
// then writes one byte to a pipe, and the parent exits.

const (
	// daemonVariable is set in the environment of the daemon.
	daemonVariable = "_FOXTAIL_DAEMON"
	// parentPipe is the daemon's file descriptor of the pipe, which is the first of exec.Cmd.ExtraFiles.
	parentPipe = 3
	// detachWait limits the parent's wait after the ports are open, because the node may need nodes that start later.
	detachWait = 3 * time.Second
)

// A node can restart within its process, but the process detaches only once.
var (
	detachOnce sync.Once
	isDetached atomic.Bool
)

// isDaemon reports whether this process is the background process that "daemonize yes" has started.
func isDaemon() bool { return os.Getenv(daemonVariable) != "" }

// startDaemon starts the daemon, and waits until the daemon has detached or exited.
func startDaemon(cfg *config.Config) error {
	program, err := ownProgram()
	if err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}
	fromDaemon, toParent, err := os.Pipe()
	if err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}
	defer fromDaemon.Close()

	child := &exec.Cmd{
		Path: program, Args: os.Args, Env: append(os.Environ(), daemonVariable+"=1"),
		Stdin: bytes.NewReader(cfg.Input()), Stdout: os.Stdout, Stderr: os.Stderr,
		ExtraFiles: []*os.File{toParent}, SysProcAttr: &syscall.SysProcAttr{Setsid: true},
	}
	err = child.Start()
	toParent.Close()
	if err != nil {
		return fmt.Errorf("daemonize: %w", err)
	}

	if _, err := fromDaemon.Read(make([]byte, 1)); err == nil {
		return nil
	}
	if err := child.Wait(); err != nil {
		return fmt.Errorf("the node did not start in the background: %w", err)
	}
	return nil
}

// ownProgram returns the path of the running program. A symbolic link through which the program was started is
// preferred, because the path determines the process name by which scripts find the server.
func ownProgram() (string, error) {
	program, err := os.Executable()
	if err != nil {
		return "", err
	}
	if link, err := exec.LookPath(os.Args[0]); err == nil && isSameFile(link, program) {
		return link, nil
	}
	return program, nil
}

func isSameFile(a, b string) bool {
	infoA, errA := os.Stat(a)
	infoB, errB := os.Stat(b)
	return errA == nil && errB == nil && os.SameFile(infoA, infoB)
}

// detachWhenReady lets the parent of the daemon exit when the node is ready, or after detachWait.
func (db *Node) detachWhenReady() {
	timer := time.AfterFunc(detachWait, func() { detachOnce.Do(db.detach) })
	db.cleanups = append(db.cleanups, func() { timer.Stop() })

	db.afterTurn.Add(func(time.Duration) turn.Wake {
		if db.fatal != nil || db.checkReady() != nil {
			return turn.Each(turn.Never) // Check again in each event loop iteration, without a timer.
		}
		timer.Reset(0) // Detach now, on the timer's goroutine.
		return turn.Idle()
	})
}

// detach gives up the parent's output, and tells the parent to exit. It can block, so it does not run on the loop.
func (db *Node) detach() {
	db.logFile.Flush()
	isDetached.Store(true)

	// A logfile such as /dev/stdout would keep the parent's output open, unless that file is opened again.
	if err := errors.Join(redirectOutput(os.DevNull), db.reopenOutput()); err != nil {
		db.log.Warn("cannot redirect the output of the background process", "error", err)
	}

	parent := os.NewFile(parentPipe, "parent")
	defer parent.Close()
	if _, err := parent.Write([]byte{1}); err != nil {
		db.log.Warn("the command that started this node has ended early; the node keeps running", "error", err)
	}
}

// reopenOutput opens logfile again. A daemon sends its fatal errors and panics there too.
func (db *Node) reopenOutput() error {
	if err := db.logFile.Reopen(); err != nil {
		return err
	}
	if !isDetached.Load() || db.logPath == "" {
		return nil
	}
	return redirectOutput(db.logPath)
}

// redirectOutput appends the standard output and the standard error of the process to an existing file.
func redirectOutput(path string) error {
	file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer file.Close()

	fd := int(file.Fd())
	return errors.Join(unix.Dup2(fd, unix.Stdout), unix.Dup2(fd, unix.Stderr))
}
