package everything

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Options configure a run.
type Options struct {
	Fleet     *server.Fleet
	Reference string         // the binary of the reference server; empty: no ratios
	Rows      *regexp.Regexp // chooses rows by name
	Rounds    int
	Reading   time.Duration // the CPU time that the slower server spends on one reading
	Progress  func(line string)
}

// runner holds the options, the two compared servers and the results of one call of Run.
type runner struct {
	Options
	ours, theirs *server.Server // theirs is nil without a reference
	table        *Table
}

// Run measures the chosen rows. A row that fails is reported in the table, and the run continues.
func Run(ctx context.Context, opt Options) (_ *Table, err error) {
	r := &runner{Options: opt, table: &Table{}}
	if r.ours, err = r.startOurs(ctx); err != nil {
		return nil, err
	}
	if opt.Reference != "" {
		var ok bool
		if r.table.Reference, ok = server.Installed(opt.Reference); !ok {
			return nil, fmt.Errorf("cannot run the reference server %s", opt.Reference)
		}
		if r.theirs, err = r.startTheirs(ctx); err != nil {
			return nil, err
		}
	}

	measure := func(name string, do func(result *Result) error) {
		if ctx.Err() == nil && opt.Rows.MatchString(name) {
			result := Result{Name: name}
			result.Err = do(&result)
			r.table.Results = append(r.table.Results, result)
			opt.Progress(result.line())
		}
	}

	for _, w := range workloads() {
		measure(w.name, func(result *Result) error { return r.compare(ctx, w, result) })
	}
	for _, file := range rdbFiles {
		measure(file.name, func(result *Result) error { return r.loadRDB(ctx, file, result) })
	}
	for _, row := range bullRows {
		measure(row.name, func(result *Result) error { return r.runBullMQ(ctx, row, result) })
	}

	if len(r.table.Results) == 0 {
		return nil, fmt.Errorf("no row matches %s", opt.Rows)
	}
	return r.table, ctx.Err()
}

func (r *runner) startOurs(ctx context.Context, directives ...string) (*server.Server, error) {
	return r.Fleet.StartFoxtail(ctx, append([]string{"--appendonly", "no"}, directives...)...)
}

func (r *runner) startTheirs(ctx context.Context, directives ...string) (*server.Server, error) {
	return r.Fleet.StartRedisBinary(ctx, r.Reference, directives...)
}

// compare measures the CPU time per operation of a workload on Foxtail and on its baseline, and stores both times in
// result.
func (r *runner) compare(ctx context.Context, w workload, result *Result) error {
	ours := &session{workload: w, server: r.ours}
	defer ours.close()
	value, err := ours.start(ctx, connections, nil)
	if err != nil {
		return err
	}
	sessions := []*session{ours}

	theirs := &session{workload: w, server: r.theirs}
	defer theirs.close()
	if w.plain != "" {
		// The baseline of this workload is a plain request to Foxtail itself, instead of the reference server.
		theirs.send, theirs.server, result.Plain = w.plain, r.ours, true
	}
	if theirs.server != nil {
		if _, err := theirs.start(ctx, connections, &value); err == nil {
			sessions = append(sessions, theirs)
		} else if r.lacks(err) {
			result.Lacking = true
		} else {
			return fmt.Errorf("reference server: %w", err)
		}
	}

	count, err := r.calibrate(sessions)
	if err != nil {
		return err
	}

	walls := make([][]float64, len(sessions))
	err = r.alternate(len(sessions), result, func(side int) (float64, error) {
		c, err := sessions[side].run(count)
		walls[side] = append(walls[side], c.wall.Seconds())
		return c.cpu.Seconds() / float64(count), err
	})
	if err == nil && result.Plain {
		result.Note = fmt.Sprintf("throughput %.2f of the plain request", medianRatio(walls[1], walls[0]))
	}
	return err
}

// start opens the session and runs a few trial operations. It returns the text that replaces %v in the request
// templates: *value, or the server's reply to the row's value command if value is nil.
func (s *session) start(ctx context.Context, clients int, value *string) (string, error) {
	if err := s.open(ctx, clients); err != nil {
		return "", err
	}
	own, err := s.askValue()
	if err != nil {
		return "", err
	}
	if value != nil {
		own = *value
	}
	s.compile(own)
	_, err = s.run(clients)
	s.bytes /= min(clients, s.passLimit())
	return own, err
}

// lacks reports whether an error of the reference server means that it lacks a command. A version other than the
// expected one may also lack options, for which it has many different errors.
func (r *runner) lacks(err error) bool {
	var reply client.ReplyError
	return errors.As(err, &reply) && (!r.table.isExpected() || strings.Contains(string(reply), "unknown command"))
}

// calibrate warms up the servers, and returns the number of operations that costs the slower server about r.Reading of
// CPU time.
func (r *runner) calibrate(sessions []*session) (int, error) {
	depth := pipeline
	if sessions[0].plain != "" {
		depth = deepPipeline
	}
	if sessions[0].bytes > heavyBytes {
		depth = 1
	}

	// Each step scales count towards r.Reading, at most tenfold, and rounds it to a multiple of the connections. After
	// two steps, half of r.Reading is close enough.
	count := connections
	for step, slowest := 0, time.Duration(0); step < 2 || step < 8 && slowest < r.Reading/2; step++ {
		slowest = time.Microsecond
		for _, s := range sessions {
			s.depth = depth
			c, err := s.run(count)
			if err != nil {
				return 0, err
			}
			slowest = max(slowest, c.total)
		}
		count = max(1, int(float64(count)*min(10, float64(r.Reading)/float64(slowest)))/connections) * connections
	}
	return count, nil
}

// alternate calls read in each round for Foxtail (side 0) and, if sides is 2, for the baseline (side 1). It stores the
// medians in result. The sides take turns at going first.
func (r *runner) alternate(sides int, result *Result, read func(side int) (seconds float64, err error)) error {
	readings := make([][]float64, sides)
	for round := range r.Rounds {
		for i := range sides {
			side := (round + i) % sides
			seconds, err := read(side)
			if err != nil {
				return err
			}
			readings[side] = append(readings[side], seconds)
		}
	}
	result.Ours = report.Median(readings[0])
	if sides > 1 {
		result.Theirs, result.Ratio = report.Median(readings[1]), medianRatio(readings[1], readings[0])
	}
	return nil
}

func medianRatio(dividends, divisors []float64) float64 {
	ratios := make([]float64, len(dividends))
	for i := range ratios {
		ratios[i] = dividends[i] / divisors[i]
	}
	return report.Median(ratios)
}

// servers returns Foxtail, and the reference server if there is one.
func (r *runner) servers() []*server.Server {
	if r.theirs == nil {
		return []*server.Server{r.ours}
	}
	return []*server.Server{r.ours, r.theirs}
}
