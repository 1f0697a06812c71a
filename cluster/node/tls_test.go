package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

// writeCertificate writes a certificate and its key into one file.
func writeCertificate(t *testing.T, path string, serial int64) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	cert := &x509.Certificate{SerialNumber: big.NewInt(serial), NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, &key.PublicKey, key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	text := append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...)
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestChangedCertificatesAreNoticed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "both.pem")
	writeCertificate(t, path, 1)
	cfg, err := config.Load([]string{"--tls-port", "1", "--tls-auth-clients", "no", "--tls-cert-file", path, "--tls-key-file", path}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var s security
	if err := s.configure(cfg); err != nil {
		t.Fatal(err)
	}
	var changes atomic.Int32
	ticks, done := make(chan time.Time), make(chan struct{})
	ended := make(chan struct{})
	go func() {
		s.watch(ticks, done, func() { changes.Add(1) }, slog.New(slog.DiscardHandler))
		close(ended)
	}()
	ticks <- time.Time{}
	ticks <- time.Time{} // the first one is dealt with
	if changes.Load() != 0 {
		t.Error("nothing has changed, and it says so")
	}
	if err := os.Chtimes(path, time.Time{}, time.Now().Add(time.Minute)); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		ticks <- time.Time{}
	}
	close(done)
	<-ended
	if n := changes.Load(); n != 1 {
		t.Errorf("one change is noticed %d times", n)
	}
}
