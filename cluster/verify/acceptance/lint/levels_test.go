package lint

import (
	"go/ast"
	"go/token"
	"path/filepath"
	"strings"
	"testing"
)

// TestFeatureLevelsHaveNames rejects `c.Level() >= 4` and `SinceLevel(4)` in the engine's product code. A digit does
// not say which change it guards. Zero is allowed, because zero is no feature level.
func TestFeatureLevelsHaveNames(t *testing.T) {
	fset, files := goFiles(t)
	for path, f := range files {
		if !strings.HasPrefix(filepath.ToSlash(path), "engine/") || strings.HasSuffix(path, "_test.go") {
			continue
		}
		for n := range ast.Preorder(f) {
			if hasBareLevel(n) {
				t.Errorf("%s: name the level with a constant of engine/internal/feature", fset.Position(n.Pos()))
			}
		}
	}
}

func hasBareLevel(n ast.Node) bool {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		isComparison := n.Op.Precedence() == token.EQL.Precedence()
		return isComparison && (isLevel(n.X) && isPositiveLiteral(n.Y) || isPositiveLiteral(n.X) && isLevel(n.Y))
	case *ast.CallExpr:
		return finalName(n.Fun) == "SinceLevel" && len(n.Args) == 1 && isPositiveLiteral(n.Args[0])
	}
	return false
}

func isLevel(e ast.Expr) bool { return strings.EqualFold(finalName(e), "level") }

func isPositiveLiteral(e ast.Expr) bool {
	literal, ok := e.(*ast.BasicLit)
	return ok && literal.Kind == token.INT && literal.Value != "0"
}

// finalName returns the name of a variable, of a field or of a called function, without its qualifiers.
func finalName(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	case *ast.CallExpr:
		return finalName(e.Fun)
	}
	return ""
}
