// Package audit checks that a cluster with a fault tells the truth about itself, and that its advice works. The
// simulator and foxtail torture both implement Cluster, and call Run while a fault holds.
//
//	A1  PING and /readyz agree. A node is ready if GET and SET succeed there. A node is not ready if GET fails there,
//	    or if SET fails there and succeeds at another node of the shard.
//	A2  The verdict of foxtail status, at every node, agrees with GET and SET at the nodes that it covers.
//	A3  Service returns when an operator carries out the first step that status advises, once for each fault.
//	A4  There are never two clusters: a write at one node is read at every other node that serves.
//
// # Transitions
//
// A statement is judged only if GET and SET had the same outcome at every node before and after the statement. The
// outcomes may still have changed twice in between, and a node needs a moment to notice a change. So a contradiction
// counts only if it persists, with the same outcomes, for several rounds and several seconds. An agreement ends the
// comparison at once. If the outcomes keep changing, the audit ends without a result, and Result.Compared says so.
package audit
