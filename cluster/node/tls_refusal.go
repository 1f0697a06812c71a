package node

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

// refusalRemedy follows an error of verifyAsPeer. Public CAs no longer issue certificates with the usage clientAuth.
const refusalRemedy = "use certificates of a CA in tls-ca-cert-file, and if tls-cert-file lacks the usage " +
	"clientAuth, add a tls-client-cert-file from a private CA"

// verifyAsPeer returns an error if a node with the same CA certificates would refuse this node's certificates. It
// ignores their periods of validity, because the result is kept until the next reload.
func verifyAsPeer(t *config.TLS) error {
	roots := t.Peers.ClientCAs
	if err := verifyChain(t.Peers.Certificates[0], roots, x509.ExtKeyUsageServerAuth); err != nil {
		return fmt.Errorf("nodes with these CA certificates would refuse tls-cert-file: %w", err)
	}
	if err := verifyChain(t.Dial.Certificates[0], roots, x509.ExtKeyUsageClientAuth); err != nil {
		return fmt.Errorf("nodes with these CA certificates would refuse this node as a client "+
			"(tls-client-cert-file, or else tls-cert-file): %w", err)
	}
	return nil
}

// verifyChain checks that the certificate in pair leads to one of the roots, and allows the given usage. If that
// certificate is expired or not yet valid, the check uses the nearest time at which it is valid.
func verifyChain(pair tls.Certificate, roots *x509.CertPool, usage x509.ExtKeyUsage) error {
	chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
	if err != nil {
		return err
	}

	opt := x509.VerifyOptions{Roots: roots, Intermediates: x509.NewCertPool(), KeyUsages: []x509.ExtKeyUsage{usage}}
	for _, cert := range chain[1:] {
		opt.Intermediates.AddCert(cert)
	}

	leaf := chain[0]
	switch now := time.Now(); {
	case now.Before(leaf.NotBefore):
		opt.CurrentTime = leaf.NotBefore
	case now.After(leaf.NotAfter):
		opt.CurrentTime = leaf.NotAfter
	}
	_, err = leaf.Verify(opt)
	return err
}

// refusalAt says why other nodes would refuse the current certificates, or returns "". It leaves out an expiry, which
// has its own report.
func (s *security) refusalAt(now time.Time) string {
	if !s.peersUseTLS {
		return ""
	}
	if s.refusal != nil {
		return s.refusal.Error()
	}
	for _, c := range s.current.Load().Expiring {
		if c.Kind != "ca" && now.Before(c.NotBefore) {
			return c.File + " is valid only from " + c.NotBefore.Format(time.RFC3339)
		}
	}
	return ""
}
