package main

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/bench/internal/applications"
	"github.com/laurocaetano/foxtail/bench/internal/sizes"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestPublishedBenchmarksExist(t *testing.T) {
	for _, s := range published {
		if !slices.ContainsFunc(measurements, func(m measurement) bool { return m.name == s.name }) {
			t.Errorf("there is no benchmark %s", s.name)
		}
	}
}

func TestPublishedRowsExist(t *testing.T) {
	var names []string
	for _, set := range applications.DataSets(0) {
		for _, w := range set.Workloads {
			names = append(names, "one node: "+w.Name)
		}
	}
	for _, row := range sizes.Rows() {
		names = append(names, fmt.Sprintf("%s, %d", row.Name, row.Elements))
	}
	for _, s := range published {
		if s.rows == nil {
			continue
		}
		pattern := regexp.MustCompile(s.rowPattern())
		chosen := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !pattern.MatchString(name) })
		if len(chosen) != len(s.rows) {
			t.Errorf("%s selects %q, want %q", s.name, chosen, s.rows)
		}
	}
}

func TestRunContinuesAfterAPanicAndAFailureToSave(t *testing.T) {
	var saved []string
	errFull := errors.New("the disk is full")
	opt := options{alone: true, out: t.TempDir(), tmp: t.TempDir(), foxtail: "unused", limit: time.Minute}
	opt.afterEach = func(b *bench) error {
		saved = append(saved, b.group)
		return errFull
	}
	err := measure(t.Context(), opt, []measurement{
		{name: "first", run: func(context.Context, *bench) error { panic("broken") }},
		{name: "second", run: func(context.Context, *bench) error { return nil }},
	})
	if !errors.Is(err, errFull) || !strings.Contains(err.Error(), "panic: broken") || len(saved) != 2 {
		t.Errorf("saved %v, and got %v", saved, err)
	}
}

func TestWorkloadsRunWithoutErrors(t *testing.T) {
	tier.Slow(t)
	rows := map[string]int{
		"applications": 52, "replicated": 10, "slow-disk": 3, "floor": 2, "exporter": 4, "handshakes": 2,
		"per-gigabyte": 4, "zones": 8, "migrate": 8, "upkeep": 2, "production": 3,
	}
	opt := smallest(t)
	opt.everything.keys = opt.keys
	opt.afterEach = func(b *bench) error {
		if len(b.rows) != rows[b.group] {
			t.Errorf("%s has %d rows, want %d", b.group, len(b.rows), rows[b.group])
		}
		for _, row := range b.rows {
			if row.Err != nil {
				t.Error(row.Line())
			}
		}
		return nil
	}
	chosen := slices.DeleteFunc(slices.Clone(measurements), func(m measurement) bool { return rows[m.name] == 0 })
	if err := measure(t.Context(), opt, chosen); err != nil {
		t.Fatal(err)
	}
}
