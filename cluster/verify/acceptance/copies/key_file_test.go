package copies

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestStatusReportsAnOverwrittenKeyFileUntilTheKeyIsBack(t *testing.T) {
	tier.Slow(t)
	t.Parallel()
	key := newKeyFile(t)
	n := harness.Start(t, 1, "--archive", t.TempDir(), "--archive-key-file", key).Nodes[0]
	awaitFinding := func(isWanted bool) {
		t.Helper()
		within(t, harness.WaitMax, "the status", func() error {
			out, err := child.Command(harness.Binary(t), "status", n.Addr()).CombinedOutput()
			if strings.Contains(string(out), key+" has only other keys") != isWanted {
				return fmt.Errorf("the finding must be present: %v\n%v\n%s", isWanted, err, out)
			}
			return nil
		})
	}

	kept := key + ".~1~"
	if err := os.Link(key, kept); err != nil {
		t.Fatal(err)
	}
	if err := os.Rename(newKeyFile(t), key); err != nil {
		t.Fatal(err)
	}
	awaitFinding(true)
	foxtail(t, 1, "status", n.Addr())

	if err := os.Rename(kept, key); err != nil {
		t.Fatal(err)
	}
	awaitFinding(false)
}
