package health

import (
	"go/ast"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// kindsInSource returns the kinds that the package assigns to findings, and fails for a kind that is no literal.
func kindsInSource(t *testing.T) (kinds []Kind) {
	files, err := filepath.Glob("*.go")
	if err != nil {
		t.Fatal(err)
	}
	fset := token.NewFileSet()
	add := func(value ast.Expr) {
		if literal, ok := value.(*ast.BasicLit); ok {
			kinds = append(kinds, Kind(strings.Trim(literal.Value, `"`)))
		} else if !isKindField(value) {
			t.Errorf("%s: the kind must be a literal", fset.Position(value.Pos()))
		}
	}

	for _, name := range slices.DeleteFunc(files, func(name string) bool { return strings.HasSuffix(name, "_test.go") }) {
		file, err := parser.ParseFile(fset, name, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		for n := range ast.Preorder(file) {
			switch n := n.(type) {
			case *ast.KeyValueExpr:
				if key, ok := n.Key.(*ast.Ident); ok && key.Name == "Kind" {
					add(n.Value)
				}
			case *ast.AssignStmt:
				if i := slices.IndexFunc(n.Lhs, isKindField); i >= 0 {
					add(n.Rhs[min(i, len(n.Rhs)-1)])
				}
			}
		}
	}
	return kinds
}

func isKindField(e ast.Expr) bool {
	selector, ok := e.(*ast.SelectorExpr)
	return ok && selector.Sel.Name == "Kind"
}

func TestTableHasExactlyTheKindsOfTheFinders(t *testing.T) {
	found := append(kindsInSource(t), NoReply, LoginRefused, DifferentClusters)
	for _, kind := range found {
		if !slices.Contains(Kinds(), kind) {
			t.Errorf("the table lacks the kind %q", kind)
		}
	}
	for _, r := range table {
		if !slices.Contains(found, r.kind) {
			t.Errorf("no finder returns the kind %q", r.kind)
		}
		if first := r.kind.row(); !reflect.DeepEqual(first.impact, r.impact) || first.runbook != r.runbook {
			t.Errorf("the rows of the kind %q differ", r.kind)
		}
	}
}

func TestEveryRunbookIsASectionOfTheManual(t *testing.T) {
	headings, punctuation := regexp.MustCompile(`(?m)^##+ (.*)$`), regexp.MustCompile(`[^\w -]`)
	for _, kind := range Kinds() {
		page, anchor, _ := strings.Cut(kind.Runbook(), "#")
		text, err := os.ReadFile(filepath.Join("..", "..", page))
		if err != nil {
			t.Errorf("%s: %v", kind, err)
			continue
		}
		hasAnchor := func(heading []string) bool {
			return strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-") == anchor
		}
		if !slices.ContainsFunc(headings.FindAllStringSubmatch(string(text), -1), hasAnchor) {
			t.Errorf("%s: %s has no section %q", kind, page, anchor)
		}
	}
}
