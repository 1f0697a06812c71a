package sim

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/node/acceptance/testmain"
)

func TestMain(m *testing.M) { os.Exit(testmain.Run(m)) }
