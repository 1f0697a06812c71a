package acceptance

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

// authority is a certificate authority (CA) that issues certificates for a test.
type authority struct {
	t    *testing.T
	dir  string
	file string
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
	made int64
	life time.Duration // the validity period of the certificates that are issued from now on
}

func newAuthority(t *testing.T) *authority {
	t.Helper()
	a := &authority{t: t, dir: t.TempDir(), life: time.Hour}
	a.file, _ = a.issue("authority")
	return a
}

// issue creates a certificate and its key, and returns their paths. The CA signs the certificate. The first certificate
// is the CA's own, and is self-signed.
func (a *authority) issue(name string) (certFile, keyFile string) {
	a.t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		a.t.Fatal(err)
	}
	a.made++
	cert := &x509.Certificate{
		SerialNumber: big.NewInt(a.made), Subject: pkix.Name{CommonName: name},
		NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(a.life),
		IsCA: a.cert == nil, BasicConstraintsValid: true, KeyUsage: x509.KeyUsageDigitalSignature | x509.KeyUsageCertSign,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	}
	parent, signer := a.cert, a.key
	if parent == nil {
		parent, signer = cert, key
		a.cert, a.key = cert, key
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, parent, &key.PublicKey, signer)
	if err != nil {
		a.t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		a.t.Fatal(err)
	}
	certFile, keyFile = filepath.Join(a.dir, name+".crt"), filepath.Join(a.dir, name+".key")
	for path, block := range map[string]*pem.Block{certFile: {Type: "CERTIFICATE", Bytes: der}, keyFile: {Type: "PRIVATE KEY", Bytes: keyDER}} {
		if err := os.WriteFile(path, pem.EncodeToMemory(block), 0o600); err != nil {
			a.t.Fatal(err)
		}
	}
	return certFile, keyFile
}

// client returns a TLS configuration that trusts the CA. It has a client certificate for name, unless name is empty.
func (a *authority) client(name string) *tls.Config {
	a.t.Helper()
	text, err := os.ReadFile(a.file)
	if err != nil {
		a.t.Fatal(err)
	}
	cfg := &tls.Config{RootCAs: x509.NewCertPool()}
	cfg.RootCAs.AppendCertsFromPEM(text)
	if name != "" {
		pair, err := tls.LoadX509KeyPair(a.issue(name))
		if err != nil {
			a.t.Fatal(err)
		}
		cfg.Certificates = []tls.Certificate{pair}
	}
	return cfg
}

// askTLS sends PING over a new connection, and returns the name in the server's certificate.
func askTLS(addr string, cfg *tls.Config) (server string, err error) {
	c, err := tls.DialWithDialer(&net.Dialer{Timeout: harness.WaitMax}, "tcp", addr, cfg)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if err := c.SetDeadline(time.Now().Add(harness.WaitMax)); err != nil {
		return "", err
	}
	if _, err := c.Write([]byte("PING\r\n")); err != nil {
		return "", err
	}
	answer := make([]byte, len("+PONG\r\n"))
	if _, err := c.Read(answer); err != nil {
		return "", err
	}
	if string(answer) != "+PONG\r\n" {
		return "", fmt.Errorf("PING answers %q", answer)
	}
	return c.ConnectionState().PeerCertificates[0].Subject.CommonName, nil
}

// startTLS starts three nodes that use TLS for their peer connections, and returns the cluster and the nodes' TLS
// ports.
func startTLS(t *testing.T, ca *authority) (c *harness.Cluster, ports []string) {
	t.Helper()
	cert, key := ca.issue("server")
	for i := range 3 {
		ports = append(ports, fmt.Sprint(harness.FreePort(t)))
		args := []string{"--tls-port", ports[i], "--tls-cluster", "yes", "--tls-ca-cert-file", ca.file, "--tls-cert-file", cert, "--tls-key-file", key}
		if i == 0 {
			c = harness.Start(t, 1, args...)
			continue
		}
		c.Add(append(args, "--join", "127.0.0.1:"+ports[0])...)
	}
	c.WaitVoters(3)
	return c, ports
}

// Three nodes use TLS for peers and clients. They must reject clients without a trusted certificate, transfer large
// values, and survive the loss of the leader.
//
//ci:race
func TestTLSClusterAuthenticatesAndSurvivesFailover(t *testing.T) {
	t.Parallel()
	ca, other := newAuthority(t), newAuthority(t)
	c, ports := startTLS(t, ca)
	secure := map[*harness.Node]string{}
	for i, n := range c.Nodes {
		secure[n] = "127.0.0.1:" + ports[i]
	}
	leader, follower := c.Leader(), c.Followers()[0]

	ctx, cancel := context.WithTimeout(t.Context(), 4*harness.WaitMax)
	defer cancel()
	fox, big := ca.client("fox"), strings.Repeat("fox\r\n\x00", 1<<18)
	fox.ServerName = "127.0.0.1"
	ask := func(words ...string) string {
		t.Helper()
		for {
			v, err := client.Ask(ctx, secure[follower], fox, words)
			if err == nil {
				return v.Str
			}
			// These two errors occur during an election.
			if code := client.ReplyError(v.Str).Code(); code != "UNCERTAIN" && code != "MASTERDOWN" {
				t.Fatal(err)
			}
		}
	}
	ask("SET", "big", big)
	if got := ask("GET", "big"); got != big {
		t.Fatalf("got %d bytes, which differ from the %d that were written", len(got), len(big))
	}

	for name, test := range map[string]struct {
		addr string
		cfg  *tls.Config
		want string
	}{
		"known":                 {secure[leader], ca.client("someone"), ""},
		"without a certificate": {secure[leader], ca.client(""), "certificate required"},
		"another's certificate": {secure[leader], &tls.Config{InsecureSkipVerify: true, Certificates: other.client("x").Certificates}, "unknown certificate authority"},
		"TLS 1.1":               {secure[leader], &tls.Config{InsecureSkipVerify: true, MinVersion: tls.VersionTLS10, MaxVersion: tls.VersionTLS11}, "protocol version"},
		"the peers' port":       {fmt.Sprint("127.0.0.1:", leader.Bus), &tls.Config{InsecureSkipVerify: true, Certificates: other.client("y").Certificates}, "unknown certificate authority"},
	} {
		if who, err := askTLS(test.addr, test.cfg); test.want == "" && (err != nil || who != "server") || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: got %q, %v; want %q", name, who, err, test.want)
		}
	}
	if v, err := harness.Ask(secure[leader], "PING"); err == nil {
		t.Errorf("without TLS: got %v", v)
	}

	leader.Kill()
	ask("SET", "after", "x")
	leader.Start()
	leader.WaitReady()
	if got, err := harness.Ask(leader.Addr(), "STRLEN", "big"); err != nil || int(got.Int) != len(big) {
		t.Errorf("after the restart: got %v, %v", got, err)
	}
}

// CONFIG SET installs a new certificate for new connections, and rejects a certificate that does not match the key.
//
//ci:race
func TestTLSCertificateIsReplaced(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("first")
	port := harness.FreePort(t)
	c := harness.Start(t, 1, "--tls-port", fmt.Sprint(port), "--tls-auth-clients", "no", "--tls-cert-file", cert, "--tls-key-file", key)
	addr := fmt.Sprint("127.0.0.1:", port)
	expect := func(want string) {
		t.Helper()
		if who, err := askTLS(addr, ca.client("")); who != want || err != nil {
			t.Errorf("got %q, %v, want %q", who, err, want)
		}
	}
	expect("first")
	cert, key = ca.issue("second")
	if _, err := harness.Ask(c.Nodes[0].Addr(), "CONFIG", "SET", "tls-cert-file", cert, "tls-key-file", key); err != nil {
		t.Fatal(err)
	}
	expect("second")
	otherCert, _ := ca.issue("third")
	if v, err := harness.Ask(c.Nodes[0].Addr(), "CONFIG", "SET", "tls-cert-file", otherCert); err == nil {
		t.Errorf("a certificate without its key: got %v", v)
	}
	expect("second")
}

// On SIGHUP, a node reloads its replaced certificate files and reopens its log file after a rotation. The node must not
// exit.
//
//ci:race
func TestSIGHUPReloadsCertificatesAndReopensLog(t *testing.T) {
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("old")
	port, log := harness.FreePort(t), filepath.Join(t.TempDir(), "log")
	n := harness.Start(t, 1, "--logfile", log, "--tls-port", fmt.Sprint(port), "--tls-auth-clients", "no", "--tls-cert-file", cert, "--tls-key-file", key).Nodes[0]
	newCert, newKey := ca.issue("new")
	for from, to := range map[string]string{newCert: cert, newKey: key, log: log + ".1"} {
		if err := os.Rename(from, to); err != nil {
			t.Fatal(err)
		}
	}
	n.Signal(syscall.SIGHUP)
	within(t, harness.WaitMax, "the new certificate", func() error {
		who, err := askTLS(fmt.Sprint("127.0.0.1:", port), ca.client(""))
		if err == nil && who != "new" {
			err = fmt.Errorf("the certificate is of %q", who)
		}
		return err
	})
	if text, err := os.ReadFile(log); err != nil || len(text) == 0 {
		t.Errorf("the new log: %q, %v", text, err)
	}
}

func TestPeersLogExpiredCertificate(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	ca := newAuthority(t)
	c, _ := startTLS(t, ca)
	old, other := c.Followers()[0], c.Followers()[1]
	ca.life = -time.Minute
	cert, key := ca.issue("expired")
	do(t, old, "CONFIG", "SET", "tls-cert-file", cert, "tls-key-file", key)
	other.Kill()
	other.Start()
	within(t, harness.WaitMax, "the log of another node", func() error {
		if log := other.Log(); !strings.Contains(log, "certificate has expired") || !strings.Contains(log, fmt.Sprint(old.Bus)) {
			return errors.New("it does not say that the certificate has expired")
		}
		return nil
	})
}
