//go:build integration

package lint

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// unorderedLoops has the functions below engine that walk a Go map, each with the reason why the order can't change
// the state or a reply. A function with several such loops has a reason for each.
var unorderedLoops = map[string][]string{
	"internal/core Verdicts.Forget": {"each deletion depends only on its own key"},
	"internal/core builtIndex.takeAgain": {"an index is no state, and no result depends on the order of its updates",
		"a minimum"},
	"internal/core scriptStore.bytes":  {"a sum of integers"},
	"internal/core scriptStore.sorted": {"the result is sorted by unique names"},
	"internal/core scriptStore.stats":  {"a sum of integers", "a sum of integers"},
	"keyspace handleSet.addAll":        {"each page is merged on its own"},
	"search/words Counts.Add":          {"a sum of integers for each key"},
	"search/words Counts.Append":       {"the keys are sorted by all their fields"},
	"search/words Counts.Check":        {"the error is the same whichever count exceeds the limit first"},
}

// TestMapOrderDoesNotMatter finds the loops whose order differs between replicas. The test needs the types of all
// packages below engine, which take some seconds to load.
func TestMapOrderDoesNotMatter(t *testing.T) {
	fset, files := goFiles(t)
	packages, exports := listPackages(t, "./engine/...")
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}
	found := map[string]int{}
	for _, p := range packages {
		dir := strings.TrimPrefix(p.ImportPath, modulePath+"/")
		isTool := below(dir, "engine/transcript", "engine/internal/testhelp", "engine/internal/treegen")
		if !below(dir, "engine") || isTool {
			continue
		}
		var sources []*ast.File
		for _, name := range p.GoFiles {
			sources = append(sources, files[filepath.Join(dir, name)])
		}
		info := &types.Info{Types: map[ast.Expr]types.TypeAndValue{}, Uses: map[*ast.Ident]types.Object{}}
		if _, err := config.Check(p.ImportPath, fset, sources, info); err != nil {
			t.Fatal(err)
		}
		for _, f := range sources {
			for _, d := range f.Decls {
				place := strings.TrimPrefix(dir, "engine/") + " " + declarationName(d)
				for _, loop := range mapWalks(d, info) {
					found[place]++
					if found[place] > len(unorderedLoops[place]) {
						t.Errorf("%s walks a map: sort the keys, or give a reason for %q in unorderedLoops",
							fset.Position(loop.Pos()), place)
					}
				}
			}
		}
	}
	for place, reasons := range unorderedLoops {
		if found[place] < len(reasons) {
			t.Errorf("%s walks only %d maps: delete a reason from unorderedLoops", place, found[place])
		}
	}
}

type listedPackage struct {
	ImportPath, Export string
	GoFiles            []string
}

// listPackages returns the packages of a pattern with their dependencies, and the file of compiled types for each path.
func listPackages(t *testing.T, pattern string) (packages []listedPackage, exports map[string]string) {
	t.Helper()
	var stderr strings.Builder
	list := exec.Command("go", "list", "-export", "-deps", "-json=ImportPath,Export,GoFiles", pattern)
	list.Stderr = &stderr
	out, err := list.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", list, err, &stderr)
	}
	exports = map[string]string{}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var p listedPackage
		if err := decoder.Decode(&p); err != nil {
			t.Fatal(err)
		}
		packages, exports[p.ImportPath] = append(packages, p), p.Export
	}
	return packages, exports
}

// declarationName returns "function", "Type.method", or "var" for the initial value of a variable.
func declarationName(d ast.Decl) string {
	fn, isFunc := d.(*ast.FuncDecl)
	switch {
	case !isFunc:
		return "var"
	case fn.Recv == nil:
		return fn.Name.Name
	}
	return strings.TrimPrefix(types.ExprString(fn.Recv.List[0].Type), "*") + "." + fn.Name.Name
}

// mapWalks returns the range statements over a map, and the uses of package maps that expose the order. Keys or values
// that go straight into slices.Sorted do not count.
func mapWalks(d ast.Decl, info *types.Info) (walks []ast.Node) {
	isOneOf := func(e ast.Node, names ...string) bool {
		sel, isSelector := e.(*ast.SelectorExpr)
		if !isSelector {
			return false
		}
		fn, isFunc := info.Uses[sel.Sel].(*types.Func)
		return isFunc && slices.Contains(names, fn.FullName())
	}
	sorted := map[ast.Node]bool{}
	for n := range ast.Preorder(d) {
		if call, ok := n.(*ast.CallExpr); ok && isOneOf(call.Fun, "slices.Sorted") {
			if source, ok := call.Args[0].(*ast.CallExpr); ok {
				sorted[source.Fun] = true
			}
		}
		if loop, ok := n.(*ast.RangeStmt); ok && isMap(info.TypeOf(loop.X)) ||
			!sorted[n] && isOneOf(n, "maps.All", "maps.Keys", "maps.Values", "maps.DeleteFunc", "(*sync.Map).Range") {
			walks = append(walks, n)
		}
	}
	return walks
}

// isMap reports whether a type is a map, or a type parameter that stands for maps.
func isMap(t types.Type) bool {
	switch t := t.Underlying().(type) {
	case *types.Map:
		return true
	case *types.Interface:
		return slices.ContainsFunc(slices.Collect(t.EmbeddedTypes()), isMap)
	case *types.Union:
		return isMap(t.Term(0).Type())
	}
	return false
}
