//go:build integration

package compatibility

import (
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// permitted matches the API differences that are allowed between any two versions.
var permitted = []*regexp.Regexp{
	// The B-tree fields of streams may change, because the manual has never documented them.
	regexp.MustCompile(`^engine/value: (Stream\.(Nodes|Groups)|StreamGroup\.(Pending|Consumers)|` +
		`StreamConsumer\.Pending): changed from \*github\.com/tidwall/btree\.`),
	// These constants are meant to change: versions, the feature level, and the wording of help and of errors.
	regexp.MustCompile(`^\S+: (Version|RedisVersion|Level|\w*Usage|Err\w+): value changed`),
}

// brokenFile lists the names whose compatibility an earlier release has already broken, as "version directory: name".
const brokenFile = "testdata/broken.txt"

// changedName matches "directory: name" in a result of incompatibilities.
var changedName = regexp.MustCompile(`^\S+: [^:,]+`)

// lastUnchecked is the last release that was made without this test.
const lastUnchecked = "0.4"

// reasonHeading matches the first line of a group in brokenFile.
var reasonHeading = regexp.MustCompile(`^# (\w+): `)

// brokenNames returns the reason for each "directory: name" that brokenFile lists for a release.
func brokenNames(t *testing.T, release string) map[string]string {
	t.Helper()
	text, err := os.ReadFile(brokenFile)
	if err != nil {
		t.Fatal(err)
	}
	reasons, reason := map[string]string{}, ""
	for line := range strings.Lines(string(text)) {
		if heading := reasonHeading.FindStringSubmatch(line); heading != nil {
			reason = heading[1]
		} else if name, ok := strings.CutPrefix(strings.TrimSpace(line), release+" "); ok {
			reasons[name] = reason
		}
	}
	return reasons
}

func TestReleasedAPIStillCompiles(t *testing.T) {
	for release, commit := range releases {
		t.Run(release, func(t *testing.T) {
			old := load(t, filesAt(t, commit))
			if len(old.public) < 10 {
				t.Fatalf("only these packages were found: %v", old.public)
			}
			broken, isSeen := brokenNames(t, release), map[string]bool{}
			for _, change := range incompatibilities(old, load(t, os.DirFS(root))) {
				name := changedName.FindString(change)
				if _, isListed := broken[name]; isListed {
					isSeen[name] = true
				} else if !slices.ContainsFunc(permitted,
					func(r *regexp.Regexp) bool { return r.MatchString(change) }) {
					t.Error(change)
				}
			}
			for name := range broken {
				if !isSeen[name] {
					t.Errorf("%s is compatible again: delete its line from %s", name, brokenFile)
				}
			}
			if len(broken) > 0 {
				checkReasons(t, old, broken)
			}
		})
	}
}

// The default tests trust the file of released names. A name that was added to that file by hand would escape the rules
// for new names, so this test compares the file with the source of the last release.
func TestReleasedNamesAreThoseOfTheLastRelease(t *testing.T) {
	skipUnlessLinux(t)
	if !maps.Equal(readList(t, releasedFile), namesOfLastRelease(t)) {
		t.Errorf("%s differs from version %s: run %s", releasedFile, lastRelease, updateCommand)
	}
}

// checkReasons verifies the entries of brokenFile for one old version. Release lastUnchecked must really have broken
// each listed name. Where the stated reason is a conflict, that release must have a conflicting declaration.
func checkReasons(t *testing.T, old *version, broken map[string]string) {
	t.Helper()
	changes := map[string]string{}
	for _, change := range incompatibilities(old, load(t, filesAt(t, releases[lastUnchecked]))) {
		changes[changedName.FindString(change)] = change
	}
	conflicts := map[string]*regexp.Regexp{
		"Redeclared": regexp.MustCompile(`: (changed from |old is comparable, new is not)`),
		"Renumbered": regexp.MustCompile(`: value changed`),
		"Extended":   regexp.MustCompile(`: added$`),
	}
	for name, reason := range broken {
		dir, _, _ := strings.Cut(name, ":")
		if changes[name] == "" && changes[dir+": removed"] == "" {
			t.Errorf("%s was intact in version %s: restore the name instead of listing it", name, lastUnchecked)
		}
		if conflict := conflicts[reason]; conflict != nil && !conflict.MatchString(changes[name]) {
			t.Errorf("%s is listed as %s, but version %s shows %q", name, reason, lastUnchecked, changes[name])
		}
	}
}
