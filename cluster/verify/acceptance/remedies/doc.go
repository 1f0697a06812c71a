// Package remedies tests the advice of `foxtail status` with real nodes. It contains only tests.
//
//	TEST_LONG=1 go test ./cluster/verify/acceptance/remedies -run 'TestRemedies/node-down'
//
// Each finding of package health has at least one case. A case creates the finding's state, checks which other findings
// accompany it, carries out the printed steps, and checks that the finding ends and that no acknowledged write is lost.
// A lint in the default tier fails for a finding or an action without a case. Delete a remedy that no case can run.
//
// Another test watches the status throughout healthy operations, which must show no problem.
package remedies
