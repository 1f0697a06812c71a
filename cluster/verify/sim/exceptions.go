package sim

import (
	"errors"
	"fmt"
	"math"
	"strings"
)

// An exception lets a run pass although the plain form of a check would fail, or spares the cluster a fault. Each one
// can hide a fault of the product, so the table below has all of them, and the code of each one calls world.excuse.
//
// Before you add an exception for a failing seed, assume that the product is wrong. A second reader must agree that
// the manual already permits the state. TestManualPermitsEveryException looks for the quoted sentence.
type exception int

const (
	// The operator repairs the cluster.
	recoveryOnLearner exception = iota
	metadataRecovery
	forgottenNodeEmptied
	removedNodeEmptied
	joinListRenewed
	membersFileDeleted
	leaderHealed

	// A check is relaxed.
	leavingMemberIdle
	deadMemberVotes
	adviceForLostMachine
	olderSnapshot
	demotedNodeUnprobed
	noHealthyQuorum
	lossOfCopyUnreported
	watchEndedByMove
	watchEndedByFault
	workerSeesShardDown
	jobRepeatedByRemoval
	flushRepeatedByMove
	handoverAwaitsReceipt

	// A fault is withheld.
	votesKept
	lastVotersSpared
	emptyNodeKeepsAddress
	witnessesKeptReachable
	copiesRetaken

	exceptionCount
)

// exceptionRule says why an exception is acceptable, and how often.
type exceptionRule struct {
	name    string
	weakens string // the numbers of the checks in doc.go

	// percentMax bounds the share of the runs that need the exception. It must hold for every mode and size, and for
	// ordinary, deep, audited and disaster runs.
	percentMax float64

	sentence string // the words of the manual that permit the state, without links and emphasis
}

var exceptionRules = [exceptionCount]exceptionRule{
	recoveryOnLearner: {"recovery-on-learner", "C9", 1,
		"If the only copies are on voters that have just become learners, recover the quorum on the learner"},
	metadataRecovery: {"metadata-recovery", "C9", 1,
		"If the other nodes form no quorum, the late node cannot rejoin, so recover from lost quorum"},
	forgottenNodeEmptied: {"forgotten-node-emptied", "C9", 3,
		"You start a removed node after all its peers were replaced | The node never learns of its removal"},
	removedNodeEmptied: {"removed-node-emptied", "C9", 3,
		"Removal is permanent, so the machine can join again only with an empty data directory"},
	joinListRenewed: {"join-list-renewed", "C9", 5,
		"All addresses may change at once, provided that each node can reach a running member at an address from " +
			"`join` or remembered from the node's last run"},
	membersFileDeleted: {"members-file-deleted", "C11", 1,
		"If the refill refuses a corrupted file `members-*`, delete that file"},
	leaderHealed: {"leader-healed", "C28", 15,
		"A leader with a slow network keeps leading while its round trips to a quorum take less than 200 ms"},

	leavingMemberIdle: {"leaving-member-idle", "C9, C28", 15,
		"A member whose removal has begun can refuse clients, although the member still votes"},
	deadMemberVotes: {"dead-member-votes", "C38", 1,
		"A learner can stand in only if its shard has quorum, and if the learner has caught up"},
	adviceForLostMachine: {"advice-for-lost-machine", "C22", 20,
		"Start the missing nodes. If they are permanently lost, recover from lost quorum"},
	olderSnapshot: {"older-snapshot", "C6", 1,
		"If its memory limit leaves no room for two copies, the node releases its old data first"},
	demotedNodeUnprobed: {"demoted-node-unprobed", "C28", 15,
		"If a majority of the voters can reach each other and have working disks, the clients of those voters get " +
			"normal service"},
	noHealthyQuorum: {"no-healthy-quorum", "C28", 2,
		"that voter refuses its vote while a missing voter may have the only copy of those entries"},
	lossOfCopyUnreported: {"loss-of-copy-unreported", "C13", 75,
		"Foxtail cannot detect these losses from the remaining files: - A whole data directory is replaced with an " +
			"older copy"},
	watchEndedByMove: {"watch-ended-by-move", "C7", 100,
		"`EXEC` may return null although no watched key changed: after a move"},
	watchEndedByFault: {"watch-ended-by-fault", "C7", 100,
		"`MULTI` and `WATCH` belong to the connection, so they survive the death of another node, although `EXEC` " +
			"may abort"},
	workerSeesShardDown: {"worker-sees-shard-down", "C34", 50,
		"If the node that runs a forwarded write or blocked call fails, the reply is `-UNCERTAIN`, and the " +
			"connection stays open"},
	jobRepeatedByRemoval: {"job-repeated-by-removal", "C34", 5,
		"A job can run twice if its worker's node fails or is removed"},
	flushRepeatedByMove: {"flush-repeated-by-move", "C45", 20,
		"If data moves during a flush without `ONCE`, the flush can empty a shard twice before its reply"},
	handoverAwaitsReceipt: {"handover-awaits-receipt", "C9, C10", 1,
		"The requests wait too, for 5 s or more, if a worker's node fails within 200 ms before the handover, or if " +
			"the log's time is ahead of the clocks"},

	votesKept: {"votes-kept", "C9, C13", 15,
		"Remove a running node before you stop it, because a stopped member still counts for the quorum that a " +
			"removal needs"},
	lastVotersSpared: {"last-voters-spared", "C9, C13", 10,
		"A signal stops a node within `shutdown-timeout`, even if the cluster then loses its quorum"},
	emptyNodeKeepsAddress: {"empty-node-keeps-address", "C9", 10,
		"start an empty node with its `node-name`, or at its address if it had no name"},
	witnessesKeptReachable: {"witnesses-kept-reachable", "C7, C13", 10,
		"A node that was the only voter in its disk snapshot starts only while a newer voter runs and reaches it | " +
			"The node leads alone again"},
	copiesRetaken: {"copies-retaken", "C7, C13", 50,
		"Take new snapshots after you add or promote nodes"},
}

// exceptionCounts has, for each exception, the number of runs that have needed the exception. Most conditions are
// polled, so a number of uses within one run would say nothing.
type exceptionCounts [exceptionCount]int

// excuse records that the run needs an exception.
func (w *world) excuse(e exception) {
	if w.stats.exceptions[e] == 0 {
		w.trace.add(0, "exception", "%s", exceptionRules[e].name)
	}
	w.stats.exceptions[e] = 1
}

// excuseIf records an exception if its condition holds, and returns that condition.
func (w *world) excuseIf(e exception, condition bool) bool {
	if condition {
		w.excuse(e)
	}
	return condition
}

// Exceptions says how many runs have needed each exception of the simulator (see the package's documentation). It
// omits the exceptions that no run has needed.
func (t Total) Exceptions() string {
	var needed []string
	for e, runs := range t.exceptions {
		if runs > 0 {
			needed = append(needed, fmt.Sprintf("%s=%d", exceptionRules[e].name, runs))
		}
	}
	if len(needed) == 0 {
		return "none"
	}
	return strings.Join(needed, " ")
}

// CheckExceptions returns an error if so many runs have needed an exception that it may hide a fault of the product.
// The bounds assume a random mix of faults, so they do not apply to runs with Options.Only.
func (t Total) CheckExceptions() error {
	var errs []error
	for e, runs := range t.exceptions {
		if rule := exceptionRules[e]; exceedsShare(runs, t.Seeds, rule.percentMax/100) {
			errs = append(errs, fmt.Errorf("%d of %d runs have needed the exception %s, which weakens %s, and whose "+
				"bound is %v %%", runs, t.Seeds, rule.name, rule.weakens, rule.percentMax))
		}
	}
	return errors.Join(errs...)
}

// falseAlarmMax is the highest probability with which unlucky seeds break the bound of an exception.
const falseAlarmMax = 1e-9

// exceedsShare reports whether hits in so many independent trials prove a probability above shareMax. It uses the
// Chernoff bound for the tail of the binomial distribution, which holds for any number of trials.
func exceedsShare(hits, trials int, shareMax float64) bool {
	if float64(hits) <= shareMax*float64(trials) {
		return false
	}

	share := float64(hits) / float64(trials)
	divergence := share * math.Log(share/shareMax)
	if hits < trials {
		divergence += (1 - share) * math.Log((1-share)/(1-shareMax))
	}
	return math.Exp(-float64(trials)*divergence) < falseAlarmMax
}
