package lint

import (
	"go/ast"
	"go/token"
	"maps"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// standardTerms maps phrases that readers do not search for, or misread, to the terms of the field.
var standardTerms = map[string]string{
	`for ever`:                                 "permanently, or indefinitely",
	`anew`:                                     "again",
	`(go|goes|going|gone|went) on`:             "continue, resume or stay available",
	`(is|are|be) filled|fill (it|this node)`:   "catches up, or is resynchronized",
	`(is|are) well`:                            "is healthy",
	`majority is (there|gone)`:                 "has quorum, or has lost quorum",
	`(begins?|begun) a (new )?cluster|founder`: "bootstrap",
	`what is promised|its promises`:            "guarantees",
	`at one moment`:                            "atomically",
	`sets? (it )?aside`:                        "moved to a backup directory",
	`one after the other`:                      "one at a time, or rolling",
	`a way more`:                               "an extra network hop",
	`round of messages`:                        "round trip",
	`hangs up`:                                 "closes the connection",
	`in good order`:                            "gracefully",
	`time (is|were) over`:                      "has expired",
	`smallest container`:                       "lowest container memory limit",
	`processor time`:                           "CPU time",
	`by turns`:                                 "alternating",
	`set to redis (cluster|sentinel)`:          "cluster-mode clients, or Sentinel clients",
	`cut by slots|database 0 is (not )?cut`:    "partitioned by hash slot",
	`shards have in common`:                    "cluster metadata",
	`last life`:                                "previous run",
	`the foxtail way|not answered`:             "is not supported",
}

// wordingExempt lists the paths that are not checked: code that only tests and measures, and the
// error texts that old feature levels must keep.
var wordingExempt = []string{"bench", "cluster/node/sim", "cluster/node/acceptance",
	"engine/internal/core/errors.go"}

// matchedByStatus starts a reason that nodes report and that foxtail status of released versions looks for.
const matchedByStatus = "it hangs up at once"

// textsOutsideGo are the other files with text for users.
var textsOutsideGo = []string{
	"engine/internal/cmddocs/commands.txt", "cluster/node/web/console.html", "cluster/deploy/alerts.yaml",
	"cluster/deploy/dashboard.json",
}

func TestMessagesUseStandardTerms(t *testing.T) {
	fset, files := goFiles(t)
	phrases := slices.Sorted(maps.Keys(standardTerms))
	anyPhrase := regexp.MustCompile(`\b(` + strings.Join(phrases, "|") + `)\b`)
	check := func(place, text string) {
		for _, found := range anyPhrase.FindAllString(strings.Join(strings.Fields(strings.ToLower(text)), " "), -1) {
			i := slices.IndexFunc(phrases, func(p string) bool { return regexp.MustCompile(p).MatchString(found) })
			t.Errorf("%s: instead of %q, write: %s", place, found, standardTerms[phrases[i]])
		}
	}
	for path, f := range files {
		if strings.HasSuffix(path, "_test.go") || below(path, wordingExempt...) {
			continue
		}
		ast.Inspect(f, func(n ast.Node) bool {
			text, ok := stringValue(n)
			// A single word is a name, such as a JSON key.
			if ok && strings.Contains(text, " ") && !strings.HasPrefix(text, matchedByStatus) {
				check(fset.Position(n.Pos()).String(), text)
			}
			return !ok
		})
	}
	comment := regexp.MustCompile(`(?m)(^|\s)// .*`)
	for _, path := range textsOutsideGo {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		check(path, comment.ReplaceAllString(string(text), ""))
	}
}

// stringValue returns the value of a string literal or of a sum of string literals.
func stringValue(n ast.Node) (text string, ok bool) {
	switch n := n.(type) {
	case *ast.BasicLit:
		text, err := strconv.Unquote(n.Value)
		return text, err == nil && n.Kind == token.STRING
	case *ast.BinaryExpr:
		if right, ok := stringValue(n.Y); ok && n.Op == token.ADD {
			left, ok := stringValue(n.X)
			return left + right, ok
		}
	}
	return "", false
}
