package lint

import (
	"go/ast"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

var (
	// statedInvariant matches the first line of an invariant's statement, and listedInvariant its row in the index.
	statedInvariant = regexp.MustCompile(`^//(?:\t|   - )([A-Z]\d+) +[A-Z]`)
	listedInvariant = regexp.MustCompile(`^//\t([A-Z]\d+) +([a-z-]+) +(\w+\.go) +(?:\w+\.)?(Test\w+)$`)
)

// Each numbered invariant of package cluster is stated once, and cluster/doc.go lists it with a name and a test.
func TestInvariantsOfClusterAreListed(t *testing.T) {
	_, files := goFiles(t)
	statedIn, functions := map[string]string{}, map[string]bool{}
	var rows [][]string
	for path, file := range files {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok {
				functions[f.Name.Name] = true
			}
		}
		if !slices.Contains([]string{"cluster", "cluster/internal/voters"}, filepath.Dir(path)) ||
			strings.HasSuffix(path, "_test.go") {
			continue
		}
		for _, group := range file.Comments {
			for _, line := range group.List {
				if row := listedInvariant.FindStringSubmatch(line.Text); row != nil {
					rows = append(rows, row[1:])
				} else if m := statedInvariant.FindStringSubmatch(line.Text); m != nil {
					if other := statedIn[m[1]]; other != "" {
						t.Errorf("both %s and %s state an invariant %s", path, other, m[1])
					}
					statedIn[m[1]] = filepath.Base(path)
				}
			}
		}
	}
	names := map[string]bool{}
	for _, row := range rows {
		number, name, file, test := row[0], row[1], row[2], row[3]
		if statedIn[number] != file || names[name] || !functions[test] {
			t.Errorf("the row %v needs a unique name, the file %q, and a test that exists", row, statedIn[number])
		}
		names[name] = true
		delete(statedIn, number)
	}
	if len(statedIn) > 0 || len(rows) == 0 {
		t.Errorf("cluster/doc.go lists %d invariants, and lacks these: %v", len(rows), statedIn)
	}
}
