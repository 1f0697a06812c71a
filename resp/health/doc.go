// Package health says in words how a cluster is: what is wrong, what clients notice, and which commands
// help. The console and `foxtail status` show the same words. It knows nothing but the reply to RAFT STATUS,
// which any node gives:
//
//	v, err := client.Ask(ctx, "127.0.0.1:6379", nil, []string{"RAFT", "STATUS"})
//	...
//	nodes, err := health.Read(v)
//	...
//	report := health.Judge(nodes)
//	fmt.Println(report.Headline)
//	for _, t := range report.Troubles { // the worst first; none: all is well
//		fmt.Println(t.Headline, t.Detail)
//		for _, s := range t.Steps {
//			fmt.Println(s.Text, s.Command)
//		}
//	}
//
//	node.go      the members and their figures
//	report.go    the verdict
//	votes.go     how many nodes may fail, from what the leaders have seen
//	promise.go   what an acknowledged write has behind it
//	trouble.go   troubles that a node tells of itself, with their words
//	absent.go    nodes that don't run, or can't be reached, and why
//	commands.go  commands that fit the installation and the reader
//	seen.go      troubles that the nodes see of each other
package health
