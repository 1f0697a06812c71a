package node

import (
	"log/slog"
	"os"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"

	"github.com/laurocaetano/foxtail/resp/turn"
)

// supervisor tells systemd how the node is, as sd_notify(3) describes it. It belongs to the loop.
type supervisor struct {
	state func() string
	log   *slog.Logger

	on     bool
	said   string        // the last message
	every  time.Duration // between two signs of life
	watch  bool          // systemd waits for signs of life
	failed bool          // the last message was not sent
}

// statusPause is the time between two looks at what a node waits for.
const statusPause = time.Second

func (db *Node) startSupervisor() {
	s, wanted := &supervisor{state: db.systemdState, log: db.log}, db.cfg.Str("supervised")
	db.systemdBell = db.afterTurn.Add(s.turn)
	s.on = (wanted == "systemd" || wanted == "auto") && os.Getenv("NOTIFY_SOCKET") != ""
	if wanted == "systemd" && !s.on {
		db.log.Warn("supervised is systemd, but NOTIFY_SOCKET is not set: the unit needs Type=notify")
	}
	every, err := daemon.SdWatchdogEnabled(false)
	if err != nil {
		db.log.Warn("cannot send keep-alive notifications to the systemd watchdog", "error", err)
	}
	s.watch, s.every = every > 0, statusPause
	if s.watch {
		s.every = min(every/3, statusPause)
	}
}

// turn sends the state if that has changed, or else a sign of life. Its bell rings when the node is ready, or leaves.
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
		s.said = "" // the next message has it
	}
	return turn.At(now + s.every)
}

// systemdState returns the node's state. systemd takes nothing back: STOPPING=1 waits until the shutdown can't be
// aborted any more.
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
