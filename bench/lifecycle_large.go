package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

const (
	largeFullPercent = 70        // the data's share of maxmemory
	largeWriteRate   = 2_000_000 // bytes per second
	largeWaitMax     = time.Second
	// largeAftermath is the time for which requests are still observed after a step, because a node frees files and
	// memory after its work has ended.
	largeAftermath = 3 * time.Second

	smallValueBytes = 16
	smallKeyMemory  = 70 // bytes of used_memory for a key with a small value, rounded up
)

// largeRun takes durable nodes with the default timeouts through the operations that copy all data. Beside memory and
// disk space, it judges elections and the waits of requests.
type largeRun struct {
	lifecycle
	digest string // the result of DEBUG DIGEST that every node must have; empty until the first comparison
}

// largeStep is one measured operation.
type largeStep struct {
	name string
	// prepare, if not nil, runs first, and is not measured.
	prepare, run func(context.Context) error
}

// measureLargeCluster runs three nodes with -size gigabytes each, under moderate writes.
func measureLargeCluster(ctx context.Context, b *bench) error {
	r := &largeRun{}
	return r.measure(ctx, b, int64(b.gigabytes*1e9), r.loadMixed, []largeStep{
		{name: "two members join", run: r.underWrites(r.growToThree)},
		{name: "snapshot", run: r.underWrites(r.writeSnapshot)},
		{name: "backup", run: r.underWrites(r.writeBackup)},
		{name: "replaced member", prepare: r.deleteBackup, run: r.underWrites(r.replaceFollower)},
		{name: "restart", run: r.underWrites(r.restartLast)},
	})
}

// measureLargeNode runs one node with -size gigabytes of mixed data, or else with -keys small keys.
func measureLargeNode(ctx context.Context, b *bench) error {
	r := &largeRun{}
	steps := []largeStep{
		{name: "snapshot", run: r.writeSnapshot},
		{name: "backup", run: r.writeBackup},
		{name: "restart", prepare: r.compareDigests, run: r.restartLast},
		{name: "restore", prepare: r.compareAndDestroy, run: r.restoreBackup},
	}
	if b.gigabytes > 0 {
		return r.measure(ctx, b, int64(b.gigabytes*1e9), r.loadMixed, steps)
	}

	steps = append(steps,
		largeStep{name: "export", run: r.exportRDB},
		largeStep{name: "start from an RDB file", prepare: r.compareAndDestroy, run: r.startFromRDB})
	return r.measure(ctx, b, max(int64(b.keys)*smallKeyMemory, 100e6), r.loadSmallKeys, steps)
}

// measure starts a node, fills the node with about size bytes, runs the steps, and verifies the data.
func (r *largeRun) measure(ctx context.Context, b *bench, size int64, fill func(context.Context) error,
	steps []largeStep) (err error) {
	peaks, stopPeaks := startPeaks()
	defer stopPeaks()
	maxmemory := size * 100 / largeFullPercent
	r.lifecycle = lifecycle{b: b, data: &dataset{bytes: int(size)}, stopWriters: func() {}, stepTimeMax: b.limit,
		limit: plannedMemory(maxmemory), diskLimit: 4*size + 1e9}
	r.testCluster = testCluster{fleet: b.fleet, peaks: peaks, waits: &waits{},
		directives: []string{"--maxmemory", strconv.FormatInt(maxmemory, 10), "--enable-debug-command", "yes"}}
	if r.backups, err = b.fleet.Dir(); err != nil {
		return err
	}
	defer func() {
		err = errors.Join(r.exceeded, err, r.destroy(), os.RemoveAll(r.backups))
		b.failed = errors.Join(b.failed, err)
	}()

	for _, step := range append([]largeStep{{"load", r.startFirst, fill}}, steps...) {
		if err := r.observe(ctx, step); err != nil {
			b.say("%s", r.logs())
			return fmt.Errorf("%s: %w", step.name, err)
		}
	}

	if err := r.data.verify(ctx, r.running[len(r.running)-1].Addr); err != nil {
		return err
	}
	return r.compareDigests(ctx)
}

// observe runs a step, and reports the longest wait of a request during the step and its aftermath.
func (r *largeRun) observe(ctx context.Context, step largeStep) error {
	if step.prepare != nil {
		// A digest blocks the latency probes. The pause lets those probes finish, and take discards their waits.
		if err := errors.Join(step.prepare(ctx), pause(ctx, time.Second)); err != nil {
			return err
		}
		r.waits.take()
	}

	err := r.step(ctx, step.name, func(ctx context.Context) ([]*member, error) { return nil, step.run(ctx) })
	if err != nil {
		return err
	}
	if err := errors.Join(pause(ctx, largeAftermath), r.healthy(ctx), pause(ctx, 5*probeInterval)); err != nil {
		return err
	}

	wait, node := r.waits.take()
	r.b.row(report.Row{Name: step.name + ": longest wait", Value: millis(wait), Unit: "ms", Ours: node,
		Goal: atMost(millis(largeWaitMax), 0)})
	if wait > largeWaitMax {
		r.b.say("%s", r.logs())
		r.exceeded = errors.Join(r.exceeded, fmt.Errorf("%s: a request waited for %v at %s", step.name, wait, node))
	}
	return nil
}

// underWrites returns a function that does the work while clients write, and records an election as a failure.
func (r *largeRun) underWrites(work func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		leader, err := r.leader(ctx)
		if err != nil {
			return err
		}
		before := leader.Term(ctx)
		if len(r.running) == 1 {
			before++ // A single node begins a new term when its first peer appears (cluster/single_node.go).
		}

		r.stopWriters = r.data.startWriters(ctx, r.addrs(), r.fail)
		if err := work(ctx); err != nil {
			return err
		}

		if after := leader.Term(ctx); after > before {
			r.b.say("%s", r.logs())
			r.exceeded = errors.Join(r.exceeded, fmt.Errorf("an election raised the term from %d to %d", before, after))
		}
		return nil
	}
}

// compareDigests checks that all running nodes have the digest of the first comparison. A digest blocks its node, and
// can therefore cause an election.
func (r *largeRun) compareDigests(ctx context.Context) error {
	for _, m := range r.running {
		if err := r.healthy(ctx); err != nil {
			return err
		}
		digest, err := m.Ask(ctx, "DEBUG", "DIGEST")
		if err != nil {
			return fmt.Errorf("asking %s for its digest: %w", m.name, err)
		}
		r.b.say("    digest of %s: %s", m.name, digest)

		if r.digest != "" && digest != r.digest {
			return fmt.Errorf("%s has the digest %s instead of %s", m.name, digest, r.digest)
		}
		r.digest = digest
	}
	return nil
}

// compareAndDestroy verifies the node, and then frees its memory and its disk space for a successor.
func (r *largeRun) compareAndDestroy(ctx context.Context) error {
	return errors.Join(r.compareDigests(ctx), r.destroy())
}

func (r *largeRun) startFirst(ctx context.Context) error {
	m, err := r.newMember()
	if err != nil {
		return err
	}
	return r.startAndAwait(ctx, m)
}

func (r *largeRun) startAndAwait(ctx context.Context, m *member) error {
	if err := r.start(m); err != nil {
		return err
	}
	return r.healthy(ctx)
}

func (r *largeRun) loadMixed(ctx context.Context) error {
	r.data = newDataset(r.data.bytes)
	r.data.rate = largeWriteRate
	if err := r.data.load(ctx, &r.running[0].Server); err != nil {
		return err
	}
	return r.finishLoad(ctx)
}

func (r *largeRun) loadSmallKeys(ctx context.Context) error {
	if err := load.Fill(ctx, r.running[0].Addr, r.b.keys, smallValueBytes); err != nil {
		return err
	}
	return r.finishLoad(ctx)
}

// finishLoad reports the size of the data, and waits for a snapshot that the load has caused, which would otherwise
// count towards the next step.
func (r *largeRun) finishLoad(ctx context.Context) error {
	m := r.running[0]
	bytes, errBytes := countedMemory(ctx, &m.Server)
	keys, errKeys := keyCount(ctx, m.Addr)
	if err := errors.Join(errBytes, errKeys); err != nil {
		return err
	}

	r.b.row(report.Row{Name: "data", Value: float64(bytes) / megabyte, Unit: "MB", Ours: fmt.Sprintf("%d keys", keys)})
	return awaitCompactions(ctx, []*server.Server{&m.Server})
}

func (r *largeRun) growToThree(ctx context.Context) error {
	for len(r.running) < 3 {
		if _, err := r.add(); err != nil {
			return err
		}
	}
	return r.healthy(ctx)
}

func (r *largeRun) writeSnapshot(ctx context.Context) error {
	_, err := r.running[0].Ask(ctx, "RAFT", "SNAPSHOT", "NOW")
	return err
}

func (r *largeRun) backupPath() string { return filepath.Join(r.backups, "backup") }
func (r *largeRun) rdbPath() string    { return filepath.Join(r.backups, "dump.rdb") }

func (r *largeRun) writeBackup(ctx context.Context) error {
	return r.tool(ctx, r.backupPath(), "backup", "--from", r.running[0].Addr, r.backupPath())
}

func (r *largeRun) deleteBackup(context.Context) error { return os.RemoveAll(r.backupPath()) }

// replaceFollower kills a follower, adds an empty node, and then removes the follower from the cluster.
func (r *largeRun) replaceFollower(ctx context.Context) error {
	leader, lost := r.running[0], r.running[1]
	id := lost.Raft(ctx)["node_id"]
	if err := r.kill(lost); err != nil {
		return err
	}

	successor, err := r.add()
	if err != nil {
		return err
	}
	if err := r.awaitApplied(ctx, successor, leader); err != nil {
		return err
	}

	if err := r.removeKilled(ctx, leader, id); err != nil {
		return err
	}
	return r.healthy(ctx)
}

// restartLast kills and starts the last running member, which is a follower unless the member is alone.
func (r *largeRun) restartLast(ctx context.Context) error {
	m := r.running[len(r.running)-1]
	if err := r.kill(m); err != nil {
		return err
	}
	return r.startAndAwait(ctx, m)
}

func (r *largeRun) restoreBackup(ctx context.Context) error {
	m, err := r.newMember()
	if err != nil {
		return err
	}
	if err := r.tool(ctx, m.dataDir(), "restore", r.backupPath(), "--dir", m.dataDir()); err != nil {
		return err
	}
	return r.startAndAwait(ctx, m)
}

func (r *largeRun) exportRDB(ctx context.Context) error {
	return r.tool(ctx, "", "export", r.rdbPath(), "--from", r.running[0].Addr)
}

func (r *largeRun) startFromRDB(ctx context.Context) error {
	m, err := r.newMember()
	if err != nil {
		return err
	}
	if err := os.Mkdir(m.dataDir(), 0o700); err != nil {
		return err
	}
	if err := os.Rename(r.rdbPath(), filepath.Join(m.dataDir(), "dump.rdb")); err != nil {
		return err
	}
	return r.startAndAwait(ctx, m)
}
