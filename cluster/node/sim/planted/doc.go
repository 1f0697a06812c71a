// Package planted builds programs with a deliberate bug (a planted mistake), to prove that the simulator and the
// torture command detect that bug.
//
// The production code contains none of these bugs. A row of Mistakes names a function, a fragment of its source, and a
// faulty replacement. Build copies the source files, gives each such function an alternative body for each mistake,
// and compiles the copies in place of the originals (go build -overlay). The environment variable PLANT_MISTAKE then
// selects the one mistake that is active.
//
// A change of the code may remove the fragment that a row quotes. TestEveryMistakeStillAppliesToTheSource then fails
// and names the row. Adapt the row to the new code, and check that the mistake is still caught:
//
//	TEST_LONG=soak go test ./cluster/node/sim -run TestPlanted/follower-read
package planted
