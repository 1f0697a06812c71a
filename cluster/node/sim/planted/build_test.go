package planted

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/harness"
)

// A change of the code must not take away the place of a mistake: the checks
// that are there for it would no longer be put to the test.
func TestEveryMistakeStillAppliesToTheSource(t *testing.T) {
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	sources, err := plant(root)
	if err != nil {
		t.Errorf("%v\nMend these rows in cluster/node/sim/planted: "+
			"plant the mistake where the code does the same now. "+
			"Then see that it is caught: TEST_LONG=1 go test ./cluster/node/sim/planted -run /NAME", err)
	}
	// A mistake chooses one body of a function, so that all of its changes there are in that one.
	for path, text := range sources {
		for _, m := range Mistakes {
			for body := range strings.SplitSeq(text, "\nfunc ") {
				if n := strings.Count(body, `if plantedMistake == "`+m.Name+`"`); n > 1 {
					t.Errorf("%s: %s has %d bodies of one function", path, m.Name, n)
				}
			}
		}
	}
}
