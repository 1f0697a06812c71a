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

func TestFilesWithByteOrderMarksLoad(t *testing.T) {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	template := new(x509.Certificate)
	certDER, certErr := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, keyErr := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(certErr, keyErr); err != nil {
		t.Fatal(err)
	}

	save := func(kind string, der []byte) (path string) {
		path = filepath.Join(t.TempDir(), "file.pem")
		text := append([]byte("\ufeff"), pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})...)
		if err := os.WriteFile(path, text, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cert := save("CERTIFICATE", certDER)
	flags := Flags{ca: cert, cert: cert, key: save("PRIVATE KEY", keyDER)}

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
