package node

import (
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/laurocaetano/foxtail/resp/turn"
)

// systemdNotifier reports the node's state to systemd with the sd_notify(3) protocol. Only the event loop uses it.
type systemdNotifier struct {
	state func() string
	log   *slog.Logger

	isEnabled       bool
	sentState       string
	period          time.Duration // the interval between state checks and watchdog keep-alives
	sendsKeepAlives bool
	failed          bool // the last message was not sent
}

// systemdCheckPeriod is the longest interval between checks for a state change to report to systemd.
const systemdCheckPeriod = time.Second

// startSystemdNotifier registers the task that reports the node's state to systemd, and sends the watchdog's
// keep-alives.
func (db *Node) startSystemdNotifier() {
	s := &systemdNotifier{state: db.systemdState, log: db.log}
	supervised := db.cfg.Str("supervised")
	db.systemdBell = db.afterTurn.Add(s.turn)
	s.isEnabled = (supervised == "systemd" || supervised == "auto") && os.Getenv("NOTIFY_SOCKET") != ""
	if supervised == "systemd" && !s.isEnabled {
		db.log.Warn("supervised is systemd, but NOTIFY_SOCKET is not set: the unit needs Type=notify")
	}

	watchdogTimeout, err := daemon.SdWatchdogEnabled(false) // false keeps the environment variables
	if err != nil {
		db.log.Warn("cannot send keep-alive notifications to the systemd watchdog", "error", err)
	}
	s.sendsKeepAlives = watchdogTimeout > 0
	s.period = systemdCheckPeriod
	if s.sendsKeepAlives {
		s.period = min(watchdogTimeout/3, systemdCheckPeriod)
	}
}

// turn sends the node's state to systemd if it has changed, or else a watchdog keep-alive if one is expected. It runs
// periodically, and also when the node becomes ready or begins to shut down.
func (s *systemdNotifier) turn(now time.Duration) turn.Wake {
	if !s.isEnabled {
		return turn.Idle()
	}

	message := s.state()
	switch {
	case message != s.sentState:
		s.sentState = message
	case s.sendsKeepAlives:
		message = daemon.SdNotifyWatchdog
	default:
		return turn.At(now + s.period)
	}

	_, err := daemon.SdNotify(false, message) // false keeps NOTIFY_SOCKET for later calls
	if err != nil && !s.failed {
		s.log.Warn("cannot notify systemd of the node's state; retrying", "error", err)
	}
	if s.failed = err != nil; s.failed {
		s.sentState = "" // forces the state to be sent again
	}
	return turn.At(now + s.period)
}

// systemdState returns the sd_notify message for the node's current state. STOPPING=1 cannot be retracted, so it is
// sent only when the shutdown can no longer be aborted.
func (db *Node) systemdState() string {
	err := db.checkReady()
	switch {
	case db.isShuttingDown:
		return daemon.SdNotifyStopping + "\nSTATUS=closing connections"
	case db.shutdownDeadline != 0:
		return "STATUS=stopping as soon as the quorum no longer depends on this node"
	case err != nil:
		return "STATUS=" + err.Error()
	}
	return daemon.SdNotifyReady + "\nSTATUS=serving clients"
}
