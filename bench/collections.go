package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/sizes"
	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
)

const collectionsFile = "collections.txt"

// measureCollections prints the resident memory of each type at several sizes, and writes it to a file of its own.
func measureCollections(ctx context.Context, b *bench) error {
	chosen, err := regexp.Compile(b.everything.rows)
	if err != nil {
		return err
	}

	text := fmt.Sprintf("%s; %s\n", time.Now().UTC().Format(time.DateOnly), server.Describe())
	var others [2]string // the binaries of Redis and Valkey; empty if absent
	for i, program := range []string{cmp.Or(b.everything.reference, "redis-server"), "valkey-server"} {
		if version, ok := server.Installed(program); ok && !b.alone {
			if others[i], err = filepath.Abs(exec.Command(program).Path); err != nil {
				return err
			}
			text += version + "\n"
		}
	}
	text += "Resident bytes per key, and per element in parentheses. The ratio is Foxtail's memory to Redis'.\n\n" +
		"| Data | Elements | Foxtail | Redis | Valkey | Ratio |\n|---|---|---|---|---|---|\n"

	logSum, count := 0.0, 0
	for _, row := range sizes.Rows() {
		name := fmt.Sprintf("%s, %d", row.Name, row.Elements)
		if !chosen.MatchString(name) {
			continue
		}

		perKey, err := b.weighRow(ctx, row, others)
		if err := cmp.Or(b.fleet.Stop(), ctx.Err()); err != nil {
			return err
		}
		if err != nil { // for example, an older Redis has no field TTLs
			b.row(report.Row{Name: name, Err: err})
			continue
		}

		text += collectionLine(row, perKey)
		for i, who := range []string{foxtail, redis, "valkey"} {
			if perKey[i] > 0 {
				b.sample(name, who, metric{"resident", "bytes", perKey[i]})
			}
		}

		// The order in perKey is Foxtail, Redis, Valkey. Only Redis is a baseline for the ratio.
		var theirs []float64
		if others[0] != "" {
			theirs, logSum, count = perKey[1:2], logSum+math.Log(perKey[0]/perKey[1]), count+1
		}
		b.row(ratioRow(name, atMost(1.25, 0), "bytes", contender{}, perKey[:1], contender{name: redis}, theirs))
	}

	if count > 0 {
		mean := math.Exp(logSum / float64(count))
		text += fmt.Sprintf("\nGeometric mean of %d rows: %.2f\n", count, mean)
		b.row(report.Row{Name: "geometric mean", Value: mean, Unit: "x", Goal: atMost(1.0, 0)})
	}

	fmt.Print(text)
	return errors.Join(os.MkdirAll(b.out, 0o755),
		os.WriteFile(filepath.Join(b.out, collectionsFile), []byte(text), 0o644))
}

// weighRow loads the row's data into new processes of Foxtail, Redis and Valkey, and returns their resident bytes per
// key in that order. The result is 0 for a server whose binary path in others is empty.
func (b *bench) weighRow(ctx context.Context, row sizes.Row, others [2]string) (perKey [3]float64, err error) {
	var servers [3]*server.Server
	servers[0], err = b.fleet.StartFoxtail(ctx, "--appendonly", "no")
	for i, binary := range others {
		if err == nil && binary != "" {
			servers[1+i], err = b.fleet.StartRedisBinary(ctx, binary)
		}
	}
	if err != nil {
		return perKey, err
	}
	var running sync.WaitGroup
	var errs [3]error
	for i, s := range servers {
		if s != nil {
			running.Go(func() { perKey[i], errs[i] = row.Measure(ctx, s, b.size(80e6, 240e6)) })
		}
	}
	running.Wait()
	return perKey, errors.Join(errs[:]...)
}

func collectionLine(row sizes.Row, perKey [3]float64) string {
	line := fmt.Sprintf("| %s | %d |", row.Name, row.Elements)
	for _, bytes := range perKey {
		if bytes > 0 {
			line += fmt.Sprintf(" %.0f", bytes)
		}
		if bytes > 0 && row.Elements > 1 {
			line += fmt.Sprintf(" (%.1f)", bytes/float64(row.Elements))
		}
		line += " |"
	}
	if perKey[1] > 0 {
		line += fmt.Sprintf(" %.2f", perKey[0]/perKey[1])
	}
	return line + " |\n"
}
