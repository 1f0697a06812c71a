package compatibility

import (
	"archive/zip"
	"bytes"
	"fmt"
	"go/ast"
	"go/build"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/fstest"
)

const (
	modulePath = "github.com/laurocaetano/foxtail"
	root       = "../../../.."
)

// releases are the commits of the released versions.
var releases = map[string]string{
	"0.1": "b18dea2", "0.2": "08f79b5", "0.3": "7a3d945", "0.4": "e6fd0aa3", "0.5": "3224819a", "0.6": "3f2646fb",
	"0.7": "a4afa512", "0.7.1": "9b1f3eca", "0.8": "c4e8fe56", "0.9": "d3ba2f8b", "0.9.1": "933555aa",
	"0.10": "4d78152a", "0.11": "00f8392a", "0.11.1": "368ef175", "0.12": "4532140f",
}

const lastRelease = "0.12"

var (
	positions = token.NewFileSet()
	// dependencies imports the packages of other modules, in the versions that go.mod requires today. All loaded
	// versions of this module share these packages.
	dependencies = importer.ForCompiler(positions, "gc", func(importPath string) (io.ReadCloser, error) {
		files, err := programExports()
		if err == nil && files[importPath] == "" {
			files, err = exportFiles(importPath)
		}
		if err != nil {
			return nil, err
		}
		return os.Open(files[importPath])
	})
	// programExports finds the export data of nearly all dependencies with two runs of go list, which is faster than
	// one run for each package.
	programExports = sync.OnceValues(func() (map[string]string, error) {
		foreign, err := output("go", "list", "-deps", "-f",
			"{{if not (and .Module .Module.Main)}}{{.ImportPath}}{{end}}", "./...")
		if err != nil {
			return nil, err
		}
		return exportFiles(strings.Fields(string(foreign))...)
	})
)

// exportFiles returns the files with the compiled types of packages, by import path.
func exportFiles(importPaths ...string) (map[string]string, error) {
	list := []string{"list", "-export", "-f", "{{.ImportPath}} {{.Export}}"}
	out, err := output("go", append(list, importPaths...)...)
	files := map[string]string{}
	for line := range strings.Lines(string(out)) {
		importPath, file, _ := strings.Cut(strings.TrimSpace(line), " ")
		files[importPath] = file
	}
	return files, err
}

// output runs a command at the module's root, and returns its standard output.
func output(name string, args ...string) ([]byte, error) {
	var stderr strings.Builder
	cmd := exec.Command(name, args...)
	cmd.Dir, cmd.Stderr = root, &stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%v: %w\n%s", cmd, err, &stderr)
	}
	return out, nil
}

// filesAt returns the Go files of a commit.
func filesAt(t *testing.T, commit string) fs.FS {
	t.Helper()
	if _, err := output("git", "cat-file", "-e", commit+"^{commit}"); err != nil {
		t.Skipf("the test needs git, and the history back to %s: %v", commit, err)
	}
	archive, err := output("git", "archive", "--format=zip", "-0", commit, "--", "*.go")
	if err != nil {
		t.Fatal(err)
	}
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// version is this module's source and type information at one commit. It implements types.Importer.
type version struct {
	files    fs.FS
	packages map[string]*types.Package // by import path, including internal packages
	public   []string                  // import paths of the packages that other modules can import
}

// load type-checks the declarations of the module's importable packages.
func load(t *testing.T, files fs.FS) *version {
	t.Helper()
	v := &version{files: files, packages: map[string]*types.Package{}}
	err := fs.WalkDir(files, ".", func(dir string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() || dir == "." {
			return err
		}
		_, noModule := fs.Stat(files, dir+"/go.mod")
		if name := entry.Name(); noModule == nil || name[0] == '.' || name == "internal" || name == "testdata" {
			return fs.SkipDir
		}
		sources, err := v.parse(dir, parser.PackageClauseOnly)
		isCommand := func(f *ast.File) bool { return f.Name.Name == "main" }
		if err != nil || len(sources) == 0 || slices.ContainsFunc(sources, isCommand) {
			return err
		}
		v.public = append(v.public, modulePath+"/"+dir)
		_, err = v.Import(modulePath + "/" + dir)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return v
}

// loadSources loads a test module that has one file in each directory. In the sources, an import path that starts with
// a slash is relative to the module's path.
func loadSources(t *testing.T, sources map[string]string) *version {
	t.Helper()
	files := fstest.MapFS{}
	for dir, text := range sources {
		text = strings.ReplaceAll(text, `"/`, `"`+modulePath+"/")
		files[path.Join(dir, "p.go")] = &fstest.MapFile{Data: []byte(text)}
	}
	return load(t, files)
}

func (v *version) Import(importPath string) (*types.Package, error) {
	dir, isOwn := strings.CutPrefix(importPath, modulePath+"/")
	if !isOwn {
		return dependencies.Import(importPath)
	}
	if pkg := v.packages[importPath]; pkg != nil {
		return pkg, nil
	}
	sources, err := v.parse(dir, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}
	config := types.Config{Importer: v, IgnoreFuncBodies: true}
	v.packages[importPath], err = config.Check(importPath, positions, sources, nil)
	return v.packages[importPath], err
}

// parse returns the files of a directory that go build compiles on this machine.
func (v *version) parse(dir string, mode parser.Mode) (sources []*ast.File, err error) {
	context := build.Default
	context.JoinPath = path.Join
	context.OpenFile = func(name string) (io.ReadCloser, error) { return v.files.Open(name) }
	names, err := fs.Glob(v.files, path.Join(dir, "*.go"))
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if isBuilt, err := context.MatchFile(dir, path.Base(name)); err != nil {
			return nil, err
		} else if !isBuilt || strings.HasSuffix(name, "_test.go") {
			continue
		}
		text, err := fs.ReadFile(v.files, name)
		if err != nil {
			return nil, err
		}
		source, err := parser.ParseFile(positions, name, text, mode)
		if err != nil {
			return nil, err
		}
		sources = append(sources, source)
	}
	return sources, nil
}
