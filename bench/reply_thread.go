package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/drive"
	"github.com/laurocaetano/foxtail/bench/server"
)

const loopCPU = "event loop CPU"

// profiledNode is an in-memory node with 500 connected clients and a port for CPU profiles.
type profiledNode struct {
	contender
	pool    *drive.Pool
	keys    smallKeys
	profile string // the address of pprof-bind
}

// measureReplyThread compares the event loop's CPU time per SET with and without the reply thread. That time is the
// node's CPU time multiplied by the loop's share of a CPU profile, and limits the throughput only if the reply thread
// and the clients have cores of their own. Without io_uring, the loop still makes one system call to read each request.
// With TLS, the loop still reads, decrypts and encrypts, so the thread can save at most the 40 % that sending takes.
func measureReplyThread(ctx context.Context, b *bench) error {
	return errors.Join(
		b.compareReplyThread(ctx, "default", false), b.fleet.Stop(),
		b.compareReplyThread(ctx, "without io_uring", false, "--io-uring", "no"), b.fleet.Stop(),
		b.compareReplyThread(ctx, "with TLS", true))
}

// compareReplyThread reports the event loop's CPU time per SET with the reply thread, relative to the time without it.
func (b *bench) compareReplyThread(ctx context.Context, name string, usesTLS bool, directives ...string) error {
	nodes := map[string]profiledNode{}
	for _, mode := range []string{"yes", "no"} {
		node, err := b.startProfiled(ctx, mode, usesTLS, append([]string{"--reply-thread", mode}, directives...))
		if err != nil {
			return err
		}
		defer node.pool.Close()
		nodes[mode] = node
	}
	with, without := nodes["yes"].contender, nodes["no"].contender
	out, err := b.alternate(ctx, name, []contender{with, without}, func(who contender) ([]metric, error) {
		return nodes[who.name].read(ctx, max(time.Second, b.reading.Round(time.Second))) // profiles take whole seconds
	})
	if err != nil {
		return err
	}
	row := ratioRow(name+": event loop's time per SET", atMost(0.6, 0), "ns",
		with, out.of(with, loopCPU), contender{name: "without the thread"}, out.of(without, loopCPU))
	row.Noise = out.noise
	b.row(row)
	return nil
}

// startProfiled starts an in-memory node with a pprof endpoint, loads its keys, and connects the clients. The caller
// closes n.pool.
func (b *bench) startProfiled(ctx context.Context, name string, usesTLS bool, directives []string) (
	n profiledNode, err error) {
	cert, err := b.newCertificate()
	if err != nil {
		return n, err
	}
	secure, secureAddr, err := cert.directives(b.fleet)
	ports, errPorts := b.fleet.Ports(1)
	if err = errors.Join(err, errPorts); err != nil {
		return n, err
	}

	n.profile, n.keys = server.Local(ports[0]), smallKeys(b.keys/5+1)
	directives = append(directives, "--appendonly", "no", "--pprof-bind", n.profile)
	node, err := b.fleet.StartFoxtail(ctx, append(directives, secure...)...)
	if err != nil {
		return n, err
	}
	n.contender = at(name, node)
	if err := n.keys.load(ctx, n.contender); err != nil {
		return n, err
	}

	if usesTLS {
		n.addr, n.secure = secureAddr, cert.client
	}
	n.pool, err = drive.Open(ctx, n.addr, n.secure, 500)
	return n, err
}

// read takes one sample. The event loop has no thread of its own whose clock could be read, so its time is the node's
// CPU time multiplied by the loop's share of a CPU profile.
func (n profiledNode) read(ctx context.Context, d time.Duration) ([]metric, error) {
	before, err := n.settledCPU()
	if err != nil {
		return nil, err
	}
	file, saved := filepath.Join(n.processes[0].Dir(), "cpu.pprof"), make(chan error)
	go func() {
		profile, err := download(ctx, fmt.Sprintf("http://%s/debug/pprof/profile?seconds=%d", n.profile, d/time.Second))
		saved <- errors.Join(err, os.WriteFile(file, profile, 0o600))
	}()
	r, err := n.pool.Repeat(ctx, d, n.keys.set)
	after, errCPU := n.settledCPU()
	if err := errors.Join(err, errCPU, <-saved); err != nil {
		return nil, err
	}
	share, err := loopShare(ctx, file)
	each := float64(after-before) / float64(r.Ops)
	return []metric{
		{throughput, "1/s", r.PerSecond()}, {serverCPU, "ns/op", each}, {loopCPU, "ns/op", share * each},
	}, err
}

// loopShare returns the fraction of a profile's samples that belong to the event loop or to the engine's coroutine.
func loopShare(ctx context.Context, file string) (float64, error) {
	out, err := exec.CommandContext(ctx, "go", "tool", "pprof", "-top", "-nodefraction=0", "-symbolize=none",
		`-focus=\(\*Node\)\.loop|iter\.Pull`, file).CombinedOutput()
	found := regexp.MustCompile(`(?s)accounting for \S+, ([0-9.]+)% of.*\(\*Node\)\.loop`).FindSubmatch(out)
	if err != nil || found == nil {
		return 0, errors.Join(err, fmt.Errorf("the profile does not show the event loop: %.500s", out))
	}
	percent, err := strconv.ParseFloat(string(found[1]), 64)
	return percent / 100, err
}
