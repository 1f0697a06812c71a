package resp

import (
	"hash/crc64"
	"slices"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/internal/flow"
	"github.com/laurocaetano/foxtail/resp/turn"
)

// contention makes optimistic transactions fair between nodes. From WATCH to the entry of its EXEC, a transaction takes
// about three times as long at a follower as at the leader, so a busy client at the leader would win every time.
//
// Every node sees in the log which keys make transactions fail, and which node proposed them. A node whose
// transactions have failed on a key twice in a row has a claim on the key. Other nodes delay WATCH of that key until
// the claimant commits, or until the time for about one attempt has passed. Claims are served in the order in which
// they arose. Only a failed EXEC makes a claim, so an idle watcher delays nobody, and no other command ever waits.
//
// Claims only change when requests run, never their results. They are not part of the replicated state.
type contention struct {
	*env
	blocked *blockedCalls // provides the origin ID of this process
	bell    *turn.Bell

	claimsByKey map[uint64][]claim // by a hash of database and key, the oldest claim first
	retryAt     time.Duration      // when the gate admits the delayed WATCH commands again
}

// contender identifies a group of clients that compete for a watched key: all clients of the node with the given
// origin ID. Transactions that were forwarded from other shards are slower, so the node that runs them counts them as
// a separate contender (isForwarded). Other nodes cannot tell them apart.
type contender struct {
	origin      uint64
	isForwarded bool
}

// contenderOf returns the group of clients in which c competes for watched keys. The clients of the node with the
// given origin ID form one group, and sessions forwarded to that node form another. A nil c counts as not forwarded.
func contenderOf(origin uint64, c *Conn) contender {
	return contender{origin, c != nil && c.mode == Forwarded}
}

// claim records that one node's transactions have failed because a watched key changed. After claimFailures failures,
// other nodes delay their WATCH of the key so that this node can commit.
type claim struct {
	contender contender
	failures  int
	failedAt  time.Duration
	timeout   time.Duration // how long other nodes wait for the contender's next attempt
	expiresAt time.Duration
}

const (
	claimFailures    = 2
	contendedKeysMax = 1024
	claimKeysMax     = 1024 // how many watched keys of one transaction are checked for claims
	claimsMax        = 8    // the maximum number of claims on one key
	// attemptRoundTrips is the expected duration of WATCH, GET and EXEC at a follower, in network round trips and with
	// a margin.
	attemptRoundTrips = 6
	// claimRoundTrips limits how long other nodes wait for the holder of a claim: this many round trips between nodes,
	// plus claimSlack. A client that pauses longer between attempts gets no claim, because it would slow the others
	// more than they slow it.
	claimRoundTrips = 20
	claimSlack      = 10 * time.Millisecond
	claimTimeMax    = time.Second
	claimForgetTime = 4 * claimTimeMax
)

// init registers turn, which retries the WATCH commands that were delayed in favor of another node's transactions. The
// task sleeps until a WATCH is delayed.
func (n *contention) init(e *env, blocked *blockedCalls) {
	*n = contention{env: e, blocked: blocked, claimsByKey: map[uint64][]claim{}, retryAt: turn.Never}
	n.bell = e.beforeFlush.AddIdle(n.turn)
}

var watchHashes = crc64.MakeTable(crc64.ECMA)

func watchHash(db int, key []byte) uint64 { return crc64.Update(uint64(db), watchHashes, key) }

// WatchesHeld implements engine.WatchSink by recording that a local client's transaction found its watched keys
// unchanged.
func (b *Batch) WatchesHeld(origin uint64, watches []engine.Watch) {
	b.srv.contention.noteCommits(contenderOf(origin, b.ops[b.currentOpPlusOne-1].conn), watches)
}

// WatchFailed implements engine.WatchSink by recording which changed key aborted a local client's transaction.
func (b *Batch) WatchFailed(origin uint64, changed engine.Watch) {
	b.srv.contention.noteFailure(watchHash(changed.DB, changed.Key),
		contenderOf(origin, b.ops[b.currentOpPlusOne-1].conn))
}

// WatchesHeld implements engine.WatchSink by recording that a transaction without a local client found its watched
// keys unchanged.
func (f foreignSink) WatchesHeld(origin uint64, watches []engine.Watch) {
	f.srv.contention.noteCommits(contender{origin: origin}, watches)
}

// WatchFailed implements engine.WatchSink by recording which changed key aborted a transaction without a local client.
func (f foreignSink) WatchFailed(origin uint64, changed engine.Watch) {
	f.srv.contention.noteFailure(watchHash(changed.DB, changed.Key), contender{origin: origin})
}

// noteCommits removes a contender's priority claims on the watched keys after its transaction has committed, and wakes
// the WATCH commands that were delayed.
func (n *contention) noteCommits(by contender, watches []engine.Watch) {
	if len(n.claimsByKey) == 0 {
		return
	}
	for _, w := range watches[:min(len(watches), claimKeysMax)] {
		n.noteCommit(watchHash(w.DB, w.Key), by)
	}
	if n.gate.Holds(flow.Contention) > 0 {
		n.retryAt = 0
		n.bell.Ring()
	}
}

// noteCommit ends the claim of a contender whose transaction has committed. A claim gives a node whose transactions
// keep failing priority on a watched key. key is the hash of that key.
func (n *contention) noteCommit(key uint64, by contender) {
	claims := n.claimsByKey[key]
	i := slices.IndexFunc(claims, func(c claim) bool { return c.contender == by })
	if i < 0 {
		return
	}

	hadPriority := n.claimant(claims) == &claims[i]
	if claims = slices.Delete(claims, i, i+1); len(claims) == 0 {
		delete(n.claimsByKey, key)
		return
	}
	n.claimsByKey[key] = claims

	for j := range claims {
		// The other claimants had to wait for this commit, so the claims with a recent failure restart their timeouts.
		if c := &claims[j]; hadPriority && n.now.Mono-c.failedAt < 3*c.timeout {
			c.expiresAt = n.now.Mono + c.timeout
		}
	}
}

// noteFailure records that a contender's transaction has failed on the watched key with the given hash. Repeated
// failures give the contender a claim, whose timeout is how long other nodes delay WATCH for its next attempt.
func (n *contention) noteFailure(key uint64, by contender) {
	now := n.now.Mono
	isOld := func(c claim) bool { return now-c.failedAt > claimForgetTime }
	claims, isKnown := n.claimsByKey[key]
	if !isKnown && len(n.claimsByKey) >= contendedKeysMax {
		clear(n.claimsByKey) // keys that stay contended are back after two failures
	}
	claims = slices.DeleteFunc(claims, isOld)

	newClaim := claim{contender: by, failures: 1, failedAt: now}
	roundTrip := n.replica.RoundTrip()
	timeoutMax := min(claimRoundTrips*roundTrip+claimSlack, claimTimeMax)
	switch i := slices.IndexFunc(claims, func(c claim) bool { return c.contender == by }); {
	case i >= 0 && now-claims[i].failedAt > timeoutMax: // the claim would expire before the next attempt
		claims[i] = newClaim
	case i >= 0:
		// The time between two failures estimates one attempt. The failures of a node's many clients come in bursts,
		// though, so the previous timeout and attemptRoundTrips are lower bounds.
		c := &claims[i]
		c.timeout = min(max(c.timeout, (now-c.failedAt)*3/2, attemptRoundTrips*roundTrip), timeoutMax)
		c.failures++
		c.failedAt = now
		c.expiresAt = now + c.timeout
	case len(claims) < claimsMax:
		claims = append(claims, newClaim)
	}
	n.claimsByKey[key] = claims
}

// claimant selects the node whose transactions go first on a contended key. Each claim records one node's failed
// transactions on that key. claimant returns the oldest unexpired claim with at least claimFailures failures, or nil
// if there is none.
func (n *contention) claimant(claims []claim) *claim {
	for i := range claims {
		if c := &claims[i]; c.failures >= claimFailures && n.now.Mono < c.expiresAt {
			return c
		}
	}
	return nil
}

// delaysWatch reports whether a WATCH must wait because another node's transactions keep failing on one of the keys and
// have priority. If so, it schedules a retry.
func (n *contention) delaysWatch(c *Conn, args [][]byte) bool {
	if len(n.claimsByKey) == 0 || c.multi != nil {
		return false
	}

	var rivalClaim *claim
	own := contenderOf(n.blocked.origin, c)
	for _, key := range args[1:min(len(args), 1+claimKeysMax)] {
		if first := n.claimant(n.claimsByKey[watchHash(c.db, key)]); first != nil && first.contender != own {
			rivalClaim = first
		}
	}
	if rivalClaim == nil {
		return false
	}

	// The total delay of one WATCH is limited to the time for two claimants with two attempts each.
	if c.watches.delayedUntil == 0 {
		c.watches.delayedUntil = n.now.Mono + min(4*rivalClaim.timeout, 2*claimTimeMax)
	}
	if n.now.Mono >= c.watches.delayedUntil {
		return false
	}
	n.retryAt = min(n.retryAt, rivalClaim.expiresAt, c.watches.delayedUntil)
	n.bell.Ring()
	return true
}

// turn retries the delayed WATCH commands when another node's priority claim has changed or expired.
func (n *contention) turn(now time.Duration) turn.Wake {
	if now < n.retryAt {
		return turn.At(n.retryAt)
	}
	n.gate.Wake(flow.Contention)
	n.retryAt = turn.Never
	return turn.Idle()
}
