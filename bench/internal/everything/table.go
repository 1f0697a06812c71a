package everything

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
)

// expectedVersion is the version of Redis that the goals and the recorded run refer to.
const expectedVersion = "8.8"

// Result is one row of the table.
type Result struct {
	Name         string
	Ours, Theirs float64 // seconds of CPU time per operation
	Ratio        float64 // the median of Theirs / Ours over the rounds; 0: none
	Plain        bool    // Theirs is the time of a plain request in Foxtail
	Lacking      bool    // the reference server cannot run the row
	Note         string
	Err          error
}

// Table is the outcome of a run.
type Table struct {
	Reference string // version of the reference server; empty if there is none
	Results   []Result
}

func (t *Table) isExpected() bool {
	return strings.HasPrefix(t.Reference, "Redis server v="+expectedVersion+".")
}

// isCompared reports whether the row counts in the geometric mean.
func (r Result) isCompared() bool { return r.Err == nil && r.Ratio > 0 && !r.Plain }

func (r Result) line() string {
	line := fmt.Sprintf("%-58s", r.Name)
	if r.Err != nil {
		return line + " FAILED: " + r.Err.Error()
	}
	if r.Ours > 0 {
		line += fmt.Sprintf(" %10.2f", r.Ours*1e6)
	}
	if r.Ratio > 0 {
		line += fmt.Sprintf(" %10.2f %6.2f", r.Theirs*1e6, r.Ratio)
	}
	return strings.TrimSpace(line + "  " + r.Note)
}

// Summary returns the geometric mean of the ratios, the row with the lowest ratio, and the number of compared rows.
func (t *Table) Summary() (mean float64, worst Result, count int) {
	for _, r := range t.Results {
		if r.isCompared() {
			if mean, count = mean+math.Log(r.Ratio), count+1; count == 1 || r.Ratio < worst.Ratio {
				worst = r
			}
		}
	}
	return math.Exp(mean / float64(max(count, 1))), worst, count
}

// Err returns the errors of the rows that failed.
func (t *Table) Err() (err error) {
	for _, r := range t.Results {
		if r.Err != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", r.Name, r.Err))
		}
	}
	return err
}

// String is the table, sorted by ratio, with the geometric mean and the worst row in its last line.
func (t *Table) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "Reference: %s\n", cmp.Or(t.Reference, "none"))
	if !t.isExpected() {
		fmt.Fprintf(&b, "The reference is NOT Redis %s, which the goals refer to. Name its binary with -reference.\n",
			expectedVersion)
	}
	fmt.Fprintf(&b, "\n%-58s %10s %10s %6s\n", "Microseconds of server CPU time per operation", "Foxtail", "baseline",
		"ratio")

	sections := map[string][]Result{}
	titles := []string{
		"Without a baseline (not in the mean)", "Rows that the reference lacks (not in the mean)",
		"Compared with a plain request in Foxtail (not in the mean)", "Compared with the reference", "Failed",
	}
	behind := 0
	for _, r := range t.Results {
		// The conditions are in the order of titles. The first true condition wins, and titles[0] is the default.
		title := titles[max(0, slices.Index([]bool{false, r.Lacking, r.Plain, r.isCompared(), r.Err != nil}, true))]
		sections[title] = append(sections[title], r)
		if r.isCompared() && r.Ratio < 1 {
			behind++
		}
	}

	for _, title := range titles {
		rows := sections[title]
		slices.SortStableFunc(rows, func(a, b Result) int { return cmp.Compare(b.Ratio, a.Ratio) })
		if len(rows) > 0 {
			fmt.Fprintf(&b, "\n%s:\n", title)
		}
		for _, r := range rows {
			fmt.Fprintln(&b, r.line())
		}
	}

	if mean, worst, count := t.Summary(); count > 0 {
		fmt.Fprintf(&b, "\ngeometric mean %.2f of %d rows; %d below 1.00; worst %.2f: %s\n",
			mean, count, behind, worst.Ratio, worst.Name)
	}
	return b.String()
}
