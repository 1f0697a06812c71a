package replicaof

import (
	"errors"
	"net"
	"os"
	"syscall"
	"testing"
	"time"
)

func TestUnreachablePrimaryDoesNotCountAsGone(t *testing.T) {
	for cause, want := range map[error]bool{
		syscall.ECONNREFUSED:            true,
		&net.DNSError{IsNotFound: true}: true,
		&net.DNSError{IsTimeout: true}:  false,
		syscall.EHOSTUNREACH:            false,
		os.ErrDeadlineExceeded:          false,
	} {
		if got := isAbsent(&net.OpError{Op: "dial", Err: cause}); got != want {
			t.Errorf("%#v: got %v, want %v", cause, got, want)
		}
	}
}

// drainedConn is a connection without buffered data.
type drainedConn struct{ SourceConn }

func (drainedConn) HasMore() bool             { return false }
func (drainedConn) SetPatience(time.Duration) {}

func TestOverdueCutoverFailsIfThePrimaryKeepsSending(t *testing.T) {
	for _, tc := range []struct {
		command  string
		quietFor time.Duration
		want     error
	}{
		{"SET", 0, errNoOffset},
		{"PUBLISH", 0, nil},
		{"PUBLISH", endMax, errNoOffset},
	} {
		s := stream{link: &sourceLink{}, conn: drainedConn{}}
		s.link.goal.isOverdue.Store(true)
		s.link.goal.quietSince.Store(new(time.Now().Add(-tc.quietFor)))

		if err := s.awaitSilence([]byte(tc.command)); !errors.Is(err, tc.want) {
			t.Errorf("%s after %v without writes: got %v, want %v", tc.command, tc.quietFor, err, tc.want)
		}
	}
}
