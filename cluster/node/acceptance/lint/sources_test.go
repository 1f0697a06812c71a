package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
)

// root is the directory of the module.
const root = "../../../.."

// goFiles returns the parsed sources of the module by path, and lets the test go on at its root.
func goFiles(t *testing.T) (*token.FileSet, map[string]*ast.File) {
	t.Helper()
	t.Chdir(root)
	files, err := parseAll()
	if err != nil {
		t.Fatal(err)
	}
	return positions, files
}

var positions = token.NewFileSet()

var parseAll = sync.OnceValues(func() (map[string]*ast.File, error) {
	files := map[string]*ast.File{}
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case d.IsDir() && len(path) > 1 && strings.HasPrefix(d.Name(), "."):
			return filepath.SkipDir
		case d.IsDir() || !strings.HasSuffix(path, ".go"):
			return nil
		}
		files[path], err = parser.ParseFile(positions, path, nil, parser.ParseComments)
		return err
	})
	return files, err
})

func TestSourcesAreFormatted(t *testing.T) {
	goFiles(t) // go test keeps a result until a file changes that the test itself has read
	if out, err := exec.Command("gofmt", "-l", ".").CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("gofmt -l .: %v\n%s", err, out)
	}
}

// Limits of size, in code lines. A file or function that outgrows its limit usually holds two ideas.
const (
	fileLinesMax     = 660
	functionLinesMax = 70
	testLinesMax     = 150 // flat lists of calls and answers
)

func TestSourcesAreShort(t *testing.T) {
	fset, files := goFiles(t)
	for path, f := range files {
		code := codeLinesOfFile(t, path)
		if n := len(code); n > fileLinesMax {
			t.Errorf("%s has %d code lines, at most %d", path, n, fileLinesMax)
		}
		for _, d := range f.Decls {
			fn, ok := d.(*ast.FuncDecl)
			if !ok {
				continue
			}
			limit := functionLinesMax
			if strings.HasSuffix(path, "_test.go") {
				limit = testLinesMax
			}
			first := slices.Index(code, fset.PositionFor(fn.Pos(), false).Line)
			last := slices.Index(code, fset.PositionFor(fn.End(), false).Line)
			if n := last - first + 1; n > limit {
				t.Errorf("%s: %s has %d code lines, at most %d", path, fn.Name.Name, n, limit)
			}
		}
	}
}

func TestEveryPackageHasDocComment(t *testing.T) {
	_, files := goFiles(t)
	said := map[string]bool{}
	for path, f := range files {
		dir := filepath.Dir(path)
		said[dir] = said[dir] || f.Doc != nil && !strings.HasSuffix(path, "_test.go")
	}
	for dir, ok := range said {
		if !ok {
			t.Errorf("%s: no package comment", dir)
		}
	}
}
