package reference

import (
	"flag"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the generated pages in docs/reference, and the handles")

// root is the directory of the module.
const root = "../../../.."

const updateCommand = "go test ./cluster/verify/acceptance/reference -update"

// page collects the Markdown of one generated page.
type page struct{ strings.Builder }

func newPage(title, source string) *page {
	p := new(page)
	p.block("# %s", title)
	p.block("<!-- Generated from %s. Do not edit; run: %s -->", source, updateCommand)
	return p
}

// block appends a paragraph, heading or list, and an empty line.
func (p *page) block(format string, args ...any) {
	p.WriteString(strings.TrimSpace(fmt.Sprintf(format, args...)) + "\n\n")
}

func (p *page) code(text string) { p.block("```text\n%s\n```", strings.TrimRight(text, "\n")) }

func (p *page) table(header []string, rows [][]string) {
	rule := strings.Repeat("|---", len(header)) + "|\n"
	for i, row := range append([][]string{header}, rows...) {
		for _, cell := range row {
			p.WriteString("| " + strings.ReplaceAll(cell, "|", `\|`) + " ")
		}
		p.WriteString("|\n")
		if i == 0 {
			p.WriteString(rule)
		}
	}
	p.WriteString("\n")
}

func (p *page) check(t *testing.T, name string) {
	t.Helper()
	checkGenerated(t, "docs/reference/"+name, strings.TrimSpace(p.String())+"\n")
}

// checkGenerated compares a generated text with the committed file, or rewrites the file with -update.
func checkGenerated(t *testing.T, name, want string) {
	t.Helper()
	path := filepath.Join(root, name)
	if *update {
		if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if string(got) != want {
		t.Errorf("%s is out of date. Run: %s", name, updateCommand)
	}
}

var markup = regexp.MustCompile("`[^`]*`|[*<$\\[]")

// prose escapes the characters of a help text that Markdown would interpret. Code spans are kept.
func prose(text string) string {
	return markup.ReplaceAllStringFunc(text, func(s string) string {
		if len(s) > 1 {
			return s
		}
		return `\` + s
	})
}

func quoted(text string) string { return "`" + text + "`" }

var notInAnchor = regexp.MustCompile(`[^a-z0-9_ -]`)

// link returns a link to the first heading of this page with the given text.
func link(heading string) string {
	anchor := strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
	return fmt.Sprintf("[%s](#%s)", heading, anchor)
}

// inspect visits the syntax trees of the Go files that match the patterns, except tests.
// A sum of string literals is visited as one node.
func inspect(t *testing.T, visit func(path string, n ast.Node), patterns ...string) {
	t.Helper()
	for _, pattern := range patterns {
		paths, err := filepath.Glob(filepath.Join(root, pattern))
		if err != nil || len(paths) == 0 {
			t.Fatalf("no file matches %s: %v", pattern, err)
		}
		for _, path := range paths {
			if strings.HasSuffix(path, "_test.go") {
				continue
			}
			f, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				t.Fatal(err)
			}
			name := strings.TrimPrefix(filepath.ToSlash(path), root+"/")
			ast.Inspect(f, func(n ast.Node) bool { visit(name, n); return literal(n) == "" })
		}
	}
}

// literal returns the value of a string literal or of a sum of string literals, and otherwise "".
func literal(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(n.Value); err == nil && n.Kind == token.STRING {
			return text
		}
	case *ast.BinaryExpr:
		if left, right := literal(n.X), literal(n.Y); n.Op == token.ADD && left != "" && right != "" {
			return left + right
		}
	}
	return ""
}

// calledName returns the name of the function or method that a call names.
func calledName(call *ast.CallExpr) string { return lastName(call.Fun) }

// lastName returns b for the expressions b and a.b, and otherwise "".
func lastName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
