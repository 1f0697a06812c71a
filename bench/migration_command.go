package main

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os/exec"
	"time"

	"github.com/laurocaetano/foxtail/bench/load"
	"github.com/laurocaetano/foxtail/bench/report"
)

const (
	migrateWritesPerSecond = 3000
	firstWriteKey          = "first write"
)

// measureMigrateCommand moves the keys of a Redis into three durable nodes with foxtail migrate, while clients write.
// For comparison, foxtail import first copies the same Redis under the same load.
func measureMigrateCommand(ctx context.Context, b *bench) error {
	redis, err := b.fleet.StartRedisBinary(ctx, cmp.Or(b.everything.reference, "redis-server"))
	if err != nil {
		return err
	}
	if err := load.Each(ctx, redis.Addr, b.keys, migratedKey); err != nil {
		return err
	}
	m := &migration{bench: b, redis: redis, load: startMigrationLoad(ctx, redis.Addr, migrateWritesPerSecond)}
	defer m.load.stop()

	for _, step := range []func(context.Context) error{m.replaceCluster, m.timeImport, m.replaceCluster, m.timeMigrate} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// replaceCluster kills any nodes, and starts three empty ones.
func (m *migration) replaceCluster(ctx context.Context) (err error) {
	for _, n := range m.nodes {
		if err := n.Kill(); err != nil {
			return err
		}
	}
	m.nodes, err = m.fleet.StartThree(ctx, patientElections...)
	return err
}

func (m *migration) timeImport(ctx context.Context) error {
	run, err := m.runTool(ctx, "import")
	if err != nil {
		return err
	}
	m.reportFigure("import", metric{"duration", "s", run.duration.Seconds()}, report.Goal{})
	return nil
}

// timeMigrate runs the migration, and reports its figures. The clients stay paused from the cutover until both sides
// have been compared, so one write to the cluster stands for the clients' first write there.
func (m *migration) timeMigrate(ctx context.Context) error {
	resume := m.load.pause()
	began, writesBefore := time.Now(), m.load.acknowledged()
	resume()

	run, err := m.runTool(ctx, "migrate", "--cutover")
	if err != nil {
		return err
	}
	if run.firstPass == 0 {
		return fmt.Errorf("foxtail migrate has not printed %q:\n%s", afterFirstPass, &run.output)
	}
	defer m.load.pause()()
	if _, err := m.nodes[0].Ask(ctx, "SET", firstWriteKey, "1"); err != nil {
		return err
	}
	fencedAt := m.load.idleSince()
	pause := time.Since(fencedAt)
	writeRate := float64(m.load.acknowledged()-writesBefore) / fencedAt.Sub(began).Seconds()

	m.reportFigure("migrate", metric{"first pass", "s", run.firstPass.Seconds()}, report.Goal{})
	m.reportFigure("migrate", metric{"duration", "s", run.duration.Seconds()}, report.Goal{})
	m.reportFigure("migrate", metric{"write rate", "/s", writeRate}, report.Goal{})
	m.reportFigure("migrate", metric{"pause", "s", pause.Seconds()}, atMost(2, 0))
	m.reportFigure("migrate", metric{"peak memory", "MB", float64(run.peakBytes) / megabyte}, atMost(200, 0))
	return m.verifyMigration(ctx)
}

// verifyMigration reports the duration of the comparison, and fails if the cluster differs from the fenced Redis.
// REQUIRES: the clients are paused.
func (m *migration) verifyMigration(ctx context.Context) error {
	if _, err := m.nodes[0].Ask(ctx, "DEL", firstWriteKey); err != nil {
		return err
	}
	began := time.Now()
	if err := m.compareKeys(ctx); err != nil {
		return err
	}
	m.reportFigure("import --verify", metric{"duration", "s", time.Since(began).Seconds()}, report.Goal{})

	m.load.use(m.nodes...)
	return m.reportLostWrites(ctx)
}

// reportFigure records a figure of a command for the table and for the benchmark page.
func (m *migration) reportFigure(command string, figure metric, goal report.Goal) {
	m.sample(command, foxtail, figure)
	m.row(report.Row{Name: "foxtail " + command + ": " + figure.name, Value: figure.value, Unit: figure.unit, Goal: goal})
}

// afterFirstPass starts the line that foxtail migrate prints when it has copied every key once.
const afterFirstPass = "first pass:"

// toolRun is the output and the cost of a command that copies or compares the data.
type toolRun struct {
	output    bytes.Buffer
	began     time.Time
	firstPass time.Duration // 0 unless the command has printed afterFirstPass
	duration  time.Duration
	peakBytes int64 // of resident memory
}

// Write implements io.Writer.
func (r *toolRun) Write(text []byte) (int, error) {
	n, err := r.output.Write(text)
	if r.firstPass == 0 && bytes.Contains(r.output.Bytes(), []byte(afterFirstPass)) {
		r.firstPass = time.Since(r.began)
	}
	return n, err
}

// runTool runs a subcommand of foxtail from Redis to the cluster's leader.
func (m *migration) runTool(ctx context.Context, subcommand string, flags ...string) (*toolRun, error) {
	peaks, stopPeaks := startPeaks()
	defer stopPeaks()

	args := append([]string{subcommand, "redis://" + m.redis.Addr, "--to", m.nodes[0].Addr}, flags...)
	cmd := exec.CommandContext(ctx, m.fleet.Foxtail, args...)
	run := &toolRun{began: time.Now()}
	cmd.Stdout, cmd.Stderr = run, run
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	peaks.watch(subcommand, cmd.Process.Pid, "")
	errExit := cmd.Wait()
	run.duration = time.Since(run.began)

	memory, _, errPeaks := peaks.take()
	if err := errors.Join(errExit, errPeaks); err != nil {
		return nil, fmt.Errorf("foxtail %s: %w\n%s", subcommand, err, &run.output)
	}
	run.peakBytes = memory[subcommand]
	return run, nil
}
