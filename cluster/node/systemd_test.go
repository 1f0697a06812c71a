package node

import (
	"log/slog"
	"net"
	"strings"
	"testing"
)

func TestNotifierDoesNotWaitForSystemd(t *testing.T) {
	t.Chdir(t.TempDir()) // The path of a socket must be short.
	const path = "notify"
	socket, err := net.ListenUnixgram("unixgram", &net.UnixAddr{Name: path, Net: "unixgram"})
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	t.Setenv("NOTIFY_SOCKET", path)

	var log strings.Builder
	state := "READY=1"
	s := &systemdNotifier{
		state: func() string { return state }, log: slog.New(slog.NewTextHandler(&log, nil)),
		isEnabled: true, sendsKeepAlives: true,
	}
	queued := 0
	for s.turn(0); !s.failed; s.turn(0) {
		queued++
		if queued == 100_000 {
			t.Skip("the queue of a socket does not fill on this system")
		}
	}
	state = "STOPPING=1"
	s.turn(0)
	if strings.Count(log.String(), "cannot notify systemd") != 1 {
		t.Errorf("want one warning, and the log has\n%s", log.String())
	}

	receive := func() string {
		message := make([]byte, 100)
		size, err := socket.Read(message)
		if err != nil {
			t.Fatal(err)
		}
		return string(message[:size])
	}
	for range queued {
		receive()
	}
	s.turn(0)
	if got := receive(); got != state {
		t.Errorf("once systemd reads again, the message is %q", got)
	}
}
