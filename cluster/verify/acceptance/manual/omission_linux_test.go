package manual

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

// A verification must keep failing for failingTime, because a cluster that is still electing a leader fails any
// verification at first.
const (
	failingTime  = 5 * time.Second
	failingPause = 500 * time.Millisecond
)

// The test omits the main step of each runbook, and ignores errors in the following steps, like a careless operator.
// The runbook's verification step must then fail.
//
//ci:all Every omitted step needs new machines.
func TestVerificationsNeedTheirMainSteps(t *testing.T) {
	tier.Slow(t)
	pages := readRunbooks(t)
	for _, p := range pages {
		for i, o := range omissions(t, p.shellBlocks(t, pages)) {
			runInLab(t, fmt.Sprint(p.name(), "-", i+1, "-", o.section), o.run)
		}
	}
}

func (o omission) run(t *testing.T, lab *lab) {
	vars := runBlocks(t, lab, o.before)

	// This file tells testdata/shell.sh that a step was omitted.
	must(t, os.WriteFile(filepath.Join(lab.dir, "homes", "step-omitted"), nil, 0o644))
	for _, b := range o.after {
		if err := runBlock(t, lab, vars, b, 0); err != nil {
			t.Log("the operator overlooks:", err)
		}
	}

	var err error
	for begin := time.Now(); time.Since(begin) < failingTime; time.Sleep(failingPause) {
		if err = runBlock(t, lab, vars, o.verification, 0); err == nil {
			t.Fatalf("%s passes without the step at %s", o.verification.place, o.after[0].place)
		}
	}
	t.Log("the verification fails:", err)
}
