package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/server"
)

// patientElections are the directives for heavy loads. All nodes and clients share the cores, which must not cause
// elections.
var patientElections = []string{"--cluster-node-timeout", "2000"}

// hasReference reports whether the run compares Foxtail with a Redis server.
func (b *bench) hasReference() bool { return !b.alone && (b.redis || b.everything.reference != "") }

// referencePath returns the Redis server that -reference names, or else the one on the PATH.
func (b *bench) referencePath() (string, error) {
	path, err := exec.LookPath(cmp.Or(b.everything.reference, "redis-server"))
	if err != nil {
		return "", err
	}
	return filepath.Abs(path) // servers start in their own directories
}

// startReference starts the Redis server of referencePath.
func (b *bench) startReference(ctx context.Context, directives ...string) (*server.Server, error) {
	path, err := b.referencePath()
	if err != nil {
		return nil, err
	}
	return b.fleet.StartRedisBinary(ctx, path, directives...)
}

// singles starts one in-memory node and one reference server without persistence. The second contender is absent if
// the run has no reference server.
func (b *bench) singles(ctx context.Context, directives ...string) ([]contender, error) {
	node, err := b.fleet.StartFoxtail(ctx, append([]string{"--appendonly", "no"}, directives...)...)
	if err != nil {
		return nil, err
	}
	if !b.hasReference() {
		return []contender{at(foxtail, node)}, nil
	}
	other, err := b.startReference(ctx, directives...)
	if err != nil {
		return nil, err
	}
	return []contender{at(foxtail, node), at(redis, other)}, nil
}

// triples starts three durable nodes, and a reference server with two replicas, all of which sync every write and
// compact their logs. The second contender is absent if the run has no reference server.
func (b *bench) triples(ctx context.Context, directives ...string) ([]contender, error) {
	nodes, err := b.fleet.StartThree(ctx, directives...)
	if err != nil {
		return nil, err
	}
	ours := at(foxtail, nodes...)
	ours.settle = func() error { return awaitCompactions(ctx, nodes) }
	if !b.hasReference() {
		return []contender{ours}, nil
	}
	theirs, err := durableReference(ctx, b.startReference, directives)
	return []contender{ours, theirs}, err
}

// durableReference starts a reference server with two replicas, all of which sync every write and compact their logs.
func durableReference(ctx context.Context, start func(context.Context, ...string) (*server.Server, error),
	directives []string) (contender, error) {
	// The minimum size for a rewrite is Foxtail's default, which is higher than Redis'. A full resynchronization would
	// skip work that is to be measured.
	directives = slices.Concat([]string{
		"--appendonly", "yes", "--appendfsync", "always", "--auto-aof-rewrite-min-size", "256mb",
		"--client-output-buffer-limit", "replica 0 0 0", "--repl-diskless-sync-delay", "0",
	}, directives)
	var servers []*server.Server
	for i := range 3 {
		s, err := start(ctx, directives...)
		if err != nil {
			return contender{}, err
		}
		servers = append(servers, s)
		if i == 0 {
			host, port, _ := net.SplitHostPort(s.Addr) // the fleet's addresses are well-formed
			directives = append(directives, "--replicaof", host, port)
		}
	}

	theirs := at(redis, servers...)
	theirs.settle = func() error {
		if err := servers[0].Replicated(ctx, 2); err != nil {
			return err
		}
		return awaitCompactions(ctx, servers)
	}
	return theirs, theirs.settle()
}

// awaitCompactions waits until no server writes a snapshot or rewrites its AOF. Otherwise that work would not count as
// the server's CPU time, and would slow the sample of the next contender.
func awaitCompactions(ctx context.Context, servers []*server.Server) error {
	for _, s := range servers {
		for {
			running, err := infoNumber(ctx, s, "persistence", "aof_rewrite_in_progress")
			if err != nil {
				return err
			}
			if running == 0 {
				break
			}
			if err := pause(ctx, 50*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}

// settledCPU waits for the work that follows the replies, such as replication and garbage collection, and returns the
// total CPU time of the contender's processes.
func (c contender) settledCPU() (sum time.Duration, err error) {
	if c.settle != nil {
		if err := c.settle(); err != nil {
			return 0, err
		}
	}
	for _, p := range c.processes {
		used, err := p.SettledCPU()
		if err != nil {
			return 0, err
		}
		sum += used
	}
	return sum, nil
}

// inParallel calls f for all contenders at once. It shortens steps that are not measured, such as loading data.
func inParallel(all []contender, f func(contender) error) error {
	errs := make([]error, len(all))
	var running sync.WaitGroup
	for i, who := range all {
		running.Go(func() {
			if err := f(who); err != nil {
				errs[i] = fmt.Errorf("%s: %w", who.name, err)
			}
		})
	}
	running.Wait()
	return errors.Join(errs...)
}
