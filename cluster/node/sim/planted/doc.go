// Package planted builds programs that make one mistake on purpose, so that the
// simulator and the torture command prove that they find it.
//
// The product knows nothing of them. A row of Mistakes names a function, a text
// in it, and the text with the mistake. Build copies these functions, so that
// each has a second body for each of its mistakes, and compiles the copies in
// place of the sources (go build -overlay). The environment variable
// PLANT_MISTAKE then chooses the one mistake that the program makes.
//
// A change of the code may take a row's text away. TestRowsFit then fails and
// names the row: plant the mistake in the new code, and see that it is caught:
//
//	TEST_LONG=soak go test ./cluster/node/sim -run TestPlanted/follower-read
package planted
