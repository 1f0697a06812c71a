package main

import (
	"context"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// measureTLS compares a node's TLS throughput with its plain TCP throughput, and with the TLS throughput of
// valkey-server and redis-server where available. The measured time includes the clients' handshakes.
func measureTLS(ctx context.Context, b *bench) error {
	if b.generator == "redis-benchmark" {
		return errors.New("TLS is measured with -generator bench/load only")
	}

	cert, err := b.newCertificate()
	if err != nil {
		return err
	}
	directives, addr, err := cert.directives(b.fleet)
	if err != nil {
		return err
	}
	node, err := b.fleet.StartFoxtail(ctx, append(directives, "--appendonly", "no")...)
	if err != nil {
		return err
	}
	ours := at(foxtail, node)
	ours.addr, ours.secure = addr, cert.client

	others, err := b.othersWithTLS(ctx, cert)
	if err != nil {
		return err
	}
	plain := at("plain", node)
	if err := b.fill(ctx, plain); err != nil {
		return err
	}
	others = append([]contender{plain}, others...)

	for _, c := range []cell{b.cell("get", 1), b.cell("get", 16), b.cell("set", 1), b.cell("set", 16)} {
		out, err := b.race(ctx, c, append([]contender{ours}, others...)...)
		if err != nil {
			return fmt.Errorf("%s: %w", c.name, err)
		}
		for _, other := range others {
			b.row(out.closedRow(c.name+" by TLS, compared with "+other.name, report.Goal{}, ours, other))
		}
	}
	return nil
}

// othersWithTLS starts and fills those of valkey-server and redis-server that can serve TLS.
func (b *bench) othersWithTLS(ctx context.Context, cert certificate) (all []contender, err error) {
	for _, other := range []struct {
		name  string
		start func(context.Context, ...string) (*server.Server, error)
	}{{"valkey", b.fleet.StartValkey}, {redis, b.fleet.StartRedis}} {
		if _, ok := server.Installed(other.name + "-server"); !ok || b.alone {
			continue
		}
		directives, addr, err := cert.directives(b.fleet)
		if err != nil {
			return nil, err
		}
		s, err := other.start(ctx, directives...)
		if err != nil {
			b.say("    %s-server does not start with TLS: %v", other.name, err)
			continue
		}
		who := at(other.name, s)
		if err := b.fill(ctx, who); err != nil {
			return nil, err
		}
		who.addr, who.secure = addr, cert.client
		all = append(all, who)
	}
	return all, nil
}

// certificate is a self-signed certificate for 127.0.0.1.
type certificate struct {
	file   string      // path of a PEM file with the certificate and its private key
	client *tls.Config // client configuration that trusts the certificate
}

func (b *bench) newCertificate() (certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return certificate{}, err
	}
	return b.certificateFor(key)
}

// certificateFor writes a self-signed certificate for 127.0.0.1 and its key into one PEM file. The result includes a
// client configuration that trusts the certificate.
func (b *bench) certificateFor(key crypto.Signer) (certificate, error) {
	dir, err := b.fleet.Dir()
	if err != nil {
		return certificate{}, err
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), NotAfter: time.Now().AddDate(1, 0, 0),
		IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	keyDER, errKey := x509.MarshalPKCS8PrivateKey(key)
	if err = errors.Join(err, errKey); err != nil {
		return certificate{}, err
	}

	c := certificate{file: filepath.Join(dir, "server.pem")}
	c.client = &tls.Config{RootCAs: x509.NewCertPool(), ServerName: "127.0.0.1"}
	text := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})
	c.client.RootCAs.AppendCertsFromPEM(text)
	text = append(text, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER})...)
	return c, os.WriteFile(c.file, text, 0o600)
}

// directives returns the server arguments that enable TLS with this certificate on a free port, and the address of
// that port.
func (c certificate) directives(fleet *server.Fleet) (directives []string, addr string, err error) {
	ports, err := fleet.Ports(1)
	if err != nil {
		return nil, "", err
	}
	return []string{"--tls-port", strconv.Itoa(ports[0]), "--tls-cert-file", c.file, "--tls-key-file", c.file,
		"--tls-auth-clients", "no"}, server.Local(ports[0]), nil
}
