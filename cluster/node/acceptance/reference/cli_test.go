package reference

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/config"
)

func TestCommandLinePage(t *testing.T) {
	p := newPage("Command line", "the help texts and flags of the subcommands")
	p.block("This page describes the `foxtail` program and its subcommands. `foxtail help SUBCOMMAND` prints the " +
		"same text. A flag of a subcommand may start with one dash or two. The flags of a node are the directives in " +
		"[Configuration](configuration.md).")
	p.code(config.Usage)
	names := []string{"serve", "version"}
	for _, m := range regexp.MustCompile(`(?m)^  foxtail ([a-z][a-z-]*) `).FindAllStringSubmatch(config.Usage, -1) {
		if m[1] != "help" && !slices.Contains(names, m[1]) {
			names = append(names, m[1])
		}
	}
	slices.Sort(names)
	for _, name := range names {
		out, err := exec.Command(harness.Binary(t), name, "--help").CombinedOutput()
		if err != nil {
			t.Fatalf("foxtail %s --help: %v\n%s", name, err, out)
		}
		p.block("## %s", name)
		p.code(strings.ReplaceAll(string(out), "\t", "    "))
	}
	p.block("## Exit codes")
	p.table([]string{"Code", "Meaning"}, [][]string{
		{"0", "The command succeeded, or the node shut down gracefully."},
		{"1", "The command failed, or the node stopped because of an error."},
		{"2", "Used by " + link("check") + ", " + link("recover") + ", " + link("status") + " and " + link("torture") +
			", whose sections define their codes 0 to 2."},
		{"64", "The command line or a directive is invalid."},
	})
	p.check(t, "cli.md")
}
