package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/everything"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

const everythingFile = "everything.txt"

// everythingOptions are the flags of the measurement of every data command. Zero values stand for the defaults.
type everythingOptions struct {
	reference, rows string
	rounds, keys    int
	reading         time.Duration
}

// measureEverything measures the CPU time of every data command, prints the results, and writes them to
// everythingFile.
//
// Some low ratios follow from the design: a small vector set has no graph, so VLINKS searches for the neighbours, and
// RESTORE and the loading of an RDB file validate every value.
func measureEverything(ctx context.Context, b *bench) (err error) {
	defer func() { b.failed = errors.Join(b.failed, err) }()
	opt := everything.Options{
		Fleet: b.fleet, Rounds: cmp.Or(b.everything.rounds, 3),
		Reading:  cmp.Or(b.everything.reading, 30*time.Millisecond),
		Progress: func(line string) { b.say("    %s", line) },
	}
	if opt.Rows, err = regexp.Compile(b.everything.rows); err != nil {
		return err
	}

	opt.Reference = b.everything.reference
	if b.alone {
		opt.Reference = ""
	} else if opt.Reference == "" && b.redis {
		opt.Reference = "redis-server"
	} else if filepath.Base(opt.Reference) != opt.Reference && opt.Reference != "" {
		if opt.Reference, err = filepath.Abs(opt.Reference); err != nil { // servers start in their own directories
			return err
		}
	}

	table, err := everything.Run(ctx, opt)
	if table == nil {
		return err
	}
	text := fmt.Sprintf("%s; %s\nMedians of %d pairs of readings of %s\n%s", time.Now().UTC().Format(time.DateOnly),
		server.Describe(), opt.Rounds, opt.Reading, table)
	fmt.Print(text)

	for _, r := range table.Results {
		baseline := redis
		if r.Plain {
			baseline = "plain request"
		}
		if r.Err == nil && r.Ratio > 0 {
			b.sample(r.Name, baseline, metric{"ratio", "", r.Ratio})
		}
	}

	if mean, worst, count := table.Summary(); count > 0 {
		b.row(report.Row{Name: fmt.Sprintf("geometric mean of %d rows", count), Value: mean, Unit: "x",
			Goal: atLeast(1.15, 0)})
		b.row(report.Row{Name: "worst row: " + worst.Name, Value: worst.Ratio, Unit: "x", Goal: atLeast(0.6, 0)})
	}

	return errors.Join(err, table.Err(), os.MkdirAll(b.out, 0o755),
		os.WriteFile(filepath.Join(b.out, everythingFile), []byte(text), 0o644))
}
