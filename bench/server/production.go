package server

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// productionHosts has an address for each node, because foxtail init gives all nodes the same ports.
var productionHosts = []string{"127.0.0.1", "127.0.0.2", "127.0.0.3"}

// Production is a cluster that foxtail init has generated, with an encrypted archive.
type Production struct {
	Nodes []*Server // the leader first; their Ask logs in as the administrator

	fleet *Fleet
	dir   string // the directory that foxtail init has written
	port  string
}

// StartProduction generates a cluster of three nodes, starts the nodes, and creates the first users. The nodes differ
// from their generated configuration only in paths, addresses and ports.
func (f *Fleet) StartProduction(ctx context.Context) (*Production, error) {
	ports, err := f.Ports(3)
	if err != nil {
		return nil, err
	}
	dir, err := f.Dir()
	if err != nil {
		return nil, err
	}
	p := &Production{fleet: f, dir: filepath.Join(dir, "prod"), port: strconv.Itoa(ports[0])}

	configPath := filepath.Join(dir, "ports.conf")
	config := fmt.Appendf(nil, "tls-port %d\ncluster-port %d\nhttp-port %d\n", ports[0], ports[1], ports[2])
	if err := os.WriteFile(configPath, config, 0o600); err != nil {
		return nil, err
	}
	flags := []string{"--config", configPath, "--archive", filepath.Join(dir, "archive")}
	if err := p.runInit(ctx, slices.Concat(productionHosts, flags)...); err != nil {
		return nil, err
	}

	for _, host := range productionHosts {
		node, err := p.startNode(host)
		if err != nil {
			return nil, err
		}
		p.Nodes = append(p.Nodes, node)
	}
	if err := p.runInit(ctx, "--create-users"); err != nil {
		return nil, err
	}
	p.Nodes, err = leaderFirst(ctx, p.Nodes)
	return p, err
}

func (p *Production) runInit(ctx context.Context, args ...string) error {
	out, err := exec.CommandContext(ctx, p.fleet.Foxtail, append([]string{"init", p.dir}, args...)...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("foxtail init: %w: %s", err, out)
	}
	return nil
}

// startNode starts a node, and does not wait, because no node is ready before all have started.
func (p *Production) startNode(host string) (*Server, error) {
	secure, err := p.clientTLS(host)
	if err != nil {
		return nil, err
	}
	password, err := os.ReadFile(filepath.Join(p.dir, "secrets", "admin.password"))
	if err != nil {
		return nil, err
	}
	dir, err := p.fleet.Dir()
	if err != nil {
		return nil, err
	}

	args := append([]string{
		p.nodeFile(host, "foxtail.conf"), "--dir", dir, "--archive-key-file", p.nodeFile(host, "foxtail-backup.key"),
		"--bind", host, "--http-bind", host, "--cluster-announce-ip", host,
	}, p.certificateDirectives(host)...)
	process, err := p.fleet.Start(dir, p.fleet.Foxtail, args...)
	login := []string{"AUTH", "admin", strings.TrimSpace(string(password))}
	return &Server{Process: process, Addr: net.JoinHostPort(host, p.port), TLS: secure, login: login}, err
}

// StartRedis starts a Redis server that has only a TLS port, with the certificate of the first node, and waits until
// the server is ready. Persistence is off unless the directives enable it.
func (p *Production) StartRedis(ctx context.Context, binary string, directives ...string) (*Server, error) {
	host := productionHosts[0]
	secure, err := p.clientTLS(host)
	if err != nil {
		return nil, err
	}
	const arguments = "--bind 127.0.0.1 --port 0 --tls-port PORT --dir DIR --tls-replication yes --tls-auth-clients no"
	directives = slices.Concat([]string{"--save", ""}, p.certificateDirectives(host), directives)
	return p.fleet.startWithTLS(ctx, binary, arguments, directives, secure)
}

// nodeFile returns the path of a file that a node would have in /etc.
func (p *Production) nodeFile(host, name string) string {
	return filepath.Join(p.dir, "nodes", host, name)
}

func (p *Production) certificateDirectives(host string) []string {
	return []string{
		"--tls-cert-file", p.nodeFile(host, "foxtail-tls/node.crt"),
		"--tls-key-file", p.nodeFile(host, "foxtail-tls/node.key"),
		"--tls-ca-cert-file", p.nodeFile(host, "foxtail-tls/ca.crt"),
	}
}

// clientTLS returns the configuration of a client that trusts only the generated CA.
func (p *Production) clientTLS(host string) (*tls.Config, error) {
	path := filepath.Join(p.dir, "ca.crt")
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	config := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: host}
	if !config.RootCAs.AppendCertsFromPEM(text) {
		return nil, fmt.Errorf("%s has no certificate", path)
	}
	return config, nil
}
