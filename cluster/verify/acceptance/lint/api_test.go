package lint

import (
	"flag"
	"fmt"
	"go/ast"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "add the new exported names of the promised packages to "+apiFile)

const apiFile = "cluster/verify/acceptance/lint/testdata/api.txt"

// promisedPackages are the packages that the manual shows. All other Go names may change.
var promisedPackages = []string{"resp/client", "cluster/foxtailtest", "cluster/node/testserver"}

// Programs that follow the manual must keep compiling, so an exported name of a promised package keeps its type. A new
// name must be listed too, so that the promise does not grow by accident.
func TestPromisedPackagesKeepTheirNames(t *testing.T) {
	_, files := goFiles(t)
	var today []string
	for path, file := range files {
		dir := filepath.Dir(path)
		if slices.Contains(promisedPackages, dir) && !strings.HasSuffix(path, "_test.go") {
			for _, declaration := range exportedDeclarations(file) {
				today = append(today, dir+" "+declaration+"\n")
			}
		}
	}
	slices.Sort(today)

	text, err := os.ReadFile(apiFile)
	if err != nil {
		t.Fatal(err)
	}
	listed := slices.Collect(strings.Lines(string(text)))
	for _, line := range listed {
		if !slices.Contains(today, line) {
			t.Fatalf("programs may use this declaration, which is gone or has changed: %s", line)
		}
	}
	if *update {
		if err := os.WriteFile(apiFile, []byte(strings.Join(today, "")), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	for _, line := range today {
		if !slices.Contains(listed, line) {
			t.Errorf("run this test with -update if the new declaration is to be promised: %s", line)
		}
	}
}

// exportedDeclarations describes each exported name of a file, including fields and methods, with its declared type.
func exportedDeclarations(file *ast.File) (list []string) {
	ast.Inspect(file, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			receiver := typesOf(n.Recv)
			if n.Name.IsExported() && (n.Recv == nil || ast.IsExported(strings.TrimLeft(receiver, "*"))) {
				list = append(list, fmt.Sprintf("func (%s) %s(%s) (%s)", receiver, n.Name,
					typesOf(n.Type.Params), typesOf(n.Type.Results)))
			}
			return false
		case *ast.ValueSpec:
			list = append(list, exportedNames("value ", n.Names, n.Type)...)
			return false
		case *ast.TypeSpec:
			if structure, isStruct := n.Type.(*ast.StructType); !isStruct {
				list = append(list, exportedNames("type ", []*ast.Ident{n.Name}, n.Type)...)
			} else if n.Name.IsExported() {
				list = append(list, "type "+n.Name.Name+" struct")
				for _, field := range structure.Fields.List {
					list = append(list, exportedNames("field "+n.Name.Name+".", field.Names, field.Type)...)
				}
			}
			return false
		}
		return true
	})
	return list
}

// exportedNames returns each exported name between the prefix and its type, which may be nil.
func exportedNames(prefix string, names []*ast.Ident, typ ast.Expr) (list []string) {
	for _, name := range names {
		if name.IsExported() && typ == nil {
			list = append(list, prefix+name.Name)
		} else if name.IsExported() {
			list = append(list, prefix+name.Name+" "+types.ExprString(typ))
		}
	}
	return list
}

// typesOf lists the types of parameters without their names, which callers do not depend on.
func typesOf(fields *ast.FieldList) string {
	if fields == nil {
		return ""
	}
	var list []string
	for _, field := range fields.List {
		list = append(list, slices.Repeat([]string{types.ExprString(field.Type)}, max(len(field.Names), 1))...)
	}
	return strings.Join(list, ", ")
}
