// Package torture implements `foxtail torture`, with which anyone can check Foxtail's guarantees. The command starts a
// cluster of real processes on this machine, injects faults while clients use the cluster, checks every reply against
// the possible states, and prints PASS or FAIL.
//
//	foxtail torture --seed 7 --time 120s --nodes 5
//	foxtail torture --netns    # Linux, root: also breaks packets
//	foxtail torture --shards 2 # databases move between two shards
//	foxtail torture --list     # the faults
//	foxtail torture --sim 1000 --seed 1    # no processes: package sim
//
// The seed decides the order, targets and durations of the faults, the clients' requests, and the durability mode
// (--mode). Processes and sockets have their own timing, so a failing seed often fails again, but not always. In
// cluster/verify/sim, a seed reproduces a run exactly.
//
// Faults never exceed what Foxtail guarantees to survive. Disks are corrupted, lost or restored from an older copy only
// while a majority of other nodes runs, and all nodes are members again before the next fault. Of in-memory nodes, a
// majority always runs. In a disaster (disasters.go), a majority loses the writes that its disk snapshots lack. The
// histories of the clients are checked before the disaster, and new clients start after it.
//
// # Checks
//
// A run makes all checks of package load, and the following:
//
//	T1  After each fault every node serves linearizable reads and has its vote
//	    back, within process.WaitMax.
//	T2  No process ends by itself, unless its directory is damaged: then it names
//	    the file. A node whose log has only lost its end catches up, and a running node
//	    replaces a damaged snapshot (damage.go).
//	T3  At the end all nodes are killed at once, or restart one at a time if
//	    their data is in memory. Then all acknowledged writes are read again at
//	    every node.
//	T4  Then all nodes have the same state (DEBUG DIGEST).
//	T5  Every directory is undamaged (foxtail check).
//	T6  While each fault holds, the status, PING and /readyz agree with GET and SET at
//	    every node. The first step that the status advises restores service, and
//	    creates no second cluster (package audit, A1 to A4).
//	T7  While a fault of one node holds, clients at all other nodes get a whole second
//	    of reads and writes without an error and with normal latency, within
//	    process.WaitMax (liveness.go).
//	T8  With two shards, times inside moves are restored from an archive. The restores of
//	    the single shards together have the data of the whole restore, each key once, or a
//	    restore is refused (copies.go).
//
// # Planted mistakes
//
// Nodes make a mistake on purpose (package planted), and a run must find it:
//
//	TEST_LONG=soak go test ./cluster/verify/torture -run TestTortureDetectsPlantedMistakes/follower-read
//	TEST_LONG=soak go test ./cluster/verify/torture -run TestTortureDetectsPlantedMistakes -timeout 1h
//
// # Structure
//
//	process  nodes as child processes, and a small client
//	network  links between the nodes, and how to break them
//	history  the calls on one key, and whether they are linearizable
//	load     the clients, and what they check
//
// The goroutine that calls Run injects and repairs the faults. Packages load and network start their own goroutines.
package torture
