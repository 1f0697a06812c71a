package main

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
)

// checkSkips returns an error that names each test or subtest that has run in no step and is not on the list. The tests
// in dirs must run even if no step has selected them. The directories have the form "./resp".
func checkSkips(results, list string, dirs []string) error {
	reasons, hasRun := map[string]string{}, map[string]bool{}
	for _, dir := range dirs {
		tests, err := readTests(dir)
		if err != nil {
			return err
		}
		for test := range tests {
			reasons[dir+" "+test] = "no step has run this test to its end"
		}
	}

	for line := range strings.Lines(results) {
		var e event
		if err := json.Unmarshal([]byte(line), &e); err != nil {
			return fmt.Errorf("the result %q: %w", line, err)
		}
		if e.Action == "skip" {
			reasons[e.name()] = e.Output
		} else {
			hasRun[e.name()] = true
		}
	}

	allowed, err := parseAllowedSkips(list)
	if err != nil {
		return err
	}

	var missing []string
	for name, reason := range reasons {
		covers := func(a allowedSkip) bool {
			return strings.HasPrefix(name, a.dir+" ") && strings.Contains(reason, a.message)
		}
		if !hasRun[name] && !slices.ContainsFunc(allowed, covers) {
			missing = append(missing, name+": "+reason)
		}
	}
	if len(missing) == 0 {
		return nil
	}

	slices.Sort(missing)
	return fmt.Errorf("these tests never ran; make them run, or give the reason in .ci/skips:\n%s",
		strings.Join(missing, "\n"))
}

// allowedSkip identifies skips by their package and their message, so that a test can be renamed freely.
type allowedSkip struct{ dir, message string }

func parseAllowedSkips(list string) (allowed []allowedSkip, err error) {
	for line := range strings.Lines(list) {
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		fields := strings.Split(line, " | ")
		if len(fields) != 3 || slices.Contains(fields, "") {
			return nil, fmt.Errorf("the line %q must have the form PACKAGE | MESSAGE | REASON", line)
		}
		allowed = append(allowed, allowedSkip{fields[0], fields[1]})
	}
	return allowed, nil
}
