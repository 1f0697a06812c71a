package page

import (
	"encoding/csv"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"text/template"

	"github.com/laurocaetano/foxtail/bench/internal/applications"
	"github.com/laurocaetano/foxtail/bench/internal/sizes"
	"github.com/laurocaetano/foxtail/bench/report"
)

// functions returns the functions that the templates can call.
func functions(groups map[string]group) template.FuncMap {
	return template.FuncMap{
		"results": func(name string) group { return groups[name] },
		"figure":  func(n int) figure { return figure(n) },
		"list":    func(items ...any) []any { return items },
		"sizes":   sizes.Rows,
		"workloads": func() (all []applications.Workload) {
			for _, set := range applications.DataSets(0) {
				all = append(all, set.Workloads...)
			}
			return all
		},
	}
}

// figure is a measured number. NaN stands for a missing result, so that anything computed from it is missing too.
type figure float64

const missingText = "not measured"

var missing = figure(math.NaN())

func (f figure) isMissing() bool { return math.IsNaN(float64(f)) }

// String formats f with two or three significant digits.
func (f figure) String() string {
	switch {
	case f.isMissing():
		return missingText
	case f >= 999.5:
		unit := math.Pow10(int(math.Log10(float64(f))) - 2)
		return figure(math.Round(float64(f)/unit) * unit).Whole()
	case f > 0 && f < 0.0995:
		return fmt.Sprintf("%.3f", float64(f))
	}
	return report.Figure(float64(f))
}

// Whole formats f as an integer with thousands separators.
func (f figure) Whole() string {
	if f.isMissing() {
		return missingText
	}
	text := fmt.Sprintf("%.0f", float64(f))
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}

// Times returns f multiplied by n.
func (f figure) Times(n int) figure { return f * figure(n) }

// group holds the samples of one benchmark, in the order in which they were taken.
type group []report.Sample

// readSamples returns the samples of a CSV file by measurement. The first line is a header, and the columns are
// measurement, cell, server, round, metric, unit and value.
func readSamples(path string) (map[string]group, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	reader := csv.NewReader(file)
	reader.FieldsPerRecord = 7
	lines, err := reader.ReadAll()
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}

	groups := map[string]group{}
	for _, line := range lines[min(1, len(lines)):] {
		value, err := strconv.ParseFloat(line[6], 64)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", path, err)
		}
		sample := report.Sample{Cell: line[1], Who: line[2], Metric: line[4], Value: value}
		groups[line[0]] = append(groups[line[0]], sample)
	}
	return groups, nil
}

// Cells returns the names of the workloads.
func (g group) Cells() (names []string) {
	for _, s := range g {
		names = append(names, s.Cell)
	}
	return slices.Compact(names)
}

// Has reports whether the named workload was measured.
func (g group) Has(cell string) bool { return slices.Contains(g.Cells(), cell) }

// Values returns the value of a metric in each round.
func (g group) Values(cell, who, metric string) (values []float64) {
	for _, s := range g {
		if s.Cell == cell && s.Who == who && s.Metric == metric {
			values = append(values, s.Value)
		}
	}
	return values
}

func median(values []float64) figure {
	if len(values) == 0 {
		return missing
	}
	return figure(report.Median(values))
}

// Median returns the median of a metric over the rounds.
func (g group) Median(cell, who, metric string) figure { return median(g.Values(cell, who, metric)) }

// Max returns the highest value of a metric.
func (g group) Max(cell, who, metric string) figure {
	if values := g.Values(cell, who, metric); len(values) > 0 {
		return figure(slices.Max(values))
	}
	return missing
}

// CPU returns the median CPU time of the server's processes per operation, in microseconds.
func (g group) CPU(cell, who string) figure { return g.Median(cell, who, "server CPU") / 1000 }

// Ratio returns the median over the rounds of one server's metric divided by another server's.
func (g group) Ratio(cell, dividend, divisor, metric string) figure {
	ratios, divisors := g.Values(cell, dividend, metric), g.Values(cell, divisor, metric)
	ratios = ratios[:min(len(ratios), len(divisors))]
	for i := range ratios {
		ratios[i] /= divisors[i]
	}
	return median(ratios)
}

// Medians returns the result of Median for each workload whose name starts with prefix, and that has the metric.
func (g group) Medians(prefix, who, metric string) (all figures) {
	for _, cell := range g.Cells() {
		if value := g.Median(cell, who, metric); strings.HasPrefix(cell, prefix) && !value.isMissing() {
			all = append(all, value)
		}
	}
	return all
}

// figures has one figure for each workload.
type figures []figure

// Mean returns the geometric mean, which is missing if all is empty.
func (all figures) Mean() figure {
	sum := 0.0
	for _, value := range all {
		sum += math.Log(float64(value))
	}
	return figure(math.Exp(sum / float64(len(all))))
}

// Min returns the lowest figure.
func (all figures) Min() figure {
	if len(all) == 0 {
		return missing
	}
	return slices.Min(all)
}
