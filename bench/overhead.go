package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"errors"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
	"github.com/laurocaetano/foxtail/bench/server"
)

// measureExporter compares the CPU time of the requests that a metrics exporter sends with Redis'.
func measureExporter(ctx context.Context, b *bench) error {
	all, err := b.singles(ctx)
	if err == nil {
		err = inParallel(all, func(who contender) error { return smallKeys(b.keys/5+1).load(ctx, who) })
	}
	if err != nil {
		return err
	}
	for _, request := range []string{"INFO", "INFO ALL", "CONFIG GET *", "CONFIG GET maxmemory"} {
		err = errors.Join(err, b.compareOverhead(ctx, request, 0.8, all, func(c *drive.Client) { c.Find(request) }))
	}
	return err
}

// measureHandshakes compares the CPU time of a TLS connection per request with Redis'. The signature is a large part
// of a handshake, so both common types of keys are measured.
func measureHandshakes(ctx context.Context, b *bench) error {
	key, err := rsa.GenerateKey(rand.Reader, 2048)
	if err != nil {
		return err
	}
	withRSA, err := b.certificateFor(key)
	withECDSA, errECDSA := b.newCertificate()
	if err = errors.Join(err, errECDSA); err != nil {
		return err
	}
	return errors.Join(b.compareHandshakes(ctx, "ECDSA P-256", withECDSA), b.fleet.Stop(),
		b.compareHandshakes(ctx, "RSA 2048", withRSA))
}

// compareHandshakes compares Foxtail with the reference server when every GET uses a new TLS connection.
func (b *bench) compareHandshakes(ctx context.Context, name string, cert certificate) error {
	// The servers prefer different key exchanges, whose costs differ more than the servers do.
	cert.client.CurvePreferences = []tls.CurveID{tls.X25519}
	starts := []func(context.Context, ...string) (*server.Server, error){b.fleet.StartFoxtail}
	if b.hasReference() {
		starts = append(starts, b.startReference)
	}
	var all []contender
	for i, start := range starts {
		directives, addr, err := cert.directives(b.fleet)
		if err != nil {
			return err
		}
		s, err := start(ctx, append(directives, "--appendonly", "no")...)
		if err != nil {
			return err
		}
		all = append(all, at([]string{foxtail, redis}[i], s))
		all[i].addr, all[i].secure = addr, cert.client
	}
	return b.compareOverhead(ctx, name, 0.6, all, func(c *drive.Client) {
		conn := c.Dial()
		conn.Do("GET key")
		conn.Close()
	})
}

// compareOverhead adds a row with the CPU time of an operation that eight clients repeat.
func (b *bench) compareOverhead(ctx context.Context, name string, goal float64, all []contender,
	operation func(*drive.Client)) error {
	var sides []side
	for _, who := range all {
		sides = append(sides, side{contender: who, operation: operation})
	}
	out, err := b.repeat(ctx, name, 8, sides...)
	if err == nil {
		b.row(out.cpuRow(name, atLeast(goal, 0), sides...))
	}
	return err
}
