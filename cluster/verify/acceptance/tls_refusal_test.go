package acceptance

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// reissue replaces a certificate file with a changed certificate for the same key.
func (a *authority) reissue(certFile, keyFile string, change func(*x509.Certificate)) {
	a.t.Helper()
	pair, err := tls.LoadX509KeyPair(certFile, keyFile)
	if err != nil {
		a.t.Fatal(err)
	}
	change(pair.Leaf)
	der, err := x509.CreateCertificate(rand.Reader, pair.Leaf, a.cert, pair.Leaf.PublicKey, a.key)
	if err != nil {
		a.t.Fatal(err)
	}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	if err := os.WriteFile(certFile, text, 0o600); err != nil {
		a.t.Fatal(err)
	}
}

func forServersOnly(c *x509.Certificate) {
	c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth}
}

const loggedRemedy = "tls-client-cert-file from a private CA"

func awaitLoggedRemedy(t *testing.T, n *harness.Node) {
	t.Helper()
	within(t, harness.WaitMax, "the remedy in the log", func() error {
		if !strings.Contains(n.Log(), loggedRemedy) {
			return errors.New("the log lacks the remedy")
		}
		return nil
	})
}

func TestCertificateThatPeersWouldRefuseIsReported(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	ca := newAuthority(t)
	c, _ := startTLS(t, ca)
	n, other := c.Nodes[0], c.Nodes[1]
	cert, key := ca.issue("renewed")
	do(t, n, "CONFIG", "SET", "tls-cert-file", cert, "tls-key-file", key)
	const refused = `(?s)would\s+refuse\s+the\s+certificate.*`
	if strings.Contains(n.Log(), loggedRemedy) {
		t.Errorf("a good certificate is reported:\n%s", n.Log())
	}

	ca.reissue(cert, key, forServersOnly)
	n.Signal(syscall.SIGHUP)
	statusSays(t, 1, refused+`key\s+usage.*private\s+CA.*tls-client-cert-file`, "", other.Addr())
	awaitLoggedRemedy(t, n)

	cert, key = ca.issue("client")
	do(t, n, "CONFIG", "SET", "tls-client-cert-file", cert, "tls-client-key-file", key)
	within(t, harness.WaitMax, "the end of the report", func() error {
		if status := fmt.Sprint(harness.Ask(n.Addr(), "RAFT", "STATUS")); strings.Contains(status, "tls_cert_refusal") {
			return errors.New(status)
		}
		return nil
	})

	ca.reissue(cert, key, func(c *x509.Certificate) { c.NotBefore = time.Now().Add(30 * time.Minute) })
	n.Signal(syscall.SIGHUP)
	statusSays(t, 1, refused+`valid\s+only\s+from`, "", other.Addr())

	newAuthority(t).reissue(cert, key, func(*x509.Certificate) {})
	n.Signal(syscall.SIGHUP)
	statusSays(t, 1, refused+`unknown\s+authority`, "", other.Addr())
}

func TestSingleNodeStaysHealthyWithACertificateForServersOnly(t *testing.T) {
	tier.Medium(t)
	t.Parallel()
	ca := newAuthority(t)
	cert, key := ca.issue("node")
	ca.reissue(cert, key, forServersOnly)
	start := func(tlsCluster string) *harness.Node {
		return harness.Start(t, 1, "--tls-port", fmt.Sprint(harness.FreePort(t)), "--tls-cluster", tlsCluster,
			"--tls-cert-file", cert, "--tls-key-file", key, "--tls-ca-cert-file", ca.file, "--appendonly", "no").Nodes[0]
	}

	n := start("yes")
	statusSays(t, 0, `(?s)^✓.*tls-client-cert-file`, "", n.Addr())
	awaitLoggedRemedy(t, n)

	n = start("no")
	if said := statusSays(t, 0, "^✓", "", n.Addr()) + n.Log(); strings.Contains(said, "tls-client-cert-file") {
		t.Errorf("a node that uses TLS only for clients reports its certificate:\n%s", said)
	}
}
