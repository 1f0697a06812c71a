package lint

import (
	"go/ast"
	"go/types"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const (
	modulePath  = "github.com/laurocaetano/foxtail"
	familiesDir = "engine/internal/commands"
)

// everyFamilyImports are the packages below engine that any command family may import.
var everyFamilyImports = []string{"internal/core", "internal/commands/elements", "internal/feature", "value", "binread"}

// familyImports are the other packages below engine that a family may import: its data structure, and algorithms
// without state. Code that two families share belongs in package elements, so only geo may import another family.
var familyImports = map[string][]string{
	"aggregation": {"internal/aggregate", "internal/expression", "internal/replies", "search", "search/words"},
	"bitmaps":     {"internal/bytekernel"},
	"blooms":      {"internal/bloom"},
	"documents":   {"internal/replies", "internal/jsondoc"},
	"elements":    {"internal/radix", "internal/replies", "keyspace"},
	"geo":         {"internal/commands/zsets", "internal/exactmath", "fpconv", "internal/radix"},
	"hashes":      {"internal/fieldset", "internal/longdouble"},
	"hybrid":      {"internal/aggregate", "internal/expression", "search", "search/query", "search/words"},
	"indexing":    {"internal/expression", "internal/synonyms", "search", "search/query", "search/words"},
	"lists":       {"internal/blocking"},
	"sorting":     {"internal/pieces", "internal/radix"},
	"strs":        {"internal/longdouble"},
	"suggestions": {"internal/suggest"},
	"vectorsets":  {"vectors", "vectors/filter"},
	"zsets":       {"fpconv", "internal/blocking"},
}

func TestFamiliesImportOnlyListedPackages(t *testing.T) {
	fset, files := goFiles(t)
	used := map[[2]string]bool{}
	for path, f := range files {
		family, isFamily := strings.CutPrefix(filepath.ToSlash(filepath.Dir(path)), familiesDir+"/")
		if !isFamily || strings.HasSuffix(path, "_test.go") {
			continue
		}
		for _, imp := range f.Imports {
			pkg, isOwn := strings.CutPrefix(strings.Trim(imp.Path.Value, `"`), modulePath+"/")
			pkg = strings.TrimPrefix(pkg, "engine/")
			used[[2]string{family, pkg}] = true
			if isOwn && !slices.Contains(everyFamilyImports, pkg) && !slices.Contains(familyImports[family], pkg) {
				t.Errorf("%s: familyImports does not allow %s to import %s", fset.Position(imp.Pos()), family, pkg)
			}
		}
	}
	for family, list := range familyImports {
		for _, pkg := range list {
			if !used[[2]string{family, pkg}] {
				t.Errorf("%s does not import %s: delete that package from familyImports", family, pkg)
			}
		}
	}
}

// The package comment of the command families must list every exported function and method of package core that takes a
// core.Call.
func TestFamilyBoundaryIsDocumented(t *testing.T) {
	_, files := goFiles(t)
	listed := regexp.MustCompile(`[\w.]*\w`).FindAllString(files[filepath.Join(familiesDir, "doc.go")].Doc.Text(), -1)
	isCall := func(f *ast.Field) bool { return strings.TrimPrefix(types.ExprString(f.Type), "*") == "Call" }
	checked := 0
	for path, f := range files {
		if filepath.ToSlash(filepath.Dir(path)) != "engine/internal/core" || strings.HasSuffix(path, "_test.go") {
			continue
		}
		for _, d := range f.Decls {
			fn, isFunc := d.(*ast.FuncDecl)
			if !isFunc || !fn.Name.IsExported() {
				continue
			}
			name, fields := "core."+fn.Name.Name, fn.Type.Params
			if fn.Recv != nil {
				name, fields = fn.Name.Name, fn.Recv
			}
			if slices.ContainsFunc(fields.List, isCall) {
				checked++
				if !slices.Contains(listed, name) {
					t.Errorf("%s/doc.go does not list %s", familiesDir, name)
				}
			}
		}
	}
	if checked == 0 {
		t.Error("no function of package core takes a Call")
	}
}
