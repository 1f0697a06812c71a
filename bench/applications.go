package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"regexp"

	"github.com/laurocaetano/foxtail/bench/internal/applications"
	"github.com/laurocaetano/foxtail/bench/report"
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
// Two costs limit the ratios of one node. Short exchanges are mostly kernel work, which both servers need: two thirds
// of the time for string sessions. And replacing a value that has a TTL updates the ordered indexes of keys and of
// expiry times, which Redis lacks: over a quarter of the time for recently written keys.
func measureApplications(ctx context.Context, b *bench) (err error) {
	defer func() { b.failed = errors.Join(b.failed, err) }()
	chosen, err := regexp.Compile(b.everything.rows)
	if err != nil {
		return err
	}
	matches := 0
	for _, d := range []deployment{
		{"one node", b.singles, atLeast(0.6, 0), atLeast(1.25, 0)}, {name: "three nodes", start: b.triples},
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
		if all == nil {
			var err error
			all, err = d.start(ctx, copies[0].Directives...)
			if err == nil {
				err = inParallel(all, func(who contender) error {
					return errors.Join(copies[0].Load(ctx, who.addr), quiesce(ctx, who))
				})
			}
			if err != nil {
				return nil, fmt.Errorf("preparing %s: %w", name, err)
			}
			b.say("    the data is loaded; Foxtail is process %d", all[0].processes[0].PID())
		}
		var sides []side
		for j, who := range all {
			own := copies[j].Workloads[i]
			sides = append(sides, side{contender: who, prepare: own.Prepare, operation: own.Operation})
		}
		out, err := b.repeat(ctx, name, applications.Clients, sides...)
		if err != nil {
			failures = errors.Join(failures, fmt.Errorf("%s: %w", name, err))
			continue
		}
		rows = append(rows, out.cpuRow(name, d.rowGoal, sides...))
		b.row(rows[len(rows)-1])
	}
	return rows, failures
}
