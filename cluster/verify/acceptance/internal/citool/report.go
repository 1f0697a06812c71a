package main

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
)

const (
	module       = "github.com/laurocaetano/foxtail"
	slowestShown = 8
	lineBytesMax = 64 << 20
)

// event is a line of the output of go test -json. Test is empty in the events of a whole package.
type event struct {
	Action, Package, Test, Output string
	Elapsed                       float64 // in seconds
}

// name identifies the test in the whole module, as in "./resp TestRandomSessionsMatchModel".
func (e event) name() string { return "." + strings.TrimPrefix(e.Package, module) + " " + e.Test }

// report prints the output of failed tests, a line for each package, and the slowest tests. Lines that are not events
// pass through. The last event of each test goes to results, with the reason of a skip as its output.
func report(in io.Reader, out, results io.Writer) error {
	output := map[string][]string{} // holds the lines of each test and package that has not ended yet
	var ended []event
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, lineBytesMax)
	for lines.Scan() {
		var e event
		if json.Unmarshal(lines.Bytes(), &e) != nil || e.Action == "" {
			fmt.Fprintln(out, lines.Text())
			continue
		}

		switch e.Action {
		case "build-output":
			fmt.Fprint(out, e.Output)
		case "output":
			if !strings.HasPrefix(e.Output, "=== ") && !strings.HasPrefix(e.Output, "--- ") {
				output[e.name()] = append(output[e.name()], e.Output)
			}
		case "pass", "fail", "skip":
			if e.Test == "" {
				reportPackage(out, e, output)
				continue
			}

			text := output[e.name()]
			delete(output, e.name())
			if e.Action == "fail" {
				fmt.Fprintf(out, "--- FAIL: %s (%.1fs)\n%s", e.name(), e.Elapsed, strings.Join(text, ""))
			} else if e.Action == "skip" && len(text) > 0 {
				e.Output = strings.TrimSpace(text[len(text)-1])
			}

			if err := json.NewEncoder(results).Encode(e); err != nil {
				return err
			}
			if e.Elapsed >= 1 {
				ended = append(ended, e)
			}
		}
	}

	slices.SortStableFunc(ended, func(a, b event) int { return cmp.Compare(b.Elapsed, a.Elapsed) })
	for _, e := range ended[:min(len(ended), slowestShown)] {
		fmt.Fprintf(out, "slowest: %6.1fs %s\n", e.Elapsed, e.name())
	}
	return lines.Err()
}

// reportPackage prints the result of a package. After a timeout or a crash, the cause is in the output of a test that
// never ended, so a failure includes all remaining output of the package.
func reportPackage(out io.Writer, e event, output map[string][]string) {
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(output))) {
		if !strings.HasPrefix(name, e.name()) {
			continue
		}
		if e.Action == "fail" {
			if name != e.name() {
				fmt.Fprintln(out, "--- UNFINISHED:", name)
			}
			fmt.Fprint(out, strings.Join(output[name], ""))
		}
		delete(output, name)
	}
	if e.Action == "pass" {
		fmt.Fprintf(out, "ok %s%.1fs\n", e.name(), e.Elapsed)
	}
}
