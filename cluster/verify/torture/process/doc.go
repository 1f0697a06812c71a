// Package process runs Foxtail nodes as child processes, and speaks to them: start,
// signals, kill -9, a lost directory, and a small RESP client. The torture command
// and the acceptance tests use it.
//
//	n, err := process.New("node 1", exe, dir)
//	err = n.Start()                        // waits until it replies to PING
//	leader, err := process.Leader(nodes)   // waits until there is one
//	err = nodes[leader].Kill()             // kill -9
//
// The waiting functions poll the nodes until a state is reached. They never rely on a fixed sleep.
//
// One goroutine per process waits for that process to exit. The methods of a Node are not safe for concurrent use.
package process
