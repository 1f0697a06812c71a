package core

import (
	"flag"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var closeLevel = flag.Int("close-level", 0, "record the contents of the feature levels up to this newly released level")

const releasedLevelsFile = "testdata/released_levels.txt"

// A node of a released version cannot apply a command or a behaviour that was added to its feature level later, so it
// would diverge from upgraded nodes. releasedLevelsFile lists the contents of each released level, which must never
// change.
func TestReleasedFeatureLevelsNeverChange(t *testing.T) {
	today := levelContents(t)
	text, err := os.ReadFile(releasedLevelsFile)
	if err != nil {
		t.Fatal(err)
	}
	released := strings.SplitAfter(string(text), "\n\n")
	released = slices.DeleteFunc(released, func(paragraph string) bool { return paragraph == "" })

	for len(released) < *closeLevel {
		released = append(released, strings.Join(today[len(released)+1], "\n")+"\n\n")
		if err := os.WriteFile(releasedLevelsFile, []byte(strings.Join(released, "")), 0o644); err != nil {
			t.Fatal(err)
		}
	}

	open := len(released) + 1
	if Level > open {
		t.Errorf("Level is %d, but level %d is still open: run this test with -close-level %[2]d", Level, open)
	}
	for i, paragraph := range released {
		level := i + 1
		names := strings.Fields(paragraph)
		for _, name := range today[level] {
			if !slices.Contains(names, name) {
				t.Errorf("%s has joined the released feature level %d, so nodes of different versions would diverge. "+
					"Use a new constant with the first unreleased level, %d, in SinceLevel or in the guard of the "+
					"behaviour. Set Level to %[3]d if Level is lower", name, level, open)
			}
		}
		for _, name := range names {
			if !slices.Contains(today[level], name) {
				t.Errorf("%s has left the released feature level %d, so old logs would replay differently. "+
					"Restore it, or correct %s if you only renamed a constant", name, level, releasedLevelsFile)
			}
		}
	}
}

// numericConstant matches a line that declares a name with a number.
var numericConstant = regexp.MustCompile(`^\s*(?:const )?(\w+)(?: int)? += (\d+)\s`)

// levelContents returns, by feature level, the commands, the constants of package feature, and the constants of other
// packages whose names end in Level.
func levelContents(t *testing.T) map[int][]string {
	contents := map[int][]string{}
	for _, cmd := range Commands() {
		level := max(cmd.sinceLevel, 1)
		contents[level] = append(contents[level], cmd.Name)
	}
	for _, name := range slices.Sorted(maps.Keys(sessionCommands)) {
		level := max(sessionCommands[name].row.sinceLevel, 1)
		contents[level] = append(contents[level], "script:"+name)
	}

	module := os.DirFS("../../..")
	scan := func(file string, _ fs.DirEntry, err error) error {
		if file == "cluster/verify/sim" {
			return fs.SkipDir
		}
		isSource := strings.HasSuffix(file, ".go") && !strings.HasSuffix(file, "_test.go")
		if err != nil || !isSource {
			return err
		}

		source, err := fs.ReadFile(module, file)
		pkg := path.Base(path.Dir(file))
		for line := range strings.Lines(string(source)) {
			if pkg != "feature" && !strings.Contains(line, "Level ") {
				continue
			}
			m := numericConstant.FindStringSubmatch(line)
			if m == nil || m[1] == "Level" {
				continue
			}
			if pkg == "feature" || strings.HasSuffix(m[1], "Level") {
				level, _ := strconv.Atoi(m[2]) // The pattern admits only digits.
				contents[level] = append(contents[level], fmt.Sprint(pkg, ".", m[1]))
			}
		}
		return err
	}
	for _, dir := range []string{"cluster", "engine", "resp"} {
		if err := fs.WalkDir(module, dir, scan); err != nil {
			t.Fatal(err)
		}
	}
	return contents
}
