package lint

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"
)

const (
	columnsMax = 120
	// columnsSince is the commit whose wider lines may stay as long as they are neither changed nor moved.
	columnsSince = "a3f29e8"
)

func TestChangedLinesFitColumnLimit(t *testing.T) {
	if out, err := exec.Command("git", "cat-file", "-e", columnsSince+"^{commit}").CombinedOutput(); err != nil {
		t.Skipf("it takes git, and the history back to %s, to tell which lines are new: %v %s", columnsSince, err, out)
	}
	goFiles(t) // go test keeps a result until a file changes that the test itself has read
	for _, place := range wideLines(t, columnsSince) {
		t.Errorf("%s has more than %d columns, with 4 for a tab", place, columnsMax)
	}
}

var hunkHead = regexp.MustCompile(`^@@ \S+ \+(\d+)`)

// wideLines returns file:line of the Go lines that are too wide, and new, changed or moved since a commit.
func wideLines(t *testing.T, since string) (places []string) {
	t.Helper()
	path, number := "", 0
	check := func(line string) {
		if utf8.RuneCountInString(strings.TrimRight(line, "\r\n"))+3*strings.Count(line, "\t") > columnsMax {
			places = append(places, fmt.Sprint(path, ":", number))
		}
		number++
	}
	// Unlike git diff, this command prints the same whatever a user has configured.
	for line := range strings.Lines(git(t, "diff-index", "-U0", since, "--", "*.go")) {
		if name, ok := strings.CutPrefix(line, "+++ b/"); ok {
			path = strings.TrimSpace(name)
		} else if m := hunkHead.FindStringSubmatch(line); m != nil {
			number, _ = strconv.Atoi(m[1]) // these are digits
		} else if line[0] == '+' {
			check(line[1:])
		}
	}
	for name := range strings.Lines(git(t, "ls-files", "--others", "--exclude-standard", "--", "*.go")) {
		path, number = strings.TrimSpace(name), 1
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			check(line)
		}
	}
	return places
}

func git(t *testing.T, args ...string) string {
	t.Helper()
	var complaints strings.Builder
	cmd := exec.Command("git", args...)
	cmd.Stderr = &complaints
	// In a hook, these variables name the repository that is committed to, whatever the directory is.
	cmd.Env = slices.DeleteFunc(os.Environ(), regexp.MustCompile(`^GIT_(DIR|INDEX_FILE|WORK_TREE)=`).MatchString)
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %v\n%s", cmd, err, &complaints)
	}
	return string(out)
}

func TestWidthCheckReportsOnlyChangedLines(t *testing.T) {
	if _, err := exec.LookPath("git"); err != nil {
		t.Skip(err)
	}
	t.Chdir(t.TempDir())
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	full := "\t" + strings.Repeat("µ", columnsMax-4) + "\n"
	git(t, "init")
	write("changed.go", "a"+full)
	write("old.go", "b"+full)
	git(t, "add", ".")
	since := strings.TrimSpace(git(t, "write-tree"))
	write("changed.go", "a"+full+full+"c"+full)
	git(t, "mv", "old.go", "moved.go")
	write("untracked.go", full+"d"+full)
	write("page.md", "e"+full)
	want := []string{"changed.go:3", "moved.go:1", "untracked.go:2"}
	if got := wideLines(t, since); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
