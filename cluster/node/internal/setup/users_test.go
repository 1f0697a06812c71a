package setup

import (
	"crypto/tls"
	"errors"
	"io"
	"strings"
	"sync"
	"testing"
)

// A new cluster has no administrator, so a wrong password of the nodes makes both logins fail.
func TestWrongNodePasswordIsNotBlamedOnTheAdministrator(t *testing.T) {
	o := options{dir: t.TempDir(), nodes: nodesOf("fox1")}
	mustRun(t, o)
	dir := newDirectory(o.dir)
	n := o.nodes[0]
	pair, err := tls.LoadX509KeyPair(dir.path(n.file(nodeCertificateFile)), dir.path(n.file(nodeKeyFile)))
	if err != nil {
		t.Fatal(err)
	}
	listener, err := tls.Listen("tcp", "127.0.0.1:0", &tls.Config{Certificates: []tls.Certificate{pair}})
	if err != nil {
		t.Fatal(err)
	}

	var server sync.WaitGroup
	defer server.Wait()
	defer listener.Close()
	server.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			// The client reports a failure of either call.
			_, _ = io.WriteString(conn, "-WRONGPASS invalid username-password pair\r\n-NOAUTH\r\n-NOAUTH\r\n")
			_, _ = io.Copy(io.Discard, conn)
			conn.Close()
		}
	})

	u, err := newUserSetup(dir)
	if err != nil {
		t.Fatal(err)
	}
	err = u.attempt(t.Context(), listener.Addr().String())
	if _, isRefused := errors.AsType[refusal](err); !isRefused || !strings.Contains(err.Error(), nodePasswordFile) {
		t.Errorf("got %v, want a refusal that names %s", err, nodePasswordFile)
	}
}
