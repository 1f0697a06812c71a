//go:build integration

package compatibility

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// releases are the commits of the released versions.
var releases = map[string]string{"0.1": "b18dea2", "0.2": "08f79b5", "0.3": "7a3d945", "0.4": "e6fd0aa3"}

// permitted matches the differences that any version may have.
var permitted = []*regexp.Regexp{
	// No page of the manual has offered the B-trees of streams.
	regexp.MustCompile(`^engine/value: (Stream\.(Nodes|Groups)|StreamGroup\.(Pending|Consumers)|` +
		`StreamConsumer\.Pending): changed from \*github\.com/tidwall/btree\.`),
	// These constants are meant to change: versions, the feature level, and the wording of help and of errors.
	regexp.MustCompile(`^\S+: (Version|RedisVersion|Level|\w*Usage|Err\w+): value changed`),
}

// brokenFile lists the names whose compatibility is already lost, as "version directory: name".
const brokenFile = "testdata/broken.txt"

// changedName matches "directory: name" in a result of incompatibilities.
var changedName = regexp.MustCompile(`^\S+: [^:,]+`)

func TestReleasedAPIStillCompiles(t *testing.T) {
	text, err := os.ReadFile(brokenFile)
	if err != nil {
		t.Fatal(err)
	}
	for release, commit := range releases {
		t.Run(release, func(t *testing.T) {
			old := load(t, filesAt(t, commit))
			if len(old.public) < 10 {
				t.Fatalf("only these packages were found: %v", old.public)
			}
			isSeen := map[string]bool{}
			for line := range strings.Lines(string(text)) {
				if name, ok := strings.CutPrefix(strings.TrimSpace(line), release+" "); ok {
					isSeen[name] = false
				}
			}
			for _, change := range incompatibilities(old, load(t, os.DirFS(root))) {
				name := changedName.FindString(change)
				if _, isListed := isSeen[name]; isListed {
					isSeen[name] = true
				} else if !slices.ContainsFunc(permitted,
					func(r *regexp.Regexp) bool { return r.MatchString(change) }) {
					t.Error(change)
				}
			}
			for name, seen := range isSeen {
				if !seen {
					t.Errorf("%s is compatible again: delete its line from %s", name, brokenFile)
				}
			}
		})
	}
}
