package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/applications"
	"github.com/laurocaetano/foxtail/bench/report"
)

// copyTimes measures the operations that copy all data of durable nodes, without any other load.
type copyTimes struct {
	testCluster
	b           *bench
	backup, rdb string // paths of the two copies of the data
	bytes, keys int64  // size of the data; the bytes are those that count against maxmemory
}

// measurePerGigabyte measures the seconds per gigabyte of a restart, a new member, a restore and an import. The data is
// that of the application workloads, because the time depends on the number of keys, and most bytes of the lifecycle
// benchmark are in a few large values.
func measurePerGigabyte(ctx context.Context, b *bench) (err error) {
	dir, err := b.fleet.Dir()
	if err != nil {
		return err
	}
	peaks, stopPeaks := startPeaks()
	defer stopPeaks()

	data := applications.Mixed(2 * cmp.Or(b.everything.keys, 1_000_000))
	t := &copyTimes{
		testCluster: testCluster{fleet: b.fleet, peaks: peaks, directives: data.Directives()},
		b:           b, backup: filepath.Join(dir, "backup"), rdb: filepath.Join(dir, "export.rdb"),
	}
	defer func() { err = errors.Join(err, t.destroy(), os.RemoveAll(dir)) }()
	if err := t.load(ctx, data); err != nil {
		return fmt.Errorf("loading the data: %w", err)
	}

	for _, operation := range []struct {
		name         string
		prepare, run func(context.Context) error
	}{
		{"restart", t.killNode, t.restart},
		{"new member", t.healthy, t.join},
		{"restore", func(context.Context) error { return t.destroy() }, t.restore},
		{"import", t.startEmptyCluster, t.importRDB},
	} {
		if err := operation.prepare(ctx); err != nil {
			return fmt.Errorf("preparing the %s: %w", operation.name, err)
		}
		if err := t.time(ctx, operation.name, operation.run); err != nil {
			b.row(report.Row{Name: operation.name, Err: err})
			b.say("%s", t.logs())
		}
	}
	return nil
}

// load starts one node with the data and a current snapshot, and makes the backup and the RDB file.
func (t *copyTimes) load(ctx context.Context, data applications.DataSet) error {
	m, err := t.add()
	if err == nil {
		err = t.healthy(ctx)
	}
	if err == nil {
		err = data.Load(ctx, m.Addr)
	}
	if err == nil {
		t.bytes, err = countedMemory(ctx, &m.Server)
	}
	if err == nil {
		t.keys, err = keyCount(ctx, m.Addr)
	}
	if err == nil {
		_, err = m.Ask(ctx, "RAFT", "SNAPSHOT", "NOW")
	}
	if err == nil {
		err = t.tool(ctx, "", "backup", "--from", m.Addr, t.backup)
	}
	if err != nil {
		return err
	}
	t.b.sample("data", foxtail, metric{"size", "MB", float64(t.bytes) / megabyte}, metric{"keys", "", float64(t.keys)})
	return t.tool(ctx, "", "export", t.rdb, "--from", m.Addr)
}

// time runs and reports an operation. The operation lasts until every running node serves all keys.
func (t *copyTimes) time(ctx context.Context, name string, run func(context.Context) error) error {
	began := time.Now()
	if err := run(ctx); err != nil {
		return err
	}
	for _, m := range t.running {
		keys, err := keyCount(ctx, m.Addr)
		if err != nil {
			return fmt.Errorf("%s: %w", m.name, err)
		}
		if keys != t.keys {
			return fmt.Errorf("%s has %d keys instead of %d", m.name, keys, t.keys)
		}
	}
	seconds := time.Since(began).Seconds()
	perGigabyte := seconds / (float64(t.bytes) / 1e9)
	t.b.sample(name, foxtail, metric{"per gigabyte", "s", perGigabyte},
		metric{"per million keys", "s", seconds / (float64(t.keys) / 1e6)})
	t.b.row(report.Row{Name: name, Value: perGigabyte, Unit: "s/GB",
		Ours: fmt.Sprintf("%.1f s for %.0f MB in %d keys", seconds, float64(t.bytes)/megabyte, t.keys)})
	return nil
}

func (t *copyTimes) killNode(context.Context) error { return t.kill(t.all[0]) }

func (t *copyTimes) restart(ctx context.Context) error {
	if err := t.start(t.all[0]); err != nil {
		return err
	}
	return t.healthy(ctx)
}

func (t *copyTimes) join(ctx context.Context) error {
	m, err := t.add()
	if err == nil {
		err = t.awaitApplied(ctx, m, t.running[0])
	}
	if err != nil {
		return err
	}
	return t.await(ctx, m.name+" to serve clients", func() bool { return isServing(m.Raft(ctx)) })
}

func (t *copyTimes) restore(ctx context.Context) error {
	m, err := t.newMember()
	if err == nil {
		err = t.tool(ctx, "", "restore", t.backup, "--dir", m.dataDir())
	}
	if err == nil {
		err = t.start(m)
	}
	if err != nil {
		return err
	}
	return t.healthy(ctx)
}

// startEmptyCluster replaces the running nodes by a new cluster of three empty nodes. The first node is the leader.
func (t *copyTimes) startEmptyCluster(ctx context.Context) error {
	t.directives = append(t.directives, patientElections...)
	err := t.destroy()
	if err == nil {
		_, err = t.add()
	}
	if err == nil {
		err = t.healthy(ctx)
	}
	for err == nil && len(t.running) < 3 {
		_, err = t.add()
	}
	if err == nil {
		err = t.healthy(ctx)
	}
	if err == nil {
		_, err = t.leader(ctx)
	}
	return err
}

func (t *copyTimes) importRDB(ctx context.Context) error {
	leader := t.running[0]
	if err := t.tool(ctx, "", "import", t.rdb, "--to", leader.Addr); err != nil {
		return err
	}
	return errors.Join(t.awaitApplied(ctx, t.running[1], leader), t.awaitApplied(ctx, t.running[2], leader))
}
