package lint

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// root is the directory of the module.
const root = "../../../.."

// goFiles changes to the root directory of the module, and returns all parsed Go files by path.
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
	goFiles(t) // Read all sources, so that a change to any of them invalidates the cached test result.

	t.Setenv("GOGC", "1000") // The live heap of gofmt is tiny, so the default pacing collects almost continuously.
	if out, err := exec.Command("gofmt", "-l", ".").CombinedOutput(); err != nil || len(out) > 0 {
		t.Errorf("gofmt -l .: %v\n%s", err, out)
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
