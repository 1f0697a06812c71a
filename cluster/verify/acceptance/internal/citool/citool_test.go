package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"
)

// enterPackage creates a temporary package with the given test source, and changes into its directory.
func enterPackage(t *testing.T, source string) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("a_test.go", []byte("package a\n"+source), 0o644); err != nil {
		t.Fatal(err)
	}
}

// reportOn returns the report and the recorded results for `go test -json` events of the root package. Each event is
// written as "action|test|output".
func reportOn(t *testing.T, events ...string) (text, results string) {
	var in, out, recorded strings.Builder
	in.WriteString("a plain line\n")
	for _, line := range events {
		fields := strings.Split(line, "|")
		if err := json.NewEncoder(&in).Encode(event{fields[0], module, fields[1], fields[2] + "\n", 2}); err != nil {
			t.Fatal(err)
		}
	}
	if err := report(strings.NewReader(in.String()), &out, &recorded); err != nil {
		t.Fatal(err)
	}
	return out.String(), recorded.String()
}

func TestMarksSelectTests(t *testing.T) {
	enterPackage(t, "func TestMain()\nfunc FuzzA()\n//ci:race a reason\nfunc TestB()\n"+
		"// Text.\n//\n//ci:quiet\n//ci:race\nfunc TestC()\n")
	tests, err := readTests(".")
	if err != nil {
		t.Fatal(err)
	}
	for conditions, want := range map[string]string{
		"quiet": "TestC", "-quiet": "FuzzA TestB", "race,-quiet": "TestB", "arm": "",
	} {
		if got := strings.Join(selectTests(tests, conditions), " "); got != want {
			t.Errorf("%s selects %q, want %q", conditions, got, want)
		}
	}
}

func TestUnknownAndMisplacedMarksAreRejected(t *testing.T) {
	for _, source := range []string{"//ci:quite\nfunc TestA()", "//ci:quiet\n\nfunc TestA()", "//ci:quiet\nfunc a()"} {
		enterPackage(t, source)
		if _, err := readTests("."); err == nil || !strings.Contains(err.Error(), "the mark") {
			t.Errorf("%q: got %v, want an error about the mark", source, err)
		}
	}
}

func TestReportShowsFailedAndUnfinishedTests(t *testing.T) {
	got, _ := reportOn(t, "build-output||a warning", "output|TestA|noise", "output|TestB|wrong value", "pass|TestA|",
		"fail|TestB|", "output|TestC|panic: test timed out", "output||FAIL", "fail||")
	const want = `a plain line
a warning
--- FAIL: . TestB (2.0s)
wrong value
--- UNFINISHED: . TestC
panic: test timed out
FAIL
slowest:    2.0s . TestA
slowest:    2.0s . TestB
`
	if got != want {
		t.Errorf("the report is:\n%swant:\n%s", got, want)
	}
}

func TestTestsThatNeverRanNeedAReason(t *testing.T) {
	enterPackage(t, "func TestSlow()\nfunc TestListed()\nfunc TestForgotten()\n")
	_, results := reportOn(t, "skip|TestSlow|", "output|TestSlow/sub|no tool", "skip|TestSlow/sub|", "pass|TestSlow|",
		"skip|TestSlow|", "output|TestListed|a child", "output|TestListed|--- SKIP: TestListed", "skip|TestListed|")
	const list = "# A comment.\n. | a child | A reason.\n./other | no tool | A reason.\n"
	const want = ":\n. TestForgotten: no step has run this test to its end\n. TestSlow/sub: no tool"
	if err := checkSkips(results, list, []string{"."}); err == nil || !strings.HasSuffix(err.Error(), want) {
		t.Errorf("got %v, want an error that ends with%s", err, want)
	}
	if err := checkSkips(results, list+". | no tool | A reason.", nil); err != nil {
		t.Errorf("all skips are listed, but got %v", err)
	}
	if err := checkSkips(results, list+". | no tool", nil); err == nil {
		t.Error("a line without a reason was accepted")
	}
}
