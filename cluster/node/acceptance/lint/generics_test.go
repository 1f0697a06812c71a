package lint

import (
	"go/ast"
	"strings"
	"testing"
)

// TestTreesAreHidden keeps the build quick: every importer compiles a generic B-tree again if a field has its type.
func TestTreesAreHidden(t *testing.T) {
	fset, files := goFiles(t)
	for path, f := range files {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		ast.Inspect(f, func(n ast.Node) bool {
			fields, isStruct := n.(*ast.StructType)
			if isStruct && mentionsPackage(fields, "btree") {
				t.Errorf("%s: a field is a generic B-tree: use a wrapper from engine/internal/treegen",
					fset.Position(n.Pos()))
			}
			return !isStruct
		})
	}
}

func mentionsPackage(tree ast.Node, name string) bool {
	for n := range ast.Preorder(tree) {
		if id, ok := n.(*ast.Ident); ok && id.Name == name {
			return true
		}
	}
	return false
}
