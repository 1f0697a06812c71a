package client

import (
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
)

func TestMain(m *testing.M) { os.Exit(testmain.RunWaiting(m, 6)) }
