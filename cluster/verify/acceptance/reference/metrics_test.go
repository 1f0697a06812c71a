package reference

import (
	"cmp"
	"go/ast"
	"regexp"
	"slices"
	"strings"
	"testing"
)

type metric struct {
	name, kind, help, field string
	labels                  []string
}

var metricName = regexp.MustCompile(`^(redis|foxtail)_[a-z0-9_]+$`)

// readMetrics finds the metrics in the source of package web. A running node would show only those that apply to its
// current state.
func readMetrics(t *testing.T) (all []metric) {
	inspect(t, func(_ string, n ast.Node) {
		var m metric
		switch n := n.(type) {
		case *ast.CompositeLit:
			m = metricOfRow(n)
		case *ast.CallExpr:
			m = metricOfCall(n)
		}
		if !metricName.MatchString(m.name) {
			return
		}
		if m.help == "" {
			t.Errorf("the help of %s is not a string literal", m.name)
		}
		if !slices.ContainsFunc(all, func(other metric) bool { return other.name == m.name }) {
			all = append(all, m)
		}
	}, "cluster/node/web/*.go")
	slices.SortFunc(all, func(a, b metric) int { return cmp.Compare(a.name, b.name) })
	return all
}

func metricOfRow(row *ast.CompositeLit) metric {
	values := map[string]string{}
	for _, e := range row.Elts {
		if pair, ok := e.(*ast.KeyValueExpr); ok {
			values[lastName(pair.Key)] = cmp.Or(literal(pair.Value), lastName(pair.Value))
		}
	}
	if values["kind"] == "" { // A row without a kind is a gauge for emitter.fields that does not come from INFO.
		return metric{name: values["name"], kind: "gauge", help: values["help"]}
	}
	return metric{name: values["name"], kind: values["kind"], help: values["help"], field: values["field"]}
}

// describedKinds maps each metric that is declared with prometheus.NewDesc to its Prometheus type.
var describedKinds = map[string]string{
	"redis_latency_percentiles_usec": "summary", "foxtail_reply_duration_seconds": "histogram",
}

func metricOfCall(call *ast.CallExpr) (m metric) {
	switch calledName(call) {
	case "emit":
		m = metric{name: literal(call.Args[0]), help: literal(call.Args[1]), kind: lastName(call.Args[2])}
		for i := 4; i+1 < len(call.Args); i += 2 {
			m.labels = append(m.labels, quoted(literal(call.Args[i])))
		}
	case "NewDesc":
		m = metric{name: literal(call.Args[0]), help: literal(call.Args[1])}
		m.kind = describedKinds[m.name]
	}
	return m
}

func TestMetricsPageIsUpToDate(t *testing.T) {
	p := newPage("Metrics and INFO fields", "cluster/node/web and cluster/verify/acceptance/reference/info_test.go")
	p.block("A node with [http-port](configuration.md#http-port) serves Prometheus metrics at `/metrics`. Metrics " +
		"whose names start with `redis_` have the names and types of redis_exporter, so that existing dashboards " +
		"and most alerts work. All values describe the node that is scraped, unless the description says otherwise.")
	var own, ofRedis [][]string
	var constant []string
	for _, m := range readMetrics(t) {
		text := prose(m.help)
		if m.labels != nil {
			text += " Labels: " + strings.Join(m.labels, ", ") + "."
		}
		if m.field != "" {
			m.field = quoted(m.field)
		}
		switch row := []string{quoted(m.name), m.kind, text, m.field}; {
		case m.kind == "":
			t.Errorf("describedKinds lacks %s", m.name)
		case m.help == "Always 0.":
			constant = append(constant, row[0])
		case strings.HasPrefix(m.name, "foxtail_"):
			own = append(own, row)
		default:
			ofRedis = append(ofRedis, row)
		}
	}
	header := []string{"Metric", "Type", "Description", "INFO field"}
	p.block("## Foxtail metrics")
	p.table(header, own)
	p.block("## Redis metrics")
	p.table(header, ofRedis)
	p.block("These metrics exist only for compatibility and are always 0: %s.", strings.Join(constant, ", "))
	p.block("## INFO fields")
	p.block("`INFO` has the fields of Redis, and the following fields that only Foxtail has. `RAFT INFO` returns " +
		"the fields of the section `raft`. A field is omitted while it does not apply.")
	var rows [][]string
	for _, f := range infoFields {
		rows = append(rows, []string{quoted(f.name), f.section, f.text})
	}
	p.table([]string{"Field", "Section", "Description"}, rows)
	p.check(t, "metrics.md")
}
