package replicaof

import (
	"net"
	"os"
	"syscall"
	"testing"
)

func TestSourceBehindABrokenNetworkIsNotAbsent(t *testing.T) {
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
