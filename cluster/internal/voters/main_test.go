package voters

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
)

func TestMain(m *testing.M) { os.Exit(testmain.Run(m)) }
