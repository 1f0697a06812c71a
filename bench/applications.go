package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/applications"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

// deployment is a way to run Foxtail and Redis for the application workloads.
type deployment struct {
	name              string
	start             func(ctx context.Context, directives ...string) ([]contender, error)
	rowGoal, meanGoal report.Goal
}

// measureApplications compares the CPU time of application workloads with Redis', on one node and on three. A failed
// workload makes the program exit with an error, after the other workloads have run.
//
// The figures are those of a steady state. All servers have a maxmemory, and the workloads of a data set run one after
// another on the same servers, so that garbage and the log accumulate. A figure is a total over all rounds, because a
// median would drop the round that has a garbage collection.
func measureApplications(ctx context.Context, b *bench) (err error) {
	defer func() { b.failed = errors.Join(b.failed, err) }()
	chosen, err := regexp.Compile(b.everything.rows)
	if err != nil {
		return err
	}

	matches := 0
	for _, d := range []deployment{
		{"one node", b.singles, atLeast(0.6, 0), atLeast(1.25, 0)},
		{name: "three nodes", start: b.triplesWithoutSnapshots},
	} {
		logSum, count := 0.0, 0
		for set := range b.dataSets() {
			rows, failure := b.measureDataSet(ctx, d, set, chosen)
			err = errors.Join(err, failure, b.fleet.Stop())
			if ctx.Err() != nil {
				return ctx.Err()
			}

			for _, row := range rows {
				matches++
				// Only ratios enter the geometric mean. Without Redis, a row has an absolute time instead.
				if row.Unit == "x" {
					logSum, count = logSum+math.Log(row.Value), count+1
				}
			}
		}

		if count > 0 {
			b.row(report.Row{Name: fmt.Sprintf("%s: geometric mean of %d rows", d.name, count),
				Value: math.Exp(logSum / float64(count)), Unit: "x", Goal: d.meanGoal})
		}
	}

	if matches == 0 && err == nil {
		return fmt.Errorf("no row matches %s", chosen)
	}
	return err
}

// triplesWithoutSnapshots starts durable servers that never compact their logs. A row is shorter than the interval
// between snapshots, so a snapshot of all data would be charged to one side of an arbitrary row.
func (b *bench) triplesWithoutSnapshots(ctx context.Context, directives ...string) ([]contender, error) {
	return b.triples(ctx, slices.Concat(directives, []string{"--auto-aof-rewrite-min-size", "1000gb"})...)
}

// dataSets returns new data sets. They have their full size even without -full, because data that fits into the CPU
// cache gives other ratios.
func (b *bench) dataSets() []applications.DataSet {
	return applications.DataSets(cmp.Or(b.everything.keys, 1_000_000))
}

// measureDataSet measures the chosen workloads of one data set on new servers, and returns the rows that succeeded.
func (b *bench) measureDataSet(ctx context.Context, d deployment, set int, chosen *regexp.Regexp) (
	rows []report.Row, failures error) {
	copies := []applications.DataSet{b.dataSets()[set], b.dataSets()[set]} // one for each contender
	var all []contender
	for i, w := range copies[0].Workloads {
		name := d.name + ": " + w.Name
		if !chosen.MatchString(name) {
			continue
		}

		// The servers start with the first chosen workload, so that an unused data set is never loaded.
		if all == nil {
			var err error
			if all, err = b.startLoaded(ctx, d, copies[0]); err != nil {
				return nil, fmt.Errorf("preparing %s: %w", name, err)
			}
		}

		leader, err := leaderOf(ctx, all[0].servers)
		if err != nil {
			return rows, errors.Join(failures, err)
		}
		all[0].addr = leader.Addr

		var sides []side
		for j, who := range all {
			own := copies[j].Workloads[i]
			sides = append(sides, side{
				contender: who, prepare: own.Prepare, operation: own.Operation, background: watchBackground(ctx, who),
			})
		}
		out, err := b.repeat(ctx, name, applications.Clients, sides...)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", name, err))
			continue
		}

		// The figure for all rounds together replaces cpuRow's median. That figure is Foxtail's CPU microseconds per
		// operation or, with Redis, the ratio of the CPU times.
		row := out.cpuRow(name, d.rowGoal, sides...)
		ourRate, ourCPU := out.overall(all[0])
		row.Value = ourCPU / 1000
		if len(all) > 1 {
			theirRate, theirCPU := out.overall(all[1])
			row.Value = theirCPU / ourCPU
			b.sample(name, foxtail, metric{"CPU ratio", "", row.Value},
				metric{"throughput ratio", "", ourRate / theirRate})
		}

		rows = append(rows, row)
		b.row(row)
	}
	return rows, failures
}

// startLoaded starts the servers of a deployment, loads a data set, and records the size of the data.
func (b *bench) startLoaded(ctx context.Context, d deployment, set applications.DataSet) ([]contender, error) {
	began := time.Now()
	all, err := d.start(ctx, append(set.Directives(), patientElections...)...)
	if err != nil {
		return nil, err
	}
	err = inParallel(all, func(who contender) error { return errors.Join(set.Load(ctx, who.addr), quiesce(ctx, who)) })
	if err != nil {
		return nil, err
	}
	used, err := countedMemory(ctx, all[0].servers[0])
	if err != nil {
		return nil, err
	}
	b.sample(d.name+": "+set.Name, foxtail, metric{"data", "MB", float64(used) / megabyte},
		metric{"maxmemory", "MB", float64(set.MaxMemory) / megabyte})
	b.say("    %s: %.0f MB loaded in %s; Foxtail is process %d", set.Name, float64(used)/megabyte,
		time.Since(began).Round(time.Second), all[0].processes[0].PID())
	return all, nil
}

// overall returns the operations per second and the CPU time per operation of all rounds together, which have the same
// length.
func (r readings) overall(who contender) (rate, cpu float64) {
	rates := r.of(who, throughput)
	for i, perOperation := range r.of(who, serverCPU) {
		rate += rates[i]
		cpu += rates[i] * perOperation
	}
	return rate / float64(len(rates)), cpu / rate
}

// watchBackground returns a function that counts the garbage collections and the snapshots of all servers of a
// contender since the function's previous call. For Redis, the snapshots are rewrites of the AOF.
func watchBackground(ctx context.Context, who contender) func() ([]metric, error) {
	// Foxtail's INFO does not count snapshots, but each snapshot is a file with a new name.
	pattern := "snap-*[0-9a-f]" // an unfinished file has a suffix
	if who.name == redis {
		pattern = "appendonlydir/*.base.*"
	}

	seen := map[string]bool{}
	lastCollections := make([]int, len(who.servers))
	return func() ([]metric, error) {
		var snapshots, collections int
		for i, s := range who.servers {
			files, err := filepath.Glob(filepath.Join(s.Dir(), pattern))
			if err != nil {
				return nil, err
			}
			for _, file := range files {
				if !seen[file] {
					snapshots++
				}
				seen[file] = true
			}

			if who.name == redis {
				continue
			}
			total, err := garbageCollections(ctx, s)
			if err != nil {
				return nil, err
			}
			collections += total - lastCollections[i]
			lastCollections[i] = total
		}
		return []metric{{"snapshots", "", float64(snapshots)}, {"collections", "", float64(collections)}}, nil
	}
}

var collectionCount = regexp.MustCompile(`collections (\d+)`)

// garbageCollections returns the number of garbage collections since the start of a node.
func garbageCollections(ctx context.Context, node *server.Server) (int, error) {
	text, err := node.Ask(ctx, "MEMORY", "MALLOC-STATS")
	if err != nil {
		return 0, err
	}
	match := collectionCount.FindStringSubmatch(text)
	if match == nil {
		return 0, fmt.Errorf("MEMORY MALLOC-STATS lacks the number of collections: %q", text)
	}
	return strconv.Atoi(match[1])
}
