package setup

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync"
	"testing"
)

// listenAsNode returns a listener on the loopback address that replies -WRONGPASS to each client.
func listenAsNode(t *testing.T, secure *tls.Config) net.Listener {
	t.Helper()
	listener, err := tls.Listen("tcp", "127.0.0.1:0", secure)
	if err != nil {
		t.Fatal(err)
	}

	var server sync.WaitGroup
	t.Cleanup(func() {
		listener.Close()
		server.Wait()
	})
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
	return listener
}

// A new cluster has no administrator, so a wrong password of the nodes makes both logins fail. The command learns that
// only after a handshake, for which the node may require a certificate.
func TestWrongNodePasswordIsNotBlamedOnTheAdministrator(t *testing.T) {
	t.Parallel()
	for value, clientAuth := range map[string]tls.ClientAuthType{
		"no": tls.NoClientCert, "yes": tls.RequireAndVerifyClientCert,
	} {
		o := options{dir: t.TempDir(), nodes: nodesOf("fox1=127.0.0.1"), configFile: t.TempDir() + "/settings.conf"}
		save(t, o.configFile, "")
		mustRun(t, o)
		files := o.dir + "/nodes/fox1/foxtail-tls/"
		pair, err := tls.LoadX509KeyPair(files+"node.crt", files+"node.key")
		if err != nil {
			t.Fatal(err)
		}
		listener := listenAsNode(t, &tls.Config{
			Certificates: []tls.Certificate{pair}, ClientAuth: clientAuth, ClientCAs: poolOf(read(t, files+"ca.crt")),
		})

		// No node listens on the other ports, which only must differ from the listener's.
		save(t, o.configFile, fmt.Sprintf("tls-auth-clients %s\ntls-port %d\ncluster-port 1\nhttp-port 2",
			value, listener.Addr().(*net.TCPAddr).Port))
		mustRun(t, o)
		err = try(t, options{dir: o.dir, createsUsers: true}, io.Discard)
		if _, isRefused := errors.AsType[refusal](err); !isRefused || !strings.Contains(err.Error(), nodePasswordFile) {
			t.Errorf("with tls-auth-clients %s: got %v, want a refusal that names %s", value, err, nodePasswordFile)
		}
	}
}
