// Package testcache tells the cache of `go test` about the sources of programs that a test builds.
// Only tests import this package.
//
// `go test` reuses a passed result until the test binary changes, or a file of the module that the test process has
// opened or examined. It does not see the files that a child process such as `go build` reads. Without this package, a
// test that builds the program would keep passing after the program has been broken.
package testcache

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
)

// sources is the part of the output of `go list` that names the inputs of a package.
type sources struct {
	Dir    string
	Module *struct {
		Main  bool
		GoMod string
	}
	// IgnoredGoFiles are excluded by build constraints. An edit of the constraint can include them.
	GoFiles, IgnoredGoFiles, SFiles, HFiles, EmbedFiles []string
}

// DependOn makes the cached result of the running test depend on the source files and embedded files of packages, and
// of their dependencies in this module. listArgs are flags and patterns for `go list`, which runs in dir.
//
// REQUIRES: a test is running, because accesses before testing.M.Run are not recorded.
func DependOn(dir string, listArgs ...string) error {
	const fields = "-json=Dir,Module,GoFiles,IgnoredGoFiles,SFiles,HFiles,EmbedFiles"
	var complaints bytes.Buffer
	cmd := exec.Command("go", append([]string{"list", "-deps", fields}, listArgs...)...)
	cmd.Dir = dir
	cmd.Stderr = &complaints
	out, err := cmd.Output()
	if err != nil {
		return fmt.Errorf("%v: %w\n%s", cmd, err, &complaints)
	}
	for decoder := json.NewDecoder(bytes.NewReader(out)); decoder.More(); {
		var pkg sources
		if err := decoder.Decode(&pkg); err != nil {
			return fmt.Errorf("%v: %w", cmd, err)
		}
		for _, path := range pkg.paths() {
			// The go command records each file that a test examines as an input of the cached result.
			if _, err := os.Stat(path); err != nil {
				return err
			}
		}
	}
	return nil
}

// paths returns the inputs of a package of this module. The directory is one of them, because its modification time
// reveals a new file. go.mod stands for the packages of other modules, whose files never change within a version.
func (s sources) paths() []string {
	if s.Module == nil || !s.Module.Main {
		return nil
	}
	paths := []string{s.Module.GoMod, s.Dir}
	for _, name := range slices.Concat(s.GoFiles, s.IgnoredGoFiles, s.SFiles, s.HFiles, s.EmbedFiles) {
		if !filepath.IsAbs(name) { // the generated main file of a test binary is in the build cache
			paths = append(paths, filepath.Join(s.Dir, name))
		}
	}
	return paths
}
