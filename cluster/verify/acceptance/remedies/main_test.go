package remedies

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

var do, within = harness.Do, harness.Within
