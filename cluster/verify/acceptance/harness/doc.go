// Package harness runs nodes for tests: it builds the binary and wraps package
// process, so that errors fail the test and processes end with it. Only tests import
// it.
//
//	func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }
//
//	c := harness.Start(t, 3)           // three members that serve reads
//	c.Leader().Kill()                  // kill -9
//	c.Leader()                         // waits for the next one
//
// If a test fails, the end of each node's log is shown. Nodes do not outlive the test binary. Package child ensures the
// same for other processes.
package harness
