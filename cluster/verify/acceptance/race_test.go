package acceptance

import (
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/child"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

// The test builds a node with a deliberate data race at the start of each snapshot, and checks that a test with the
// mark ci:race then fails. Otherwise the tests that run nodes under the race detector would prove nothing.
//
//ci:race
func TestPlantedRaceFailsAMarkedTest(t *testing.T) {
	if os.Getenv("TEST_RACE") != "1" {
		t.Skip("needs nodes with the race detector: set TEST_RACE=1")
	}

	cmd := child.Command(os.Args[0], "-test.run=^TestFollowerCatchesUp$", "-test.failfast")
	cmd.Env = append(os.Environ(), "GOFLAGS="+os.Getenv("GOFLAGS")+" -overlay="+plantRace(t))
	out, err := cmd.CombinedOutput()

	namesRace := strings.Contains(string(out), "has a data race") && strings.Contains(string(out), "Checkpoint")
	if err == nil || !namesRace {
		t.Errorf("the test ended with %v, and must report the race in Checkpoint:\n%s", err, out)
	}
}

// plantRace returns the path of an overlay file, with which the go command builds a node that has the race.
func plantRace(t *testing.T) string {
	const (
		function = "func (m *machine) Checkpoint() cluster.Measured {"
		race     = "n, done := 0, make(chan int); go func() { n++; close(done) }(); n++; <-done"
	)
	root, err := harness.ModuleRoot()
	if err != nil {
		t.Fatal(err)
	}
	original := filepath.Join(root, "cluster/node/memory_reserve.go")
	source, err := os.ReadFile(original)
	before, after, isFound := strings.Cut(string(source), function)
	if !isFound {
		t.Fatalf("%s lacks %q: %v", original, function, err)
	}

	planted := filepath.Join(t.TempDir(), "planted.go")
	overlay := planted + ".json"
	text, err := json.Marshal(map[string]map[string]string{"Replace": {original: planted}})
	err = errors.Join(err,
		os.WriteFile(planted, []byte(before+function+race+after), 0o600),
		os.WriteFile(overlay, text, 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return overlay
}
