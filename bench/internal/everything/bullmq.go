package everything

import (
	"bufio"
	"bytes"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"net"
	"os/exec"

	"github.com/laurocaetano/foxtail/bench/server"
)

//go:embed bullmq.js
var bullProgram string

const bullJobs = 1000 // jobs per measured round

// bullRow is a BullMQ benchmark case: the measured phase ("add" or "process") and the job size in bytes.
type bullRow struct {
	name, phase string
	bytes       int
}

var bullRows = []bullRow{
	{"BullMQ: add, job of 100 B", "add", 100},
	{"BullMQ: add, job of 10 kB", "add", 10_000},
	{"BullMQ: process to completion, job of 100 B", "process", 100},
	{"BullMQ: process to completion, job of 10 kB", "process", 10_000},
}

// runBullMQ measures the CPU time per job. The row is skipped if Node.js or the library is missing.
func (r *runner) runBullMQ(ctx context.Context, row bullRow, result *Result) error {
	if _, err := exec.LookPath("node"); err != nil {
		result.Note = "skipped: node is not on the PATH"
		return nil
	}
	if exec.CommandContext(ctx, "node", "-e", `require.resolve("bullmq"); require.resolve("ioredis")`).Run() != nil {
		result.Note = "skipped: NODE_PATH names no node_modules directory with bullmq and ioredis"
		return nil
	}

	servers := r.servers()
	for _, s := range servers {
		if _, err := s.Ask(ctx, "FLUSHALL", "SYNC"); err != nil {
			return err
		}
	}

	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	var messages bytes.Buffer
	node := exec.CommandContext(ctx, "node", "-e", bullProgram)
	node.Stderr = &messages
	orders, err := node.StdinPipe()
	if err != nil {
		return err
	}
	output, err := node.StdoutPipe()
	if err != nil {
		return err
	}
	if err := node.Start(); err != nil {
		return err
	}

	answers := bufio.NewReader(output)
	cycle := func(side int) (float64, error) { return row.cycle(servers[side], orders, answers) }
	for side := 0; side < len(servers) && err == nil; side++ {
		_, err = cycle(side) // loads the scripts, and warms up
	}
	if err == nil {
		err = r.alternate(len(servers), result, cycle)
	}

	if err = errors.Join(err, orders.Close(), node.Wait()); err != nil {
		return fmt.Errorf("%w: %s", err, &messages)
	}
	return nil
}

// cycle adds jobs and processes them, and returns the seconds of CPU time per job in the row's phase.
func (row bullRow) cycle(s *server.Server, orders io.Writer, answers *bufio.Reader) (seconds float64, err error) {
	_, port, err := net.SplitHostPort(s.Addr)
	if err != nil {
		return 0, err
	}
	for _, phase := range []string{"add", "process"} {
		before, err := s.SettledCPU()
		if err != nil {
			return 0, err
		}
		if _, err := fmt.Fprintln(orders, port, phase, bullJobs, row.bytes); err != nil {
			return 0, err
		}
		if _, err := answers.ReadString('\n'); err != nil {
			return 0, err
		}
		after, err := s.SettledCPU()
		if err != nil {
			return 0, err
		}
		if phase == row.phase {
			seconds = (after - before).Seconds() / bullJobs
		}
	}
	return seconds, nil
}
