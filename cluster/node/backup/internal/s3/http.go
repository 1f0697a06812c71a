package s3

import (
	"context"
	"crypto/x509"
	"fmt"
	"net"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/laurocaetano/foxtail/resp/textfile"
)

// Dial opens all connections to S3 and to credential services. Tests replace it to prevent connections to other
// machines. The timeout includes the lookup, which takes 10 s if the first two of three name servers are silent.
var Dial = (&net.Dialer{Timeout: 15 * time.Second}).DialContext

// newTransport returns an HTTP transport that trusts the system's certificate authorities, plus those in the PEM
// file bundle if that path is not empty. The argument silence is the idle timeout of its connections.
func newTransport(bundle string, silence time.Duration) (*http.Transport, error) {
	t, err := minio.DefaultTransport(true)
	if err != nil {
		return nil, err
	}
	t.DialContext = func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := Dial(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return idleTimeoutConn{conn, silence}, nil
	}

	t.TLSClientConfig.RootCAs, err = authorities(bundle)
	if err != nil {
		return nil, err
	}
	return t, nil
}

// authorities returns the system's certificate authorities, plus those in SSL_CERT_FILE and in the file bundle.
func authorities(bundle string) (*x509.CertPool, error) {
	extraFile := os.Getenv("SSL_CERT_FILE")
	if extraFile == "" && bundle == "" {
		return nil, nil // A nil pool stands for the system's, which is then loaded only for a TLS connection.
	}

	roots, err := x509.SystemCertPool()
	if err != nil { // the system has none
		roots = x509.NewCertPool()
	}

	// Package x509 reads this file too, but without decoding it. An unreadable file is harmless, as in OpenSSL.
	if pem, err := textfile.Read(extraFile); err == nil {
		roots.AppendCertsFromPEM([]byte(pem))
	}
	if bundle == "" {
		return roots, nil
	}

	pem, err := textfile.Read(inHome(bundle))
	if err != nil {
		return nil, fmt.Errorf("AWS_CA_BUNDLE or ca_bundle: %w", err)
	}
	if !roots.AppendCertsFromPEM([]byte(pem)) {
		return nil, fmt.Errorf("AWS_CA_BUNDLE or ca_bundle: %s has no certificate in PEM", bundle)
	}
	return roots, nil
}

// idleTimeoutConn fails when no byte has moved for some time, in either direction.
type idleTimeoutConn struct {
	net.Conn
	silence time.Duration
}

// Read implements io.Reader.
func (c idleTimeoutConn) Read(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.silence)); err != nil {
		return 0, err
	}
	return c.Conn.Read(p)
}

// Write implements io.Writer.
func (c idleTimeoutConn) Write(p []byte) (int, error) {
	if err := c.SetDeadline(time.Now().Add(c.silence)); err != nil {
		return 0, err
	}
	return c.Conn.Write(p)
}

// belowPath is an http.RoundTripper for an S3 endpoint whose URL has a path prefix, which the S3 library does not
// support. It adds the prefix to each request, and signs the request again.
type belowPath struct {
	path  string // the path prefix, with a leading slash and no trailing slash
	login *credentials.Credentials
	next  http.RoundTripper
}

// RoundTrip implements http.RoundTripper.
func (b belowPath) RoundTrip(r *http.Request) (*http.Response, error) {
	r = r.Clone(r.Context())
	r.URL.Path = b.path + r.URL.Path
	r.URL.RawPath = s3utils.EncodePath(r.URL.Path)
	// The header has Credential=KEY/DAY/REGION/s3/aws4_request, unless there is no login.
	if scope, _, ok := strings.Cut(r.Header.Get("Authorization"), "/s3/aws4_request"); ok {
		v, err := b.login.GetWithContext(&credentials.CredContext{Context: r.Context()})
		if err != nil {
			return nil, err
		}
		r.Header.Del("X-Amz-Security-Token")
		r = signer.SignV4(*r, v.AccessKeyID, v.SecretAccessKey, v.SessionToken, scope[strings.LastIndex(scope, "/")+1:])
	}
	return b.next.RoundTrip(r)
}
