// Package testmain has the bodies of TestMain functions, which keep `go test ./...` short on few cores. Only tests
// import this package. It imports nothing of Foxtail, so that the tests of every package can use it.
//
//	func TestMain(m *testing.M) { os.Exit(testmain.Run(m)) }
package testmain

import (
	"flag"
	"os"
	"runtime"
	"strconv"
	"testing"
)

// ballastBytes is the garbage that tests may create before the collector runs.
const ballastBytes = 128 << 20

// Run runs a package's tests with few garbage collections, and returns the exit code. Most tests have a small live heap
// and create much garbage, so the default pacing spends up to 40 % of their CPU time in the collector. Benchmarks and
// the slow tier, which measure time at large sizes, keep the default pacing.
func Run(m *testing.M) int {
	parseFlags()
	if flag.Lookup("test.bench").Value.String() == "" && !IsLong() {
		// The collector counts the ballast as live. The ballast is never written, so it takes no physical memory.
		ballast := make([]byte, ballastBytes)
		defer runtime.KeepAlive(ballast)
	}
	return m.Run()
}

// RunWaiting runs the tests like Run, but raises their parallelism to at least parallelMin, for tests that mostly wait
// for processes or timers. A -parallel value that differs from GOMAXPROCS is left unchanged.
func RunWaiting(m *testing.M, parallelMin int) int {
	parseFlags()
	cores, parallel := runtime.GOMAXPROCS(0), flag.Lookup("test.parallel").Value
	if cores < parallelMin && parallel.String() == strconv.Itoa(cores) {
		if err := parallel.Set(strconv.Itoa(parallelMin)); err != nil {
			panic(err) // parallelMin is a valid number
		}
	}
	return Run(m)
}

// parseFlags parses the command line only once, because the flag -test.fuzzminimizetime rejects a second 0x.
func parseFlags() {
	if !flag.Parsed() {
		flag.Parse()
	}
}

// IsLong reports whether the slow tier of tests is selected. The environment variable TEST_LONG selects that tier in
// all packages, with any value but 0 and medium. A package of another module may also declare a flag -long for that
// purpose.
//
// Call IsLong from the test, not from the initializer of a variable: the cache of `go test` notices only the
// environment variables that are read while tests run.
func IsLong() bool {
	if value := os.Getenv("TEST_LONG"); value != "" && value != "0" && value != "medium" {
		return true
	}
	long := flag.Lookup("long")
	return long != nil && long.Value.String() == "true"
}
