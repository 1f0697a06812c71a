package main

import (
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
)

var knownMarks = []string{"all", "arm", "docker", "kubernetes", "quiet", "race", "redis6", "redis8", "valkey"}

// readTests returns the marks of each test and fuzz test in a directory, including those with the tag integration.
func readTests(dir string) (map[string][]string, error) {
	context := build.Default
	context.BuildTags = []string{"integration"}
	pkg, err := context.ImportDir(dir, 0)
	if err != nil {
		return nil, err
	}

	tests := map[string][]string{}
	for _, name := range slices.Concat(pkg.TestGoFiles, pkg.XTestGoFiles) {
		path := filepath.Join(dir, name)
		file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.ParseComments|parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}

		testOf := map[*ast.CommentGroup]string{}
		for _, decl := range file.Decls {
			if fn, ok := decl.(*ast.FuncDecl); ok && isTest(fn) {
				tests[fn.Name.Name], testOf[fn.Doc] = nil, fn.Name.Name
			}
		}

		for _, group := range file.Comments {
			for _, line := range group.List {
				mark, isMark := strings.CutPrefix(line.Text, "//ci:")
				if !isMark {
					continue
				}

				mark, _, _ = strings.Cut(mark, " ") // A reason may follow.
				test := testOf[group]
				if test == "" || !slices.Contains(knownMarks, mark) {
					return nil, fmt.Errorf("%s: the mark %q must be one of %v, in the doc comment of a test",
						path, mark, knownMarks)
				}
				tests[test] = append(tests[test], mark)
			}
		}
	}
	return tests, nil
}

func isTest(fn *ast.FuncDecl) bool {
	name := fn.Name.Name
	if fn.Recv != nil || name == "TestMain" {
		return false
	}
	return strings.HasPrefix(name, "Test") || strings.HasPrefix(name, "Fuzz")
}

// selectTests returns the sorted names of the tests that meet all conditions. For example, "race,-quiet" selects the
// tests that have the mark race and lack the mark quiet.
func selectTests(tests map[string][]string, conditions string) (names []string) {
	for name, marks := range tests {
		isViolated := func(condition string) bool {
			mark, isExcluded := strings.CutPrefix(condition, "-")
			return slices.Contains(marks, mark) == isExcluded
		}
		if !slices.ContainsFunc(strings.Split(conditions, ","), isViolated) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// execSelected replaces this process by a test binary that runs the selected tests of the current directory.
func execSelected(conditions string, command []string) error {
	tests, err := readTests(".")
	if err != nil {
		return err
	}
	// Without a filter the binary also runs its examples, which have no marks.
	if names := selectTests(tests, conditions); len(names) < len(tests) {
		command = append(command, "-test.run=^("+strings.Join(names, "|")+")$")
	}
	return syscall.Exec(command[0], command, os.Environ())
}
