package status

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/laurocaetano/foxtail/resp/cli/access"
)

func TestConnectionErrorsAreExplained(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Err: err} }
	for want, err := range map[string]error{
		"is not running": dial(syscall.ECONNREFUSED),
		"is unreachable, because there is no route":        dial(syscall.EHOSTUNREACH),
		"is unreachable, because the connection times":     dial(os.ErrDeadlineExceeded),
		"is unreachable, because its name is unknown":      dial(&net.DNSError{IsNotFound: true}),
		"is unreachable, because its name cannot be":       dial(&net.DNSError{IsTimeout: true}),
		"is unreachable, because its certificate is":       x509.UnknownAuthorityError{},
		"is unreachable, because its certificate has":      x509.CertificateInvalidError{Reason: x509.Expired},
		"is unreachable, because it accepts the":           &net.OpError{Op: "read", Err: net.ErrClosed},
		"is unreachable, because it closes the connection": io.EOF,
		"is running, but the password is wrong":            errors.New("WRONGPASS invalid"),
		"is running, but is not a Foxtail":                 errors.New("ERR unknown command 'RAFT'"),
		"is running, but speaks another protocol":          errors.New("malformed reply: type byte 'H'"),
		"does not report its status":                       errors.New("something new"),
	} {
		got := unanswered("fox:1", fmt.Errorf("fox:1: %w", err))
		if !strings.HasPrefix(got.Headline, "fox:1 "+want) || len(got.Troubles[0].Steps) > 0 {
			t.Errorf("%v: got %+v, want %q", err, got, want)
		}
	}
}

func TestWaitsForANodeThatStarts(t *testing.T) {
	var asked atomic.Int32
	a := asker{nodes: []*access.Node{{Addr: serve(t, func(string) string {
		if asked.Add(1) == 1 {
			return "-LOADING wait\r\n"
		}
		return members(first, second, third)
	})}}}
	var out strings.Builder
	if code := a.show(t.Context(), terminal{Writer: &out}); code != exitWell {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
