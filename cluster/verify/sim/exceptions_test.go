package sim

import (
	"io/fs"
	"os"
	"regexp"
	"strings"
	"testing"
)

var markdownLink = regexp.MustCompile(`\[([^]]*)]\([^)]*\)`)

// readManual returns the words of all pages of the manual, without link targets and emphasis. It omits the release
// notes, which describe the past.
func readManual(t *testing.T) string {
	docs := os.DirFS("../../../docs")
	paths, err := fs.Glob(docs, "*/*.md")
	if err != nil {
		t.Fatal(err)
	}

	var words []string
	for _, path := range paths {
		if strings.HasSuffix(path, "releases.md") {
			continue
		}
		page, err := fs.ReadFile(docs, path)
		if err != nil {
			t.Fatal(err)
		}
		text := markdownLink.ReplaceAllString(string(page), "$1")
		words = append(words, strings.Fields(strings.ReplaceAll(text, "**", ""))...)
	}
	return strings.Join(words, " ")
}

func TestManualPermitsEveryException(t *testing.T) {
	manual := readManual(t)
	for e, rule := range exceptionRules {
		if rule.sentence == "" || !strings.Contains(manual, rule.sentence) {
			t.Errorf("exception %d (%s): no page of the manual says %q. Quote the new wording, or delete the "+
				"exception if the manual no longer permits that state", e, rule.name, rule.sentence)
		}
	}
}

func TestPackageDocumentationListsEveryException(t *testing.T) {
	doc, err := os.ReadFile("doc.go")
	if err != nil {
		t.Fatal(err)
	}
	for _, rule := range exceptionRules {
		if !regexp.MustCompile(`\t` + rule.name + ` +` + rule.weakens + ` `).Match(doc) {
			t.Errorf("doc.go has no line for the exception %s, which weakens %s", rule.name, rule.weakens)
		}
	}
}

func TestOnlyFrequentExceptionsBreakTheirBound(t *testing.T) {
	for _, test := range []struct {
		runs, seeds int
		isBroken    bool
	}{
		{0, 0, false},
		{1, 1, false},
		{4, 4, false}, // The probability is 1e-8.
		{5, 5, true},
		{5, 100, false},
		{20, 100, true},
		{150, 10000, false},
		{200, 10000, true},
	} {
		total := Total{Seeds: test.seeds}
		for range test.runs {
			var r Result
			r.Stats.exceptions[recoveryOnLearner] = 1 // The bound is 1 %.
			total.add(r)
		}
		total.Seeds = test.seeds
		if err := total.CheckExceptions(); (err != nil) != test.isBroken {
			t.Errorf("%d of %d runs: got %v, want an error: %v", test.runs, test.seeds, err, test.isBroken)
		}
	}
}
