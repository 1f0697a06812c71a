package copies

import (
	"flag"
	"os"
	"testing"

	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/harness"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/testmain"
)

// server is what data is moved from and to. The tests pass with Redis 5.0 to 8.0, and with Valkey 8 and 9:
//
//	TEST_LONG=1 go test ./cluster/verify/acceptance/copies -server /usr/bin/valkey-server
var server = flag.String("server", "redis-server", "the program of a Redis or Valkey")

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

var do, within = harness.Do, harness.Within

// amount returns little in the default tier, and much in the slow tier.
func amount(little, much int) int {
	if testmain.IsLong() {
		return much
	}
	return little
}
