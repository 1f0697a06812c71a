package node

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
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
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	own, dir := filepath.Join(t.TempDir(), "both.pem"), filepath.Join(t.TempDir(), "cas [1]")
	must(os.Mkdir(dir, 0o700))
	// All versions of a file have the same size and modification time, as in an image or after cp -p.
	now := time.Now()
	save := func(path, name string) {
		must(os.WriteFile(path, []byte(selfSignedPEM(t, name, 1, now, now.Add(day))), 0o600))
		must(os.Chtimes(path, now, now))
	}
	save(own, "s1")
	save(dir+"/ca.crt", "a1")
	cfg, err := config.Load([]string{"--tls-port", "1", "--tls-cert-file", own, "--tls-key-file", own,
		"--tls-ca-cert-dir", dir}, nil)
	must(err)
	var s security
	log := slog.New(slog.DiscardHandler)
	must(s.configure(cfg, log))

	synctest.Test(t, func(t *testing.T) {
		reloads := 0
		ticks, done := make(chan time.Time), make(chan struct{})
		defer close(done)
		go s.watch(ticks, done, func() { reloads++; s.reread(log) }, log)
		expect := func(after string, wantReloads int, server string, authorities ...string) {
			t.Helper()
			reloads = 0
			ticks <- time.Time{}
			synctest.Wait()
			want := x509.NewCertPool()
			for _, name := range authorities {
				want.AppendCertsFromPEM([]byte(selfSignedPEM(t, name, 1, now, now.Add(day))))
			}
			got := s.current.Load().Clients
			name := got.Certificates[0].Leaf.Subject.CommonName
			if reloads != wantReloads || name != server || !got.ClientCAs.Equal(want) {
				t.Errorf("after %s: %d reloads and the certificate %s, want %d, %s and exactly the CAs %s",
					after, reloads, name, wantReloads, server, authorities)
			}
		}

		expect("no change", 0, "s1", "a1")
		save(dir+"/ca.crt", "a2")
		expect("a replaced CA", 1, "s1", "a2")
		save(dir+"/more.crt", "a3")
		expect("an added CA", 1, "s1", "a2", "a3")
		must(os.Remove(dir + "/ca.crt"))
		expect("a removed CA", 1, "s1", "a3")
		save(own, "s2")
		expect("a renewal", 1, "s2", "a3")

		save(own, "s3")
		s.reread(log) // as on SIGHUP
		save(own, "s2")
		expect("a return to the previous files", 1, "s2", "a3")

		must(os.WriteFile(own, []byte("broken"), 0o600))
		expect("an invalid renewal", 1, "s2", "a3")
		expect("the same invalid renewal", 0, "s2", "a3")
		save(own, "s4")
		expect("a repair", 1, "s4", "a3")
	})
}

const day = 24 * time.Hour

// selfSignedPEM returns a self-signed certificate and its key. The name determines the key.
func selfSignedPEM(t *testing.T, name string, serial int64, from, until time.Time) string {
	t.Helper()
	key := ed25519.NewKeyFromSeed(fmt.Appendf(nil, "%32s", name))
	cert := &x509.Certificate{
		SerialNumber: big.NewInt(serial), Subject: pkix.Name{CommonName: name}, NotBefore: from, NotAfter: until,
	}
	der, err := x509.CreateCertificate(rand.Reader, cert, cert, key.Public(), key)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})) +
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

func TestFilesWithByteOrderMarksLoad(t *testing.T) {
	now := time.Now()
	authorities := x509.NewCertPool()
	savedOnWindows := func(names ...string) (path string) {
		var text string
		for _, name := range names {
			blocks := selfSignedPEM(t, name, 1, now, now.Add(day))
			authorities.AppendCertsFromPEM([]byte(blocks))
			text += strings.NewReplacer("-----BEGIN", "\ufeff-----BEGIN", "\n", "\r\n").Replace(blocks)
		}

		path = filepath.Join(t.TempDir(), "file.pem")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	bundle, inDirectory := savedOnWindows("first", "second"), savedOnWindows("third")
	want := authorities.Clone()
	server, client := savedOnWindows("server"), savedOnWindows("client")

	cfg, err := config.Load([]string{"--tls-port", "1", "--tls-cluster", "yes",
		"--tls-cert-file", server, "--tls-key-file", server,
		"--tls-client-cert-file", client, "--tls-client-key-file", client,
		"--tls-ca-cert-file", bundle, "--tls-ca-cert-dir", filepath.Dir(inDirectory)}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var s security
	if err := s.configure(cfg, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}

	if !s.current.Load().Peers.ClientCAs.Equal(want) {
		t.Error("the node does not trust exactly the three authorities")
	}
	if got := s.peerDialConfig().Certificates[0].Leaf.Subject.CommonName; got != "client" {
		t.Errorf("the node presents the certificate %q, want client", got)
	}
}

func TestCertificateExpiry(t *testing.T) {
	dir, now := t.TempDir(), time.Now().Truncate(time.Second)
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	cert := func(name string, serial int64, age, left time.Duration) string {
		return selfSignedPEM(t, name, serial, now.Add(-age), now.Add(left))
	}
	server := write("server", cert("server", 1, day, 300*day)+cert("intermediate", 2, 900*day, 20*day))
	client := write("client", cert("client", 3, 16*time.Hour, 8*time.Hour))
	ca := write("ca", cert("renewed", 4, 900*day, -day)+cert("renewed", 5, day, 900*day)+cert("other", 26, day, 99*day))
	cfg, err := config.Load([]string{"--tls-port", "1", "--tls-cert-file", server, "--tls-key-file", server,
		"--tls-client-cert-file", client, "--tls-client-key-file", client, "--tls-ca-cert-file", ca}, nil)
	if err != nil {
		t.Fatal(err)
	}
	var s security
	if err := s.configure(cfg, slog.New(slog.DiscardHandler)); err != nil {
		t.Fatal(err)
	}
	var text strings.Builder
	expiry := expiryLog{log: slog.New(slog.NewTextHandler(&text, nil))}
	expect := func(after time.Duration, want string, warnings, errors int) {
		t.Helper()
		list, got := s.certificates(now.Add(after)), ""
		for _, c := range list {
			got += fmt.Sprintf("%s %s %vh %v, ", c.Kind, c.Serial, c.Left.Hours(), c.Due)
		}
		text.Reset()
		expiry.check(list, now.Add(after))
		if got != want || strings.Count(text.String(), "level=WARN") != warnings ||
			strings.Count(text.String(), "level=ERROR") != errors {
			t.Errorf("after %v: %q, want %q; the log has\n%s", after, got, want, &text)
		}
	}
	expect(0, "server 02 480h true, client 03 8h false, ca 1A 2376h false, ", 1, 0)
	expect(time.Hour, "server 02 479h true, client 03 7h false, ca 1A 2375h false, ", 0, 0)
	expect(3*time.Hour, "server 02 477h true, client 03 5h true, ca 1A 2373h false, ", 1, 0)
	expect(day, "server 02 456h true, client 03 0h true, ca 1A 2352h false, ", 1, 1)

	write("server", cert("server", 6, 0, 301*day))
	write("client", cert("client", 7, 0, 2*day))
	s.reread(slog.New(slog.DiscardHandler))
	expect(day, "server 06 7200h false, client 07 24h false, ca 1A 2352h false, ", 0, 0)
}

// Kubernetes mounts a Secret as links into a subdirectory.
func TestCADirectoryMayBeAMountedSecret(t *testing.T) {
	dir := t.TempDir()
	if err := os.Mkdir(dir+"/..1", 0o700); err != nil {
		t.Fatal(err)
	}
	own := dir + "/..1/ca.crt"
	writeCertificate(t, own, 1)
	cfg, err := config.Load([]string{"--tls-port", "1", "--tls-cert-file", own, "--tls-key-file", own,
		"--tls-ca-cert-dir", dir}, nil)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := cfg.TLS(); err == nil || !strings.Contains(err.Error(), "contains no certificate") {
		t.Errorf("a certificate in a subdirectory must not be trusted: %v", err)
	}

	for link, target := range map[string]string{"..data": "..1", "ca.crt": "..data/ca.crt", "old.crt": "missing"} {
		if err := os.Symlink(target, filepath.Join(dir, link)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := cfg.TLS(); err != nil {
		t.Error(err)
	}
}
