package remedies

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/health"
)

var _ = register(casesOfDueCertificate("certificate-expired", -time.Minute)...)
var _ = register(casesOfDueCertificate("certificate-expiring", time.Hour)...)
var _ = register(casesOfRefusedCertificate("certificate-blocks-joins", 1)...)
var _ = register(casesOfRefusedCertificate("certificate-refused", 2)...)

const certificateLife = 365 * 24 * time.Hour

// casesOfDueCertificate returns the cases of a finding that appears when a certificate has the given time left.
func casesOfDueCertificate(kind string, left time.Duration) []remedyCase {
	fix := []health.Action{health.FixCertificate}
	return []remedyCase{{
		kind: kind, name: "server", actions: fix,
		run: func(t *testing.T, s *scene) {
			ca, own := newCertified(t, "CA"), newCertified(t, "node")
			files := saveTLSFiles(t, ca.signedBy(ca, certificateLife), own.signedBy(ca, left), own)
			s.startCluster(1, files.args(t)...)
			s.Perform(s.step(health.FixCertificate, files.cert), func() {
				saveText(t, files.cert, own.signedBy(ca, certificateLife))
			})
			s.expectEnd()
		},
	}, {
		kind: kind, name: "CA in use", actions: fix,
		run: func(t *testing.T, s *scene) {
			ca, own := newCertified(t, "CA"), newCertified(t, "node")
			files := saveTLSFiles(t, ca.signedBy(ca, left), own.signedBy(ca, certificateLife), own)
			s.startCluster(1, files.args(t)...)
			s.Perform(s.step(health.FixCertificate, "same key"), func() {
				saveText(t, files.ca, ca.signedBy(ca, certificateLife))
			})
			s.expectEnd()
		},
	}, {
		kind: kind, name: "unused CA", actions: fix,
		run: func(t *testing.T, s *scene) {
			ca, unused, own := newCertified(t, "CA"), newCertified(t, "old CA"), newCertified(t, "node")
			current := ca.signedBy(ca, certificateLife)
			files := saveTLSFiles(t, current+unused.signedBy(unused, left), own.signedBy(ca, certificateLife), own)
			s.startCluster(1, files.args(t)...)
			s.Perform(s.step(health.FixCertificate, "remove"), func() { saveText(t, files.ca, current) })
			s.expectEnd()
		},
	}}
}

// casesOfRefusedCertificate returns the cases of a finding that appears when a cluster of the given size loads a
// certificate that nodes refuse. After the repair, a further node must be able to join.
func casesOfRefusedCertificate(kind string, nodes int) []remedyCase {
	start := func(t *testing.T, s *scene, files tlsFiles) (c *harness.Cluster, add func(args ...string)) {
		first := append(files.args(t), "--tls-cluster", "yes")
		c = s.startCluster(1, first...)
		join := []string{"--tls-cluster", "yes", "--join", "127.0.0.1:" + first[1]}
		add = func(args ...string) { s.expectData(c.Add(slices.Concat(files.args(t), join, args)...)) }
		for range nodes - 1 {
			add()
		}
		return c, add
	}
	load := func(t *testing.T, c *harness.Cluster, file, text string) {
		saveText(t, file, text)
		for _, n := range c.Nodes {
			n.Signal(syscall.SIGHUP)
		}
	}

	fix := []health.Action{health.FixCertificate}
	return []remedyCase{{
		kind: kind, name: "other CA", actions: fix,
		run: func(t *testing.T, s *scene) {
			ca, own := newCertified(t, "CA"), newCertified(t, "node")
			valid := own.signedBy(ca, certificateLife)
			files := saveTLSFiles(t, ca.signedBy(ca, certificateLife), valid, own)
			c, add := start(t, s, files)
			load(t, c, files.cert, own.signedBy(newCertified(t, "other CA"), certificateLife))
			s.Perform(s.step(health.FixCertificate, ""), func() { load(t, c, files.cert, valid) })
			s.expectEnd()
			add()
		},
	}, {
		kind: kind, name: "only for servers", actions: fix,
		run: func(t *testing.T, s *scene) {
			ca, private, own := newCertified(t, "CA"), newCertified(t, "private CA"), newCertified(t, "node")
			files := saveTLSFiles(t, ca.signedBy(ca, certificateLife), own.signedBy(ca, certificateLife), own)
			c, add := start(t, s, files)
			load(t, c, files.cert, own.signedBy(ca, certificateLife, x509.ExtKeyUsageServerAuth))

			client := saveText(t, files.cert+".client", own.signedBy(private, certificateLife))
			s.Perform(s.step(health.FixCertificate, "private CA"), func() {
				load(t, c, files.ca, loadText(t, files.ca)+private.signedBy(private, certificateLife))
				for _, n := range c.Nodes {
					do(t, n, "CONFIG", "SET", "tls-client-cert-file", client, "tls-client-key-file", files.key)
				}
			})
			s.expectEnd()
			add("--tls-client-cert-file", client, "--tls-client-key-file", files.key)
		},
	}}
}

// certified is the subject of certificates: a name with its key.
type certified struct {
	t    *testing.T
	name pkix.Name
	key  *ecdsa.PrivateKey
}

func newCertified(t *testing.T, name string) certified {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	mustPrepare(t, err)
	return certified{t, pkix.Name{CommonName: name}, key}
}

// signedBy returns a certificate in PEM format, which was issued a month ago and has the given time left.
func (c certified) signedBy(ca certified, left time.Duration, usages ...x509.ExtKeyUsage) string {
	template := &x509.Certificate{
		Subject: c.name, NotBefore: time.Now().AddDate(0, -1, 0), NotAfter: time.Now().Add(left),
		IsCA: c.key == ca.key, BasicConstraintsValid: true, ExtKeyUsage: usages,
	}
	issuer := &x509.Certificate{Subject: ca.name}
	der, err := x509.CreateCertificate(rand.Reader, template, issuer, c.key.Public(), ca.key)
	mustPrepare(c.t, err)
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}))
}

// tlsFiles has the paths of a node's files for TLS.
type tlsFiles struct{ ca, cert, key string }

func saveTLSFiles(t *testing.T, authorities, certificate string, owner certified) tlsFiles {
	der, err := x509.MarshalPKCS8PrivateKey(owner.key)
	mustPrepare(t, err)
	key := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der})
	dir := t.TempDir()
	return tlsFiles{
		ca:   saveText(t, filepath.Join(dir, "ca.crt"), authorities),
		cert: saveText(t, filepath.Join(dir, "node.crt"), certificate),
		key:  saveText(t, filepath.Join(dir, "node.key"), string(key)),
	}
}

// args returns the flags of a node that uses the files. The second element is the node's TLS port.
func (f tlsFiles) args(t *testing.T) []string {
	return []string{
		"--tls-port", fmt.Sprint(harness.FreePort(t)),
		"--tls-ca-cert-file", f.ca, "--tls-cert-file", f.cert, "--tls-key-file", f.key,
	}
}
