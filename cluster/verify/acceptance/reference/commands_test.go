package reference

import (
	"go/ast"
	"regexp"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/engine"
)

// groupTitles has a heading for each group of commands.txt. No heading may equal the name of a command, because the
// command would lose its anchor.
var groupTitles = map[string]string{
	"string": "Strings", "generic": "Keys and expiry", "list": "Lists", "hash": "Hashes", "set": "Sets",
	"sorted-set": "Sorted sets", "stream": "Streams", "bitmap": "Bitmaps", "hyperloglog": "HyperLogLog",
	"geo": "Geospatial indexes", "search": "Search", "json": "JSON", "vectorset": "Vector sets", "bf": "Bloom filters",
	"transactions": "Transactions", "scripting": "Scripts and functions", "pubsub": "Publish and subscribe",
	"connection": "Connections", "server": "Server", "cluster": "Cluster and shards",
}

func title(d *engine.Doc) string { return strings.ToUpper(strings.ReplaceAll(d.Name, "|", " ")) }

func TestCommandsPage(t *testing.T) {
	p := newPage("Commands", "engine/internal/cmddocs/commands.txt")
	p.block("This page lists every command with its syntax and options. `foxtail help COMMAND` prints the same " +
		"text. A command that is not on this page is not supported.")
	p.block("In a syntax line, `[x]` is optional, `<x | y>` is a choice, and `x [x ...]` means one or more. " +
		"Versions below 1 are Foxtail versions. All other versions name the Redis or Valkey release that " +
		"introduced the command. Search queries are described under [query syntax](#query-syntax).")
	var groups, unsupported []string
	members, links := map[string][]*engine.Doc{}, map[string][]string{}
	for _, d := range engine.Docs() {
		switch {
		case d.Internal || strings.HasSuffix(d.Name, "|help"):
			continue
		case members[d.Group] == nil:
			groups = append(groups, d.Group)
		}
		members[d.Group] = append(members[d.Group], d)
		if d.IsUnsupported() {
			unsupported = append(unsupported, link(title(d)))
		} else if !strings.Contains(d.Name, "|") {
			links[d.Group] = append(links[d.Group], link(title(d)))
		}
	}
	for _, g := range groups {
		if groupTitles[g] == "" {
			t.Fatalf("groupTitles lacks the group %s", g)
		}
		p.WriteString("- " + link(groupTitles[g]) + "\n")
	}
	p.block("- %s", link("Unsupported commands"))
	for _, g := range groups {
		p.block("## %s", groupTitles[g])
		p.block("%s", strings.Join(links[g], ", "))
		for _, d := range members[g] {
			p.command(d)
		}
	}
	p.block("## Unsupported commands")
	p.block("Foxtail recognizes these commands only to reply with an error that names an alternative.")
	p.block("%s", strings.Join(unsupported, ", "))
	p.check(t, "commands.md")
}

func (p *page) command(d *engine.Doc) {
	p.block("### %s", title(d))
	if d.IsUnsupported() {
		p.block("**Not supported**%s", prose(strings.TrimPrefix(d.Summary, "Not supported")))
		return
	}
	p.code(wrapSyntax(d.Syntax))
	p.block("%s", prose(d.Summary))

	var facts []string
	if d.Since != "" {
		facts = append(facts, "Since "+d.Since+".")
	}
	if d.Complexity != "" && !strings.HasSuffix(d.Syntax, " ...") {
		facts = append(facts, "Complexity: "+prose(d.Complexity)+".")
	}
	if d.ReplacedBy != "" {
		facts = append(facts, "Deprecated: use "+d.ReplacedBy+".")
	}
	if len(facts) > 0 {
		p.block("%s", strings.Join(facts, " "))
	}

	var rows [][]string
	for i, n := range d.Notes {
		rows = append(rows, []string{quoted(n.Term), prose(n.Text)})
		if i+1 == len(d.Notes) || d.Notes[i+1].Heading != n.Heading {
			p.block("#### %s", n.Heading)
			column := "Syntax"
			if n.Heading == "Reply fields" {
				column = "Field"
			}
			p.table([]string{column, "Meaning"}, rows)
			rows = nil
		}
	}
}

// wrapSyntax breaks a long syntax line before an optional argument or a choice.
func wrapSyntax(syntax string) string {
	text, length := "", 0
	for i, word := range strings.Fields(syntax) {
		switch {
		case length > 72 && strings.ContainsAny(word[:1], "[<"):
			text, length = text+"\n    ", 4
		case i > 0:
			text += " "
		}
		text, length = text+word, length+len(word)+1
	}
	return text
}

// Every keyword that the parsers of FT.CREATE and FT.SEARCH look for appears in the help of those commands.
func TestSearchOptionsAreDocumented(t *testing.T) {
	help := engine.Help([]string{"FT.CREATE"}) + engine.Help([]string{"FT.ALTER"}) + engine.Help([]string{"FT.SEARCH"})
	keyword, found := regexp.MustCompile(`[A-Z][A-Z_]+$`), 0
	inspect(t, func(path string, n ast.Node) {
		var words []ast.Expr
		if call, ok := n.(*ast.CallExpr); ok && calledName(call) == "take" {
			words = call.Args
		} else if clause, ok := n.(*ast.CaseClause); ok {
			words = clause.List
		}
		for _, e := range words {
			if word := keyword.FindString(literal(e)); word != "" {
				found++
				if !regexp.MustCompile(`\b` + word + `\b`).MatchString(help) {
					t.Errorf("%s reads the option %s, which engine/internal/cmddocs/commands.txt lacks", path, word)
				}
			}
		}
	}, "engine/search/definition.go", "engine/search/field.go", "engine/search/request*.go", "engine/search/vector.go")
	if found < 50 {
		t.Errorf("only %d keywords were found in the parsers", found)
	}
}

func TestExamplesOfQueriesAndFiltersAreValid(t *testing.T) {
	n := harness.Start(t, 1, "--appendonly", "no").Nodes[0]
	harness.Do(t, n, strings.Fields("FT.CREATE foxes SCHEMA title TEXT body TEXT den TAG age NUMERIC INDEXMISSING "+
		"location GEO embedding VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")...)
	harness.Do(t, n, "VADD", "films", "VALUES", "1", "1", "film")
	examples := 0
	for _, note := range append(engine.DocOf("vsim").Notes, engine.DocOf("ft.search").Notes...) {
		args := []string{"FT.SEARCH", "foxes", note.Term, "PARAMS", "4", "name", "north", "vector", "abcd", "DIALECT",
			"2"}
		switch {
		case note.Heading == "Options":
			continue
		case note.Heading == "Filter syntax":
			args = []string{"VSIM", "films", "ELE", "film", "FILTER", note.Term}
		case !strings.Contains(note.Text, "DIALECT 2"):
			args = args[:3]
		}
		examples++
		if _, err := harness.Ask(n.Addr(), args...); err != nil {
			t.Errorf("%q: %v", args, err)
		}
	}
	if examples == 0 {
		t.Error("commands.txt has no examples")
	}
}
