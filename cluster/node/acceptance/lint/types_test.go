package lint

import (
	"cmp"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// ceilings hold the types that each feature is tempted to add to. A feature gets a type of its own instead, as
// the doc.go of its package tells. That takes one field, and only this is a reason to raise a number.
var ceilings = []struct {
	dir, name       string
	methods, fields int
}{
	{"resp", "Server", 76, 44},
	{"resp", "Conn", 296, 42},
	{"engine/internal/core", "Engine", 106, 36},
	{"engine/internal/core", "Call", 264, 20},
	{"cluster", "Node", 102, 27},
	{"cluster", "group", 269, 52},
}

// packageLinesMax limits the code lines of a package, without its tests.
const packageLinesMax = 6400

// largePackages have more code lines than packageLinesMax. A ceiling here only falls: to add to such a package, first
// move a part of it into a package of its own.
var largePackages = map[string]int{
	"cluster":              14900,
	"cluster/node":         6770,
	"cluster/node/sim":     9080,
	"engine/internal/core": 18133,
	"engine/lua":           8460,
	"engine/value":         11643,
	"resp":                 17495,
}

// countedWith names the packages whose lines count towards the ceiling of another package. The states of a request
// are a part of the server that has its own package only to keep its fields private.
var countedWith = map[string]string{"resp/internal/flow": "resp"}

// packageSlackMax is how far a ceiling may be above its package, so that lines which were removed do not come back.
const packageSlackMax = 300

func TestPackagesDoNotGrow(t *testing.T) {
	_, files := goFiles(t)
	lines := map[string]int{}
	for path := range files {
		if !strings.HasSuffix(path, "_test.go") {
			dir := filepath.ToSlash(filepath.Dir(path))
			lines[cmp.Or(countedWith[dir], dir)] += len(codeLinesOfFile(t, path))
		}
	}
	for dir, n := range lines {
		if ceiling := max(largePackages[dir], packageLinesMax); n > ceiling {
			t.Errorf("%s has %d code lines, at most %d", dir, n, ceiling)
		}
	}
	for dir, ceiling := range largePackages {
		if n := lines[dir]; n <= packageLinesMax {
			t.Errorf("%s has only %d code lines: delete its ceiling", dir, n)
		} else if ceiling > n+packageSlackMax {
			t.Errorf("%s has only %d code lines: lower its ceiling of %d", dir, n, ceiling)
		}
	}
}

func TestBigTypesDoNotGrow(t *testing.T) {
	_, files := goFiles(t)
	for _, c := range ceilings {
		var decls []ast.Decl
		for path, f := range files {
			if filepath.Dir(path) == c.dir && !strings.HasSuffix(path, "_test.go") {
				decls = append(decls, f.Decls...)
			}
		}
		methods, fields := countMethods(decls, c.name), countFields(decls, c.name)
		t.Logf("%s.%s has %d methods and %d fields", c.dir, c.name, methods, fields)
		if methods == 0 || fields == 0 || methods > c.methods || fields > c.fields {
			t.Errorf("%s.%s: want 1 to %d methods, and 1 to %d fields", c.dir, c.name, c.methods, c.fields)
		}
	}
}

// countMethods counts the functions that have a type, or a pointer to it, as their receiver or as a parameter.
// Command handlers do not count, because a new command needs a new handler.
func countMethods(decls []ast.Decl, name string) (n int) {
	takes := func(list *ast.FieldList) bool {
		return list != nil && slices.ContainsFunc(list.List, func(f *ast.Field) bool {
			return strings.TrimPrefix(types.ExprString(f.Type), "*") == name
		})
	}
	for _, d := range decls {
		fn, ok := d.(*ast.FuncDecl)
		if ok && (takes(fn.Recv) || takes(fn.Type.Params) && !strings.HasPrefix(fn.Name.Name, "cmd")) {
			n++
		}
	}
	return n
}

// countFields counts the names of a struct's fields. An embedded type is one.
func countFields(decls []ast.Decl, name string) (n int) {
	for _, d := range decls {
		ast.Inspect(d, func(node ast.Node) bool {
			if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == name {
				n = spec.Type.(*ast.StructType).Fields.NumFields()
			}
			_, isGroup := node.(*ast.GenDecl)
			return isGroup
		})
	}
	return n
}

func TestTypeSizeLintCountsMethodsAndFields(t *testing.T) {
	f, err := parser.ParseFile(token.NewFileSet(), "", `package p
		type T struct { a, b int; U }
		type U struct { c int }
		func (t *T) method(other *T) {}
		func function(int, T) {}
		func cmdGet(t *T) {}
		func (u *U) takes(t *T) {}
		func (u *U) returns() *T { return nil }`, 0)
	if err != nil {
		t.Fatal(err)
	}
	if methods, fields := countMethods(f.Decls, "T"), countFields(f.Decls, "T"); methods != 3 || fields != 3 {
		t.Errorf("got %d methods and %d fields, want 3 of each", methods, fields)
	}
}
