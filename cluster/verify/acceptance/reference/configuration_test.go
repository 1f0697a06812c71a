package reference

import (
	"go/ast"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/config"
)

func TestConfigurationPage(t *testing.T) {
	p := newPage("Configuration", "resp/config/table.go")
	p.block("This page lists every directive. `foxtail help DIRECTIVE` prints the same text. " +
		"You can set a directive in three ways, and a later one in this list overrides an earlier one:")
	p.block("1. In a file in `redis.conf` format, given as the first argument: `maxmemory 1gb`.\n" +
		"2. As an environment variable, in capitals and with `_` for `-`: `FOXTAIL_MAXMEMORY=1gb`.\n" +
		"3. As a flag: `--maxmemory 1gb`.")
	p.block("Each entry says whether `CONFIG SET` changes one node, all nodes or none. `CONFIG REWRITE` saves the " +
		"current values of a node in its configuration file. In sizes, `kb`, `mb` and `gb` are powers of 1024, and " +
		"`k`, `m` and `g` are powers of 1000.")
	var ignored []string
	var refused, fixed [][]string
	for _, d := range config.Table() {
		if d.Section != "" {
			p.WriteString("- " + link(d.Section) + "\n")
		}
	}
	p.block("- %s\n- %s", link("Unsupported directives"), link("Ignored directives"))
	for _, d := range config.Table() {
		if d.Section != "" {
			p.block("## %s", d.Section)
		}
		switch {
		case d.IsIgnored():
			ignored = append(ignored, quoted(d.Name))
		case d.Fixed != "":
			fixed = append(fixed, []string{quoted(d.Name), prose(d.Fixed)})
		case d.Doc == "":
			refused = append(refused, []string{quoted(d.Name), prose(d.Remedy())})
		default:
			p.block("### %s", d.Name)
			p.block("%s", prose(d.Doc))
			for _, f := range d.Facts() {
				if f.Name == "Alias" || f.Name == "Default" && d.Default != "" {
					f.Value = quoted(f.Value)
				}
				p.WriteString("- " + f.Name + ": " + f.Value + "\n")
			}
			p.WriteString("\n")
		}
	}
	p.block("## Unsupported directives")
	p.block("A node refuses to start if one of these directives is enabled, because ignoring it would be unsafe or " +
		"misleading. The same applies to `sentinel` lines, and to a `loadmodule` line that passes arguments to " +
		"its module. Any other `loadmodule` line only causes a warning.")
	p.table([]string{"Directive", "Reason and remedy"}, refused)
	p.block("The following directives would change replies, and Foxtail supports only their defaults. `CONFIG SET` " +
		"refuses another value. A node that starts with another value logs a warning and uses the default.")
	p.table([]string{"Directive", "Behaviour and remedy"}, fixed)
	p.block("## Ignored directives")
	p.block("Foxtail accepts these directives so that an existing `redis.conf` works, but they have no effect. " +
		"At startup, the node logs those that differ from their default.")
	slices.Sort(ignored)
	p.block("%s", strings.Join(ignored, ", "))
	p.check(t, "configuration.md")
}

// onlyReported lists, by file, the ignored directives that the code may name, because it only shows their values or
// warns about them.
var onlyReported = map[string][]string{
	// A field of a SENTINEL reply has the same name as this directive.
	"resp/cmd_sentinel.go":        {"slave-priority"},
	"resp/cmd_info.go":            {"hz"},
	"cluster/node/web/table.go":   {"hz"},
	"cluster/node/web/metrics.go": {"io-threads"},
	// INFO shows hz, and the file that cluster-config-file names reveals the directory of a Redis Cluster's node.
	handlesPath: {"hz", "cluster-config-file"},
}

func TestNoCodeReadsAnIgnoredDirective(t *testing.T) {
	isIgnored := map[string]bool{}
	for _, d := range config.Table() {
		isIgnored[d.Name] = d.IsIgnored()
		if d.Alias != "" {
			isIgnored[d.Alias] = d.IsIgnored()
		}
	}
	reported := 0
	inspect(t, func(path string, n ast.Node) {
		switch name := literal(n); {
		case !isIgnored[name] || strings.HasPrefix(path, "resp/config/table"):
		case slices.Contains(onlyReported[path], name):
			reported++
		default:
			t.Errorf("%s uses %s, which the help calls ignored: give the directive a Doc", path, name)
		}
	}, "*.go", "engine/internal/*/*.go", "engine/internal/commands/*/*.go", "resp/*.go", "resp/*/*.go", "cluster/*.go",
		"cluster/*/*.go",
		"cluster/node/*/*.go")
	if reported < len(onlyReported) {
		t.Errorf("only %d of the known uses were found", reported)
	}
}
