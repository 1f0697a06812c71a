package reference

import (
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/resp/config"
)

// connectionHelp matches the paragraph and the flags that every subcommand has which connects to a node. The page
// prints them once.
var connectionHelp = regexp.MustCompile(`(?m)^A node's address is .*\n.*\n\n|` +
	`^  -(cacert|cert|key|password-file|profile|timeout|tls|user)( .*)?\n.*\n`)

// helpOf returns the help text of a subcommand, with spaces in place of tabs.
func helpOf(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command(harness.Binary(t), name, "--help").CombinedOutput()
	if err != nil {
		t.Fatalf("foxtail %s --help: %v\n%s", name, err, out)
	}
	return strings.ReplaceAll(string(out), "\t", "    ")
}

func TestCommandLinePage(t *testing.T) {
	p := newPage("Command line", "the help texts and flags of the subcommands")
	p.block("This page describes the `foxtail` program and its subcommands. `foxtail help SUBCOMMAND` prints the " +
		"same text, including the connection options. A flag of a subcommand may start with one dash or two. The " +
		"flags of a node are the directives in [Configuration](configuration.md).")
	p.code(config.Usage)
	names := []string{"serve", "version"}
	for _, m := range regexp.MustCompile(`(?m)^  foxtail ([a-z][a-z-]*) `).FindAllStringSubmatch(config.Usage, -1) {
		if m[1] != "help" && !slices.Contains(names, m[1]) {
			names = append(names, m[1])
		}
	}
	slices.Sort(names)
	shared := connectionHelp.FindAllString(helpOf(t, "backup"), -1)
	for _, name := range names {
		p.block("## %s", name)
		help := helpOf(t, name)
		if !slices.Equal(connectionHelp.FindAllString(help, -1), shared) {
			p.code(help)
			continue
		}
		p.code(connectionHelp.ReplaceAllString(help, ""))
		p.block("The command also takes the [connection options](#connection-options).")
	}
	p.block("## Connection options")
	p.code(strings.Join(shared, ""))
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
