package node

import (
	"errors"
	"math"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// Stopper starts or cancels the shutdown of the node's process. Its methods are called on the event loop.
type Stopper interface {
	// stop begins a graceful shutdown. If now is true, the shutdown does not wait for other nodes.
	stop(why string, now bool)
	// abortStop cancels a pending shutdown. It fails if the node has already begun to hand over its work.
	abortStop() error
}

// Shutdown implements resp.Replica by beginning to stop the node for the SHUTDOWN command.
func (r replica) Shutdown(now bool) { r.shutdown.stop("SHUTDOWN", now) }

// AbortShutdown implements resp.Replica by cancelling a pending shutdown.
func (r replica) AbortShutdown() error { return r.shutdown.abortStop() }

// stop begins a graceful shutdown. Unless skipsQuorumWait is true, the node keeps serving for a limited time while the
// quorum depends on it.
func (db *Node) stop(why string, skipsQuorumWait bool) {
	if db.shutdownDeadline == 0 {
		db.prepareStop(why)
	}
	if skipsQuorumWait {
		db.quorumWaitDeadline = 0
	}
}

// prepareStop sets the deadlines of a graceful shutdown, and announces the shutdown to the other nodes. The node waits
// for the quorum's safety during at most three quarters of shutdown-timeout.
func (db *Node) prepareStop(why string) {
	db.log.Info("stopping", "because", why)
	timeout := time.Duration(db.cfg.Int(config.ShutdownTimeout)) * time.Second
	now := db.now().Mono
	db.logStopDelayAt = now + shutdownNoticeDelay
	db.quorumWaitDeadline = now + timeout*3/4
	db.shutdownDeadline = now + timeout
	if db.node != nil {
		db.node.PrepareStop()
	}
}

// abortStop implements Stopper by cancelling a pending shutdown. It fails once the node has closed its client ports.
func (db *Node) abortStop() error {
	switch {
	case db.shutdownDeadline == 0:
		return errors.New("No shutdown in progress.")
	case db.isShuttingDown:
		return errors.New("The shutdown can't be aborted any more.")
	}
	db.log.Info("the shutdown was aborted")
	db.shutdownDeadline = 0
	db.signalled.Store(false)
	if db.node != nil {
		db.node.AbortStop()
	}
	return nil
}

const shutdownNoticeDelay = 300 * time.Millisecond

// mayBeginShutdown reports whether a requested shutdown may proceed, because the quorum no longer depends on this node,
// or the wait for that has timed out. An embedded node waits only for the handover of its vote.
func (db *Node) mayBeginShutdown() bool {
	switch {
	case db.node == nil || db.now().Mono >= db.quorumWaitDeadline:
		return true
	case db.embedded != nil: // A test gives up the quorum on purpose, and restarts no node while it waits for this one.
		return !db.node.Serving().HandsOverVote()
	}
	return db.node.MayStop()
}

// advanceShutdown begins a requested shutdown as soon as this node may leave the quorum, and logs once if that takes
// long. It reports whether the event loop should end, because the shutdown has finished or has passed its deadline.
func (db *Node) advanceShutdown() bool {
	// Without a deadline, no shutdown was requested.
	if db.shutdownDeadline == 0 {
		return false
	}

	switch {
	case db.isShuttingDown:
		// The shutdown has already begun.
	case !db.mayBeginShutdown():
		if db.logStopDelayAt != 0 && db.now().Mono > db.logStopDelayAt {
			db.logStopDelayAt = 0
			db.log.Info("delaying the shutdown", "because", db.node.Serving().StopObstacle())
		}
	default:
		for l := range db.clientListeners {
			l.Close()
		}
		db.BeginShutdown()
		db.systemdBell.Ring() // Wake the task that reports the new state to systemd.
	}
	return db.ShutdownDone() || db.now().Mono >= db.shutdownDeadline
}

// BeginShutdown begins a graceful shutdown. Clients are served until another node leads.
// Then they get the replies to what they have sent, and their connections are closed.
func (c *Core) BeginShutdown() {
	c.isShuttingDown = true
	if c.node != nil {
		c.shutdownBell.Ring() // Wake the task drainClients.
		c.node.Shutdown()
	}
}

// ShutdownDone reports whether a graceful shutdown has finished: leadership is transferred, and the clients are gone.
// It waits neither for a client that has sent SHUTDOWN, nor for any client while a long script keeps the server busy.
// Otherwise the log must also have recorded whether the replies to pops were delivered (receipts), or the cluster would
// deliver the popped elements again.
func (c *Core) ShutdownDone() bool {
	switch {
	case !c.isShuttingDown:
		return false
	case c.node == nil:
		return true
	case !c.node.LeadershipTransferred():
		return false
	case c.server.IsBusy():
		return true
	}
	return c.server.IsDrained() && !c.server.OwesReceipts() && c.node.Idle() && !c.isNeededForReceipts()
}

// isNeededForReceipts reports whether this follower must stay in the quorum for the receipts of other nodes, because
// its whole shard is stopping. An entry that this node has acknowledged but not applied may be a pop too. The wait ends
// at the latest when the last pop is too old for a receipt.
func (c *Core) isNeededForReceipts() bool {
	if !c.stopsWithBusyQueues() {
		return false
	}
	follows, isCurrent := c.node.FollowsShardLeader()
	return follows && (!isCurrent || c.State().AwaitsReceipt(math.MaxUint64))
}

// stopsWithBusyQueues reports whether the whole shard is stopping while workers take jobs from it.
func (c *Core) stopsWithBusyQueues() bool { return c.server.HasRecentPops() && c.node.StopsWithShard() }

// drainClients is the event loop task that closes the client sessions during a shutdown, as soon as this node has no
// leadership left to transfer. A leader without a successor normally serves until it has lost its quorum. It stops
// earlier if workers take jobs, because the receipts of their last pops need that quorum.
func (c *Core) drainClients(time.Duration) turn.Wake {
	if !c.isShuttingDown {
		return turn.Idle() // Sleep until Core.BeginShutdown wakes this task.
	}
	if c.node.LeadershipTransferred() || c.stopsWithBusyQueues() {
		c.server.BeginShutdown()
	}
	return turn.Each(turn.Never) // Check again in each event loop iteration, without a timer.
}
