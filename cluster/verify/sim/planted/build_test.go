package planted

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// Each planted mistake (a deliberate bug) is a patch of the source. If the code changes so that a patch no longer
// applies, nothing proves any more that the tests detect that bug.
func TestEveryMistakeStillAppliesToTheSource(t *testing.T) {
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	sources, err := plant(root)
	if err != nil {
		t.Errorf("%v\nMend these rows in cluster/verify/sim/planted: "+
			"plant the mistake where the code does the same now. "+
			"Then see that it is caught: TEST_LONG=1 go test ./cluster/verify/sim/planted -run /NAME", err)
	}
	// A function may get at most one alternative body per mistake, because only one body runs, and that body must
	// contain all changes of the mistake.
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
