//go:build integration

package lint

import (
	"bytes"
	"encoding/json"
	"go/ast"
	"go/importer"
	"go/token"
	"go/types"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// typedPackage is a package of the module without its tests, with the types of its expressions.
type typedPackage struct {
	*types.Package
	dir     string // relative to the root of the module
	sources []*ast.File
	info    *types.Info
}

// typedPackages changes to the root directory of the module, and type-checks the packages that match the patterns. That
// requires compiling them, so the lints that need types have the build tag integration.
func typedPackages(t *testing.T, patterns ...string) (*token.FileSet, []typedPackage) {
	t.Helper()
	fset, files := goFiles(t)
	listed, exports := listPackages(t, patterns)
	config := types.Config{Importer: importer.ForCompiler(fset, "gc", func(path string) (io.ReadCloser, error) {
		return os.Open(exports[path])
	})}
	var packages []typedPackage
	for _, p := range listed {
		if p.DepOnly {
			continue
		}
		dir := strings.TrimPrefix(p.ImportPath, modulePath+"/")
		var sources []*ast.File
		for _, name := range p.GoFiles {
			sources = append(sources, files[filepath.Join(dir, name)])
		}
		packages = append(packages, checkTypes(t, config, fset, dir, sources))
	}
	return fset, packages
}

func checkTypes(t *testing.T, config types.Config, fset *token.FileSet, dir string, sources []*ast.File) typedPackage {
	t.Helper()
	info := &types.Info{
		Types:      map[ast.Expr]types.TypeAndValue{},
		Uses:       map[*ast.Ident]types.Object{},
		Selections: map[*ast.SelectorExpr]*types.Selection{},
	}
	checked, err := config.Check(modulePath+"/"+dir, fset, sources, info)
	if err != nil {
		t.Fatal(err)
	}
	return typedPackage{checked, dir, sources, info}
}

type listedPackage struct {
	ImportPath, Export string
	GoFiles            []string
	DepOnly            bool // The package is only a dependency, and matches no pattern.
}

// listPackages returns the packages that match the patterns, and their dependencies. exports maps each import path to
// the file with the package's export data.
func listPackages(t *testing.T, patterns []string) (packages []listedPackage, exports map[string]string) {
	t.Helper()
	var stderr strings.Builder
	args := []string{"list", "-export", "-deps", "-json=ImportPath,Export,GoFiles,DepOnly"}
	list := exec.Command("go", append(args, patterns...)...)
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
		packages = append(packages, p)
		exports[p.ImportPath] = p.Export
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
