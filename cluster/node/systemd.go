package node

import (
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/laurocaetano/foxtail/resp/turn"
)

// supervisor reports the node's state to systemd with the sd_notify(3) protocol. Only the event loop uses it.
type supervisor struct {
	state func() string
	log   *slog.Logger

	on     bool
	said   string        // the last state that was sent to systemd
	every  time.Duration // the interval between state checks and watchdog keep-alives
	watch  bool          // the systemd watchdog is enabled and expects keep-alives
	failed bool          // the last message was not sent
}

// statusPause is the longest interval between checks for a state change to report to systemd.
const statusPause = time.Second

// startSupervisor registers the task that reports the node's state to systemd, and sends the watchdog's keep-alives.
func (db *Node) startSupervisor() {
	s := &supervisor{state: db.systemdState, log: db.log}
	wanted := db.cfg.Str("supervised")
	db.systemdBell = db.afterTurn.Add(s.turn)
	s.on = (wanted == "systemd" || wanted == "auto") && os.Getenv("NOTIFY_SOCKET") != ""
	if wanted == "systemd" && !s.on {
		db.log.Warn("supervised is systemd, but NOTIFY_SOCKET is not set: the unit needs Type=notify")
	}

	every, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		db.log.Warn("cannot send keep-alive notifications to the systemd watchdog", "error", err)
	}
	s.watch = every > 0
	s.every = statusPause
	if s.watch {
		s.every = min(every/3, statusPause)
	}
}

// turn sends the node's state to systemd if it has changed, or else a watchdog keep-alive if one is expected. It runs
// periodically, and also when the node becomes ready or begins to shut down.
func (s *supervisor) turn(now time.Duration) turn.Wake {
	if !s.on {
		return turn.Idle()
	}

	message := s.state()
	switch {
	case message != s.said:
		s.said = message
	case s.watch:
		message = daemon.SdNotifyWatchdog
	default:
		return turn.At(now + s.every)
	}

	_, err := daemon.SdNotify(false, message)
	if err != nil && !s.failed {
		s.log.Warn("cannot notify systemd of the node's state; retrying", "error", err)
	}
	if s.failed = err != nil; s.failed {
		s.said = "" // forces the state to be sent again
	}
	return turn.At(now + s.every)
}

// systemdState returns the sd_notify message for the node's current state. STOPPING=1 cannot be retracted, so it is
// sent only when the shutdown can no longer be aborted.
func (db *Node) systemdState() string {
	err := db.ready()
	switch {
	case db.leaving:
		return daemon.SdNotifyStopping + "\nSTATUS=closing connections"
	case db.stopBy != 0:
		return "STATUS=stopping as soon as the quorum no longer depends on this node"
	case err != nil:
		return "STATUS=" + err.Error()
	}
	return daemon.SdNotifyReady + "\nSTATUS=serving clients"
}
