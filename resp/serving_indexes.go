package resp

// indexWait is the stage of a starting node on the way to its search indexes.
//
// A rolling restart stops the next node as soon as this node is ready, and could leave no node that can search. A
// follower therefore fails its health checks until it has its indexes. A leader passes them, so that load balancers
// always have a node for keys and for FT.DROPINDEX, and hands the leadership to a node that has its indexes.
type indexWait int

const (
	indexWaitNotBegun  indexWait = iota // The node has not been available yet.
	indexWaitActive                     // The node lacks its indexes, and fails its health checks.
	indexWaitSuspended                  // The node lacks its indexes, but has led since it last had a better leader.
	indexWaitOver                       // Later builds do not count, because all nodes build a new index at once.
)

// next returns the stage after w for a node that has started, is available, and may still be building its search
// indexes. The node fails its health checks only in the stage indexWaitActive, which a leader never enters. isBuilt is
// true if the node has built all its search indexes.
func (w indexWait) next(p *Progress, isBuilt bool) indexWait {
	switch {
	case isBuilt:
		return indexWaitOver
	case p.Leads && w == indexWaitNotBegun:
		// After a restart of all nodes, all clients connect to the first leader, which must keep passing its checks.
		return indexWaitOver
	case p.Leads:
		return indexWaitSuspended // The wait resumes when a node that has its indexes becomes the leader.
	case p.LeaderHasIndexes || w == indexWaitNotBegun:
		return indexWaitActive
	}
	return w // A failed health check would only move the clients to another node without indexes.
}

// lacksIndexes reports whether the node is available, and has not built its search indexes since its start.
func (v *serving) lacksIndexes() bool {
	if v.indexWait == indexWaitOver || !v.isAvailable() {
		return false
	}

	v.indexWait = v.indexWait.next(&v.progress, v.engine().Builds.KeysLeft() == 0)
	return v.indexWait != indexWaitOver
}

// awaitsIndexes reports whether the node fails its health checks only because it lacks its search indexes.
func (v *serving) awaitsIndexes() bool { return v.lacksIndexes() && v.indexWait == indexWaitActive }

// LacksIndexes reports whether the node serves keys, but should leave the leadership to a node that has built its
// search indexes.
func (s *Server) LacksIndexes() bool { return s.serving.lacksIndexes() }
