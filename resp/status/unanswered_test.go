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
	"testing/fstest"

	"github.com/laurocaetano/foxtail/resp/access"
)

func TestWhyThereIsNoReply(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Err: err} }
	for want, err := range map[string]error{
		"does not run": dial(syscall.ECONNREFUSED),
		"can't be reached, because there is no route":        dial(syscall.EHOSTUNREACH),
		"can't be reached, because the connection times":     dial(os.ErrDeadlineExceeded),
		"can't be reached, because its name is unknown":      dial(&net.DNSError{IsNotFound: true}),
		"can't be reached, because its name can't be":        dial(&net.DNSError{IsTimeout: true}),
		"can't be reached, because its certificate is":       x509.UnknownAuthorityError{},
		"can't be reached, because its certificate has":      x509.CertificateInvalidError{Reason: x509.Expired},
		"can't be reached, because it takes the":             &net.OpError{Op: "read", Err: net.ErrClosed},
		"can't be reached, because it closes the connection": io.EOF,
		"runs, but the password is wrong":                    errors.New("WRONGPASS invalid"),
		"runs, but has an older version":                     errors.New("ERR unknown subcommand 'STATUS'"),
		"runs, but is no node of Foxtail":                    errors.New("ERR unknown command 'RAFT'"),
		"runs, but speaks another protocol":                  errors.New("malformed reply: type byte 'H'"),
		"does not tell how it is":                            errors.New("something new"),
	} {
		got := unanswered("fox:1", fmt.Errorf("fox:1: %w", err), fstest.MapFS{})
		if !strings.HasPrefix(got.Headline, "fox:1 "+want) || len(got.Steps) > 0 {
			t.Errorf("%v: got %+v, want %q", err, got, want)
		}
	}
}

func TestSystemctlOnlyWhereTheServiceIs(t *testing.T) {
	const unit, systemd = "usr/lib/systemd/system/foxtail.service", "run/systemd/system/x"
	for _, c := range []struct {
		addr string
		root fstest.MapFS
		want bool
	}{
		{defaultAddr, fstest.MapFS{unit: {}, systemd: {}}, true},
		{"127.0.0.1:7001", fstest.MapFS{unit: {}, systemd: {}}, false},
		{defaultAddr, fstest.MapFS{unit: {}}, false},
		{defaultAddr, fstest.MapFS{systemd: {}}, false},
	} {
		if got := fmt.Sprint(howToStart(c.addr, c.root)); strings.Contains(got, "systemctl") != c.want {
			t.Errorf("%s with %v: %s", c.addr, c.root, got)
		}
	}
}

func TestWaitsForANodeThatStarts(t *testing.T) {
	var asked atomic.Int32
	a := asker{node: &access.Node{Addr: serve(t, func(string) string {
		if asked.Add(1) == 1 {
			return "-LOADING wait\r\n"
		}
		return members(first, second, third)
	})}}
	var out strings.Builder
	if code := a.show(t.Context(), terminal{Writer: &out}); code != exitWell {
		t.Errorf("exit code %d: %s", code, &out)
	}
}
