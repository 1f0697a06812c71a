package remedies

import (
	"cmp"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// peerCA signs the certificates of nodes. All certificates share one key.
type peerCA struct {
	t    *testing.T
	key  *ecdsa.PrivateKey
	cert *x509.Certificate
	dir  string
}

func newPeerCA(t *testing.T) *peerCA {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}

	ca := &peerCA{t: t, key: key, dir: t.TempDir(), cert: &x509.Certificate{
		Subject: pkix.Name{CommonName: "authority"}, NotAfter: time.Now().AddDate(1, 0, 0),
		NotBefore: time.Now().Add(-time.Hour), IsCA: true, BasicConstraintsValid: true,
	}}
	ca.store("key", "PRIVATE KEY", der)
	ca.sign("ca", ca.cert)
	ca.issue("client", ca.cert.NotAfter)
	return ca
}

// issue writes a certificate, which is valid until the given time.
func (ca *peerCA) issue(name string, until time.Time) {
	ca.t.Helper()
	ca.sign(name, &x509.Certificate{
		Subject: pkix.Name{CommonName: name}, NotBefore: ca.cert.NotBefore, NotAfter: until,
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)},
	})
}

func (ca *peerCA) sign(file string, cert *x509.Certificate) {
	ca.t.Helper()
	der, err := x509.CreateCertificate(rand.Reader, cert, ca.cert, &ca.key.PublicKey, ca.key)
	if err != nil {
		ca.t.Fatal(err)
	}
	ca.store(file, "CERTIFICATE", der)
}

func (ca *peerCA) store(file, kind string, der []byte) {
	ca.t.Helper()
	text := pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	if err := os.WriteFile(filepath.Join(ca.dir, file), text, 0o600); err != nil {
		ca.t.Fatal(err)
	}
}

// newNode prepares a node whose peer connections use TLS, and returns the address at which others can join it. The node
// also has a port without TLS.
func (ca *peerCA) newNode(name, join string) (n *harness.Node, secureAddr string) {
	ca.t.Helper()
	port := fmt.Sprint(harness.FreePort(ca.t))
	n = harness.NewNode(ca.t, name, "--node-name", name, "--tls-port", port, "--tls-cluster", "yes",
		"--tls-ca-cert-file", filepath.Join(ca.dir, "ca"), "--tls-key-file", filepath.Join(ca.dir, "key"),
		"--tls-cert-file", filepath.Join(ca.dir, name),
		"--tls-client-cert-file", filepath.Join(ca.dir, "client"), "--tls-client-key-file", filepath.Join(ca.dir, "key"))
	n.Join = join
	ca.issue(name, ca.cert.NotAfter)
	return n, "127.0.0.1:" + port
}

// startWithPeerTLS starts three nodes of newNode, asks the first node for the status, and returns the last node.
func (s *scene) startWithPeerTLS(ca *peerCA) (last *harness.Node) {
	s.t.Helper()
	c, join := harness.Start(s.t, 0), ""
	for i := range 3 {
		n, addr := ca.newNode(fmt.Sprint("fox", i), join)
		join = cmp.Or(join, addr)
		c.Nodes = append(c.Nodes, n)
		n.Start()
		n.WaitReady()
	}
	c.WaitVoters(3)
	s.Asked = c.Nodes[0]
	s.write(s.Asked)
	return c.Nodes[2]
}
