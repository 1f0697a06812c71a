package access

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"os"
	"path/filepath"
	"testing"
)

// newKeyPair returns a self-signed certificate and its key, in PEM format.
func newKeyPair(t *testing.T) (certText, keyText string) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := new(x509.Certificate)
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		t.Fatal(err)
	}

	encode := func(kind string, der []byte) string {
		return string(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}))
	}
	return encode("CERTIFICATE", certDER), encode("PRIVATE KEY", keyDER)
}

func TestFilesWithByteOrderMarksLoad(t *testing.T) {
	save := func(text string) (path string) {
		path = filepath.Join(t.TempDir(), "file.pem")
		if err := os.WriteFile(path, []byte("\ufeff"+text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cert, key := newKeyPair(t)
	flags := Flags{ca: save(cert), cert: save(cert), key: save(key)}

	secure, err := flags.config("fox")
	if err != nil {
		t.Fatal(err)
	}
	want := x509.NewCertPool()
	want.AddCert(secure.Certificates[0].Leaf)
	if !secure.RootCAs.Equal(want) {
		t.Error("the authority is not trusted")
	}
}
