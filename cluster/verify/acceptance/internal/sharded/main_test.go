package sharded

import (
	"flag"
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of the random scripts")
	seedCount = flag.Uint64("seeds", 0, "the number of seeds for each scenario, or 0 to let the tier decide")
	without   = flag.String("without", "", "the kinds of steps and requests to leave out, separated by commas")
	realistic = flag.Bool("realistic", false, "use disks of different speeds and a learner, as the slow tier does")
	patience  = flag.Duration("patience", harness.ManyCommitsMax, "how long to wait for a reply or a message")
)

// root is the directory of the module.
const root = "../../../../.."

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
