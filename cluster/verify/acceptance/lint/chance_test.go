package lint

import (
	"go/ast"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// nondeterministic lists, by package, the functions that read a clock or generate random numbers. Deterministic code
// must take time and randomness from the log instead, so that all replicas compute the same state.
var nondeterministic = map[string][]string{
	"time":      {"Now", "Since", "Until", "Sleep", "After", "AfterFunc", "NewTimer", "NewTicker", "Tick"},
	"math/rand": {"*"},
	"math/rand/v2": {"Int", "IntN", "Int32", "Int32N", "Int64", "Int64N", "Uint32", "Uint32N", "Uint64", "Uint64N",
		"Uint", "UintN", "N", "Float32", "Float64", "NormFloat64", "ExpFloat64", "Perm", "Shuffle"},
}

func TestDeterministicCodeUsesNoClockOrRandomness(t *testing.T) {
	fset, files := goFiles(t)
	checked := 0
	for path, f := range files {
		dir := filepath.ToSlash(filepath.Dir(path))
		if strings.HasSuffix(path, "_test.go") || !below(dir, "engine", "cluster") ||
			below(dir, "engine/transcript", "engine/internal/testhelp", "cluster/wal", "cluster/node", "cluster/verify") {
			continue
		}
		checked++
		names := map[string][]string{}
		for _, imp := range f.Imports {
			p := strings.Trim(imp.Path.Value, `"`)
			name := filepath.Base(strings.TrimSuffix(p, "/v2"))
			if imp.Name != nil {
				name = imp.Name.Name
			}
			if bad := nondeterministic[p]; bad != nil {
				names[name] = bad
			}
		}
		ast.Inspect(f, func(n ast.Node) bool {
			sel, ok := n.(*ast.SelectorExpr)
			if !ok {
				return true
			}
			if x, ok := sel.X.(*ast.Ident); ok && x.Obj == nil {
				if bad := names[x.Name]; slices.Contains(bad, sel.Sel.Name) || slices.Contains(bad, "*") {
					t.Errorf("%s: %s.%s", fset.Position(sel.Pos()), x.Name, sel.Sel.Name)
				}
			}
			return true
		})
	}
	if checked < 20 {
		t.Errorf("only %d files were checked", checked)
	}
}

// A node generates its secrets, and the nonces that unauthenticated peers can see, with one random generator. That
// generator must not be PCG, because a few outputs of PCG reveal all the others.
func TestSecretsUseSecureRandomGenerator(t *testing.T) {
	_, files := goFiles(t)
	checked := 0
	for path, f := range files {
		if filepath.ToSlash(filepath.Dir(path)) != "cluster/node" || strings.HasSuffix(path, "_test.go") {
			continue
		}
		checked++
		ast.Inspect(f, func(n ast.Node) bool {
			if sel, ok := n.(*ast.SelectorExpr); ok && sel.Sel.Name == "NewPCG" {
				t.Errorf("%s makes random numbers with PCG", path)
			}
			return true
		})
	}
	if checked == 0 {
		t.Error("no file of cluster/node was checked")
	}
}
