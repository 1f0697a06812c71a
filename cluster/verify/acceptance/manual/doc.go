// Package manual tests README.md and the pages in docs/: their links, their vocabulary, and their examples.
//
//	go test ./cluster/verify/acceptance/manual              links, vocabulary and redis blocks
//	TEST_LONG=1 go test ./cluster/verify/acceptance/manual    shell blocks too; takes Linux, root and systemd
//	TEST_LONG=1 go test ./cluster/verify/acceptance/manual -run 'TestShellBlocks/operate-tls$'
//
// # Blocks
//
// The language of a fenced block says how the block is tested. Blocks of other languages are not run.
//
//	sh       Commands to paste. Each must exit with 0.
//	console  "$ command" lines, each followed by its output (standard output and standard error). The exit code is
//	         ignored, unless the page shows no output. A command continues after a line that ends with a backslash.
//	redis    "> COMMAND" lines, each followed by the reply as redis-cli prints it. All redis blocks of a page run in
//	         order, on one RESP2 connection to one new node. They share nothing with the page's shell blocks.
//
// In output, "..." matches any text, and a line with only "..." matches any number of lines. The number of spaces
// between words does not count.
//
// Some procedures are so short that the manual gives them in words. The files testdata/*.runbook spell out their
// commands, and run like pages. Change those files together with the sections that they link to.
//
// # Machines
//
// The sh and console blocks of a page run in order, as root, in one bash per machine, so variables and the working
// directory persist. Each page gets new machines (package machine) with a real systemd, on a network of their own that
// has no route to the outside: admin (10.0.0.100, the default), fox1 to fox6 (10.0.0.1 to 10.0.0.6), redis1
// (10.0.0.11), and dr1 to dr3 (10.0.0.21 to 10.0.0.23). A machine has the host's /usr, Go, foxtail in /usr/local/bin,
// and a /backup that all machines share.
// A shell starts in /root, and $REPO is a writable view of this source tree. testdata/shell.sh has the functions that
// setup instructions can call, and the stand-ins for the commands that need a server: git clone, scp and ssh. For ssh,
// the hosts app1 and monitor are the machine admin.
//
// # Instructions
//
// An HTML comment on the line before a block has instructions, separated by semicolons:
//
//	not run: REASON    The block needs Docker, Kubernetes or a cloud account, and REASON says which.
//	run by: FILE       The block runs a test suite, a benchmark or a release build. FILE, relative to the module's
//	                   root, is the script or test that runs the same.
//	on: fox1 fox2      The machines that run the block, at the same time.
//	one at a time      Each of these machines finishes the block before the next one starts.
//	background         The block keeps running until the page ends, as in a second terminal.
//	retry              Each command repeats until it has the expected result, for states that take a moment.
//	file: PATH         The block, of any language, is written to PATH on the machine.
//	append: PATH       The block is appended to PATH.
//	varies: A B        The words A and B stand for IDs, tokens or times. The first output that shows such a word
//	                   defines its value, which replaces the word in all later commands and outputs of the page.
//	node: FLAGS        On a page's first redis block: the node's command-line flags.
//	main step          TestVerificationsNeedTheirMainSteps runs the page without this block, and the next verification
//	                   must then fail. "main step: TEXT" leaves out only the lines that contain TEXT. With
//	                   follow, the step is in the followed blocks. With a setup that has no block after it, the setup
//	                   is the step, which the page gives in words because its commands depend on the platform.
//	verification       The block proves that its runbook has worked.
//	follow: PAGE#PART  Runs the blocks of a section of a page in docs/operate, and needs no block after it.
//	                   The runbooks get their cluster in this way. With "on", those machines replace fox1 to fox3.
//	only: TEXT         With follow: runs only the blocks that contain TEXT.
//	setup: COMMANDS    Shell commands that establish what the page assumes, such as a dead node.
//	                   This instruction comes last, as it takes the rest of the comment. It needs no block after it.
package manual
