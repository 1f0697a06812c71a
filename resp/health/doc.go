// Package health describes the state of a cluster: whether reads and writes succeed, what is wrong, and which commands
// help. The console and `foxtail status` show the same texts. The only input is the reply to RAFT STATUS, which any
// node gives:
//
//	v, err := client.Ask(ctx, "127.0.0.1:6379", nil, []string{"RAFT", "STATUS"})
//	...
//	nodes, err := health.Read(v)
//	...
//	report := health.Judge(nodes)
//	fmt.Println(report.Headline)
//	for _, t := range report.Troubles { // the first step of the first one restores service
//		fmt.Println(t.Headline, t.Detail)
//		for _, s := range t.Steps {
//			fmt.Println(s.Text, s.Command)
//		}
//	}
//
// A report has two parts with separate sources. The verdict says where reads and writes fail, and sets the level. It
// is made from the serving states that the nodes have observed. Findings give causes and steps. They have no level,
// and never state an effect on clients, because a guess from one cause is wrong as soon as a second cause is present.
//
// A finding follows from typed fields and cause codes (package report), and never from the words of an error text.
//
// To add a finding, write a finder, and add a row for each of its kinds to table.go.
//
//	node.go             Read, and the members
//	report.go           Judge, and the report
//	watcher.go          the confirmation of findings across successive reports
//	serving.go          what the nodes have observed of reads and writes
//	verdict.go          the statement about reads and writes, and the levels
//	table.go            all kinds of findings, with their finders and runbooks
//	finding.go          findings, steps, actions, and their order
//	fault_tolerance.go  fault tolerance, from what the leaders have seen
//	usage.go            the figures of databases and users
//	durability.go       the durability of an acknowledged write
//	commands.go         steps and commands that fit the installation and the reader
//	quorum.go           findings on groups without a leader, and when to advise a recovery
//	forming.go          findings on a new cluster that waits for its voters
//	recovery.go         findings on losses of data, and on a recovery that is in conflict with old members
//	absent.go           findings on stopped, unreachable and leaving nodes
//	peers.go            findings from what the nodes see of each other
//	resources.go        findings on disks and other resources
//	memory.go           findings on memory, and the limit that fits all nodes
//	brake.go            findings on slowed writes, and on members that cannot catch up
//	busy.go             findings on long commands, pauses, starts and shutdowns
//	long_work.go        notices on the progress of long work, and followers that wait for their search indexes
//	sites.go            findings on the standby, and on switchovers
//	replica.go          findings on REPLICAOF, and on refused Redis replicas
//	cluster.go          findings on shards and upgrades
//
// These files have the findings on one topic each: archive.go, certificate.go, copy_progress.go (moves and REPLICAOF),
// old_directories.go (replaced members that run again), unreachable.go (members that were never reachable) and
// users.go (passwords).
package health
