package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
)

const (
	lifecycleFullPercent = 95 // the data's share of maxmemory
	megabyte             = 1e6
)

// lifecycle takes a nearly full cluster through the operations that copy all data, in one durability mode.
type lifecycle struct {
	testCluster
	b       *bench
	mode    string
	durable bool
	data    *dataset
	limit   int64 // maximum resident bytes allowed for each process
	backups string

	diskLimit   int64 // maximum bytes allowed for each directory; 0 for no limit
	stepTimeMax time.Duration

	fail        func(error) // ends the current step
	stopWriters func()
	exceeded    error // one error for each measurement above its limit so far
}

// lifecycleStep runs one step of the lifecycle benchmark, such as a join or a restore. It returns the nodes that
// received or loaded data, which the caller then verifies.
type lifecycleStep func(ctx context.Context) ([]*member, error)

// measureLifecycle runs joins, failover, backup, restore and restarts on a nearly full cluster. The whole run fails if
// a step fails, data is lost or peak memory exceeds the documented limit. The flag -size selects a run under the
// conditions of production instead (lifecycle_large.go).
func measureLifecycle(ctx context.Context, b *bench) error {
	if b.gigabytes > 0 {
		return measureLargeCluster(ctx, b)
	}

	size := b.size(200e6, 2e9)
	err := errors.Join(runLifecycle(ctx, b, "durable", size, true), runLifecycle(ctx, b, "in memory", size, false))
	b.failed = errors.Join(b.failed, err)
	return err
}

// runLifecycle takes a cluster with size bytes of data through each operational step, and checks its data and peak
// memory. The argument mode is the prefix of the rows' names.
func runLifecycle(ctx context.Context, b *bench, mode string, size int, durable bool) (err error) {
	maxmemory := int64(size) * 100 / lifecycleFullPercent
	l := &lifecycle{b: b, mode: mode, durable: durable, data: newDataset(size), stopWriters: func() {},
		limit: plannedMemory(maxmemory), stepTimeMax: time.Duration(b.size(5, 15)) * time.Minute}
	if l.backups, err = b.fleet.Dir(); err != nil {
		return err
	}

	peaks, stopPeaks := startPeaks()
	defer stopPeaks()
	l.testCluster = testCluster{fleet: b.fleet, peaks: peaks, directives: slices.Concat(
		[]string{"--maxmemory", strconv.FormatInt(maxmemory, 10)}, patientElections)}
	if !durable {
		l.directives = append(l.directives, "--appendonly", "no")
	}
	defer func() { err = errors.Join(l.exceeded, err, l.destroy(), os.RemoveAll(l.backups)) }()

	for _, step := range []struct {
		name string
		run  lifecycleStep
	}{
		{"load", l.load}, {"blob overwrites", l.overwriteBlobs}, {"join", l.join}, {"snapshot", l.snapshot},
		{"catch-up", l.catchUp}, {"leader kill", l.killLeader},
		{"backup", l.backup}, {"restore", l.restore}, {"rolling restart", l.rollingRestart},
	} {
		if step.name == "snapshot" && !durable {
			continue // an in-memory node makes a snapshot only for another node or a backup
		}
		if err := l.step(ctx, mode+", "+step.name, step.run); err != nil {
			b.say("%s, %s: %v\n%s", mode, step.name, err, l.logs())
			return fmt.Errorf("%s, %s: %w", mode, step.name, err)
		}
	}
	return nil
}

// plannedMemory returns the resident bytes that docs/operate/capacity.md plans for a node.
func plannedMemory(maxmemory int64) int64 { return maxmemory + maxmemory/4 + 128<<20 }

// step runs, reports and verifies one step. The verification is not part of the step's time and peaks.
func (l *lifecycle) step(ctx context.Context, name string, run lifecycleStep) error {
	ctx, cancel := context.WithTimeout(ctx, l.stepTimeMax)
	defer cancel()
	ctx, l.fail = context.WithCancelCause(ctx)

	l.peaks.reset()
	began, written := time.Now(), l.data.written.Load()
	changed, err := run(ctx)
	if err != nil {
		l.fail(err)
	}
	l.stopWriters()
	if err == nil {
		err = context.Cause(ctx)
	}
	took := time.Since(began)

	if err = errors.Join(err, l.reportPeaks(name)); err != nil {
		return err
	}
	l.b.row(report.Row{Name: name + ": time", Value: took.Seconds(), Unit: "s",
		Ours: fmt.Sprintf("%.0f MB overwritten", float64(l.data.written.Load()-written)/megabyte)})

	for _, m := range changed {
		if err := l.data.verify(ctx, m.Addr); err != nil {
			return fmt.Errorf("verifying %s: %w", m.name, errors.Join(err, context.Cause(ctx)))
		}
	}
	return nil
}

func (l *lifecycle) reportPeaks(step string) error {
	memory, disk, err := l.peaks.take()
	l.reportPeak(step+": peak memory", memory, l.limit)
	l.reportPeak(step+": peak disk", disk, l.diskLimit)
	return err
}

// reportPeak reports the bytes of each process, and records those above the limit. A limit of 0 allows any size.
func (l *lifecycle) reportPeak(name string, peaks map[string]int64, limit int64) {
	r := report.Row{Name: name, Unit: "MB"}
	if limit > 0 {
		r.Goal = atMost(float64(limit)/megabyte, 0)
	}

	var each []string
	for _, process := range slices.Sorted(maps.Keys(peaks)) {
		used := float64(peaks[process]) / megabyte
		r.Value = max(r.Value, used)
		each = append(each, fmt.Sprintf("%s: %.0f", process, used))
		if limit > 0 && peaks[process] > limit {
			l.exceeded = errors.Join(l.exceeded,
				fmt.Errorf("%s: %s used %.1f MB, and the limit is %.1f MB", name, process, used, r.Goal.Goal))
		}
	}

	r.Ours = strings.Join(each, ", ")
	l.b.row(r)
}

// write starts the writers at the leader, and returns the leader once writes are being acknowledged.
func (l *lifecycle) write(ctx context.Context) (*member, error) {
	leader, err := l.leader(ctx)
	if err != nil {
		return nil, err
	}
	l.stopWriters = l.data.startWriters(ctx, l.addrs(), l.fail)
	return leader, l.awaitWrites(ctx, 1<<20)
}

func (l *lifecycle) awaitWrites(ctx context.Context, bytes int64) error {
	want := l.data.written.Load() + bytes
	return l.await(ctx, "acknowledged writes", func() bool { return l.data.written.Load() >= want })
}

func (l *lifecycle) load(ctx context.Context) ([]*member, error) {
	m, err := l.add()
	if err == nil {
		err = l.healthy(ctx)
	}
	if err == nil {
		err = l.data.load(ctx, &m.Server)
	}
	return l.running, err
}

// join adds two empty nodes to a single node at the same time, and returns those two.
func (l *lifecycle) join(ctx context.Context) ([]*member, error) {
	_, err := l.write(ctx)
	for err == nil && len(l.running) < 3 {
		_, err = l.add()
	}
	if err != nil {
		return nil, err
	}
	return l.running[1:], l.healthy(ctx)
}

// catchUp lets a follower with old data return after the leader has compacted its log. An in-memory follower is
// suspended instead of killed, because it would otherwise return without data.
func (l *lifecycle) catchUp(ctx context.Context) ([]*member, error) {
	leader, err := l.write(ctx)
	if err != nil {
		return nil, err
	}
	// The call of write has moved the leader to index 0, so the other two members are followers.
	follower := l.running[2]
	before, err := follower.snapshots()
	if err != nil {
		return nil, err
	}

	leave, comeBack := l.kill, l.start
	if !l.durable {
		leave = func(m *member) error { return syscall.Kill(m.PID(), syscall.SIGSTOP) }
		comeBack = func(m *member) error { return syscall.Kill(m.PID(), syscall.SIGCONT) }
	}

	if err := leave(follower); err != nil {
		return nil, err
	}
	if err := l.compactLogs(ctx, leader, l.running[1]); err != nil {
		return nil, err
	}

	if err := comeBack(follower); err != nil {
		return nil, err
	}
	if err := l.awaitSnapshots(ctx, follower, len(before)+1); err != nil {
		return nil, err
	}
	return []*member{follower}, errors.Join(l.awaitApplied(ctx, follower, leader), l.healthy(ctx))
}

// compactLogs returns when the members have dropped the entries that an absent follower needs next.
func (l *lifecycle) compactLogs(ctx context.Context, members ...*member) error {
	const beyondSocketBuffers = 16 << 20
	if err := l.awaitWrites(ctx, beyondSocketBuffers); err != nil {
		return err
	}
	needed, err := infoNumber(ctx, &members[0].Server, "raft", "raft_commit_index")
	if err != nil {
		return err
	}

	for _, m := range members {
		for {
			first, err := infoNumber(ctx, &m.Server, "raft", "raft_first_index")
			if err == nil && first > needed {
				break
			}
			if err == nil {
				err = l.awaitWrites(ctx, 2*beyondSocketBuffers)
			}
			if err == nil && l.durable { // an in-memory node trims its log without a snapshot
				_, err = m.Ask(ctx, "RAFT", "SNAPSHOT", "NOW")
			}
			if err != nil {
				return fmt.Errorf("compacting the log of %s: %w", m.name, err)
			}
		}
	}
	return nil
}

// awaitSnapshots waits until m has begun to receive at least count snapshots since its first start.
func (l *lifecycle) awaitSnapshots(ctx context.Context, m *member, count int) error {
	var errLog error
	err := l.await(ctx, fmt.Sprintf("%s to receive snapshot %d", m.name, count), func() bool {
		var sizes []float64
		sizes, errLog = m.snapshots()
		return errLog != nil || len(sizes) >= count
	})
	return errors.Join(err, errLog)
}

// killLeader kills the leader while it sends a snapshot to a new node, which then replaces the leader. The receiver is
// a fourth node because three in-memory nodes do not tolerate the loss of the leader while one of them has no data.
func (l *lifecycle) killLeader(ctx context.Context) ([]*member, error) {
	if _, err := l.write(ctx); err != nil {
		return nil, err
	}
	receiver, err := l.add()
	if err == nil {
		err = l.awaitSnapshots(ctx, receiver, 1)
	}
	if err != nil {
		return nil, err
	}

	killed, err := l.leader(ctx)
	if err != nil {
		return nil, err
	}
	id := killed.Raft(ctx)["node_id"]
	if err := l.kill(killed); err != nil {
		return nil, err
	}

	leader, err := l.leader(ctx)
	if err == nil {
		err = l.awaitApplied(ctx, receiver, leader)
	}
	if err != nil {
		return nil, err
	}
	if err := l.removeKilled(ctx, leader, id); err != nil {
		return nil, err
	}

	sizes, err := receiver.snapshots()
	if err != nil {
		return nil, err
	}
	l.b.row(report.Row{Name: l.mode + ", leader kill: size of the snapshot", Value: sizes[0] / megabyte, Unit: "MB",
		Ours: fmt.Sprintf("%d transfers begun", len(sizes))})
	return []*member{leader, receiver}, l.healthy(ctx)
}

// removeKilled removes the killed one of four members.
func (l *lifecycle) removeKilled(ctx context.Context, leader *member, id string) error {
	var refusal error
	err := l.await(ctx, "the removal of the killed member", func() bool {
		if leader.Raft(ctx)["peers"] == "2" {
			return true
		}
		_, refusal = leader.Ask(ctx, "RAFT", "SERVER", "REMOVE", id) // refused during another membership change
		return refusal == nil
	})
	if err != nil {
		return errors.Join(err, refusal)
	}
	return nil
}

// backup copies the leader's data under writes. A second run adds the remaining writes, so that the restored cluster
// must have every acknowledged write.
func (l *lifecycle) backup(ctx context.Context) ([]*member, error) {
	leader, err := l.write(ctx)
	if err == nil {
		// The share has no goal, because a nearly full in-memory node must hold writes to stay within its memory.
		err = l.compareWrites(ctx, leader, "backup", report.Goal{}, func() error {
			return l.tool(ctx, l.backups, "backup", "--from", leader.Addr, l.backups)
		})
	}
	if err != nil {
		return nil, err
	}
	l.stopWriters()
	return []*member{leader}, l.tool(ctx, l.backups, "backup", "--from", leader.Addr, l.backups)
}

// restore replaces the cluster with a node that has the backup's data, which two nodes then join under writes. An
// in-memory node has no data directory, so the keys are restored into the running node.
func (l *lifecycle) restore(ctx context.Context) ([]*member, error) {
	if err := l.destroy(); err != nil {
		return nil, err
	}
	l.peaks.reset() // the peaks of the old cluster belong to the previous step
	m, err := l.newMember()
	if err == nil && l.durable {
		err = l.tool(ctx, m.dataDir(), "restore", l.backups, "--dir", m.dataDir())
	}
	if err == nil {
		err = l.start(m)
	}
	if err == nil {
		err = l.healthy(ctx)
	}
	if err == nil && !l.durable {
		err = l.tool(ctx, "", "restore", l.backups, "--keys", "*", "--to", m.Addr)
	}
	if err == nil {
		_, err = l.join(ctx)
	}
	return l.running, err
}

func (l *lifecycle) rollingRestart(ctx context.Context) ([]*member, error) {
	if _, err := l.write(ctx); err != nil {
		return nil, err
	}
	for _, m := range slices.Clone(l.running) {
		err := l.shutDown(ctx, m)
		if err == nil {
			err = l.start(m)
		}
		if err == nil {
			err = l.healthy(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	return l.running, nil
}
