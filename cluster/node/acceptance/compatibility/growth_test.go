package compatibility

import (
	"flag"
	"fmt"
	"go/token"
	"go/types"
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

	// addedNamesMax limits the names that one release adds outside offeredPackages.
	addedNamesMax = 100
)

// offeredPackages are the packages that the manual offers to other programs. They may gain any name.
var offeredPackages = []string{"resp/client", "cluster/foxtailtest", "cluster/node/testserver"}

// nameList maps each line of a list to the reason that follows " # ", or to "".
type nameList map[string]string

func readList(t *testing.T, path string) nameList {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	list := nameList{}
	for line := range strings.Lines(string(text)) {
		name, reason, _ := strings.Cut(strings.TrimSpace(line), " # ")
		list[name] = reason
	}
	return list
}

func (l nameList) write(t *testing.T, path string) {
	t.Helper()
	var text strings.Builder
	for _, name := range slices.Sorted(maps.Keys(l)) {
		text.WriteString(strings.TrimSuffix(name+" # "+l[name], " # ") + "\n")
	}
	if err := os.WriteFile(path, []byte(text.String()), 0o644); err != nil {
		t.Fatal(err)
	}
}

// addedTo returns the names of v that are not released, with their entries in reasons.
func (v *version) addedTo(released, reasons nameList) nameList {
	added := nameList{}
	for name := range v.reachableNames() {
		if _, isReleased := released[name]; !isReleased {
			added[name] = reasons[name]
		}
	}
	return added
}

// namesOfLastRelease reads the last release from git's history.
func namesOfLastRelease(t *testing.T) nameList {
	t.Helper()
	return load(t, filesAt(t, releases[lastRelease])).addedTo(nil, nil)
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
		today.addedTo(released, readList(t, addedFile)).write(t, addedFile)
	}
	for _, violation := range today.violations(t, readList(t, releasedFile), readList(t, addedFile)) {
		t.Error(violation)
	}
}

// violations compares the reachable names with the lists, and applies the rules for new names (see doc.go).
func (v *version) violations(t *testing.T, released, listed nameList) (found []string) {
	t.Helper()
	names, added := v.reachableNames(), v.addedTo(released, listed)
	for name := range released {
		// A type without a public name may be renamed. TestReleasedAPIStillCompiles checks the members of such a type.
		dir, member, _ := strings.Cut(name, " ")
		if names[name] == nil && token.IsExported(member) && !strings.Contains(dir+"/", "/internal/") {
			found = append(found, name+" is released, and must stay: keep it in the package's deprecated.go")
		}
	}
	for name := range listed {
		if _, isAdded := added[name]; !isAdded {
			found = append(found, name+" is listed, but is not a new name: run "+updateCommand)
		}
	}
	limited := map[types.Object]string{} // one member can have several lines, because of aliases
	for _, name := range slices.Sorted(maps.Keys(added)) {
		if _, isListed := listed[name]; !isListed {
			found = append(found, name+" is a new exported name: if that is intended, run "+updateCommand)
		}
		dir, _ := directoryOf(names[name].Pkg()) // an old alias of an offered type gains the members of that type
		if !slices.Contains(offeredPackages, dir) && added[limited[names[name]]] == "" {
			limited[names[name]] = name
		}
	}
	if len(limited) > addedNamesMax {
		found = append(found, fmt.Sprintf("%d names are new since the last release, at most %d: "+
			"move code below an internal directory", len(limited), addedNamesMax))
	}
	maps.DeleteFunc(limited, func(_ types.Object, name string) bool { return added[name] != "" })
	used := v.usedByOtherLayers(t, slices.Collect(maps.Keys(limited)))
	for object, name := range limited {
		if !used[object] {
			found = append(found, name+" is not used by another layer of the program: unexport it, or move it below "+
				"an internal directory. If neither is possible, append \" # REASON\" to its line in "+addedFile)
		}
	}
	slices.Sort(found)
	return found
}

func TestRulesForNewNames(t *testing.T) {
	v := loadSources(t, map[string]string{
		".": `package main; import "/a"; import "/a/same"; func main() { a.New().Used(); same.Run() }`,
		"a": `package a
			import "/a/internal/core"
			type T = core.T
			func New() *T { return nil }
			func OnlyNeighbor() {}
			func OnlyTool() {}
			func Explained() {}`,
		"a/internal/core": `package core
			type T struct { inner; private int }
			type inner struct { Promoted []Hidden }
			type Hidden struct { Field int }
			type Unreachable struct { Field int }
			func (*T) Used() {}`,
		"a/same":      `package same; import "/a"; func Run() { a.OnlyNeighbor() }`,
		"tool":        `package main; import "/a"; func main() { a.OnlyTool() }`,
		"resp/client": `package client; func Offered() {}; func Unlisted() {}`,
	})
	released := nameList{"a T": "", "a New": "", "a/same Run": "", "a Removed": "", "a/internal/core Renamed.X": ""}
	listed := nameList{
		"a T.Used": "", "a T.Promoted": "", "a/internal/core Hidden.Field": "", "a OnlyNeighbor": "", "a OnlyTool": "",
		"a Explained": "a reason", "resp/client Offered": "", "a Stale": "",
	}
	want := []string{
		"a OnlyNeighbor is not used", "a OnlyTool is not used", "a Removed is released", "a Stale is listed",
		"a T.Promoted is not used", "a/internal/core Hidden.Field is not used", "resp/client Unlisted is a new",
	}
	if got := v.violations(t, released, listed); !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got\n%s\nwant\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}

func TestNewNamesAreLimited(t *testing.T) {
	source, listed := "package a", nameList{}
	for i := range addedNamesMax + 1 {
		source += fmt.Sprintf("; const C%d = 0", i)
		listed[fmt.Sprint("a C", i)] = "a reason"
	}
	got := loadSources(t, map[string]string{"a": source}).violations(t, nil, listed)
	if len(got) != 1 || !strings.HasPrefix(got[0], "101 names are new") {
		t.Errorf("got %q, want only that 101 names are too many", got)
	}
}
