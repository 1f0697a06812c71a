package compatibility

import (
	"flag"
	"go/token"
	"maps"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
)

var update = flag.Bool("update", false, "rewrite the lists of exported names in testdata")

const (
	releasedFile  = "testdata/api_released.txt" // the names of the last release
	addedFile     = "testdata/api_added.txt"    // the names that have been added since
	updateCommand = "go test ./cluster/node/acceptance/compatibility -update"
)

// nameList is a set of names, each in the form "directory Name" or "directory Type.Member".
type nameList map[string]bool

func readList(t *testing.T, path string) nameList {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	list := nameList{}
	for line := range strings.Lines(string(text)) {
		list[strings.TrimSpace(line)] = true
	}
	return list
}

func (l nameList) write(t *testing.T, path string) {
	t.Helper()
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(l)) {
		text.WriteString(name + "\n")
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// addedTo returns the exported names of v that are not in the list released.
func (v *version) addedTo(released nameList) nameList {
	added := nameList{}
	for name := range v.reachableNames() {
		if !released[name] {
			added[name] = true
		}
	}
	return added
}

// namesOfLastRelease returns the exported names of the last release, whose source it reads from the git history.
func namesOfLastRelease(t *testing.T) nameList {
	t.Helper()
	return load(t, filesAt(t, releases[lastRelease])).addedTo(nil)
}

func skipUnlessLinux(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the lists contain the names of a build for Linux")
	}
}

func TestExportedNamesAreListed(t *testing.T) {
	skipUnlessLinux(t)
	today := load(t, os.DirFS(root))
	if *update {
		released := namesOfLastRelease(t)
		released.write(t, releasedFile)
		today.addedTo(released).write(t, addedFile)
	}
	for _, violation := range today.violations(readList(t, releasedFile), readList(t, addedFile)) {
		t.Error(violation)
	}
}

// violations returns a message for each mismatch between the exported names of v and the lists of released and added
// names.
func (v *version) violations(released, listed nameList) (found []string) {
	names := v.reachableNames()
	added := v.addedTo(released)
	for name := range released {
		// A type without a public name may be renamed. TestReleasedAPIStillCompiles checks the members of such a type.
		dir, member, _ := strings.Cut(name, " ")
		if names[name] == nil && token.IsExported(member) && !strings.Contains(dir+"/", "/internal/") {
			found = append(found, name+" is released, and must stay: keep it in the package's deprecated.go")
		}
	}
	for name := range listed {
		if !added[name] {
			found = append(found, name+" is listed, but is not a new name: run "+updateCommand)
		}
	}
	for name := range added {
		if !listed[name] {
			found = append(found, name+" is a new exported name: if that is intended, run "+updateCommand)
		}
	}
	slices.Sort(found)
	return found
}

func TestListsMustMatchReachableNames(t *testing.T) {
	v := loadSources(t, map[string]string{
		"a": `package a
			import "/a/internal/core"
			type T = core.T
			func New() *T { return nil }
			func Unlisted() {}`,
		"a/internal/core": `package core
			type T struct { inner; private int }
			type inner struct { Promoted []Hidden }
			type Hidden struct { Field int }
			type Unreachable struct { Field int }
			func (*T) Listed() {}`,
	})
	released := nameList{"a T": true, "a New": true, "a Removed": true, "a/internal/core Renamed.X": true}
	listed := nameList{"a T.Listed": true, "a Stale": true}
	want := []string{
		"a Removed is released", "a Stale is listed", "a T.Promoted is a new", "a Unlisted is a new",
		"a/internal/core Hidden.Field is a new",
	}
	if got := v.violations(released, listed); !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
