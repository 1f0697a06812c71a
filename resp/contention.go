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
	blocked *blockedCalls // knows this node's origin
	bell    *turn.Bell

	keys    map[uint64][]claim // by a hash of database and key, the oldest claim first
	retryAt time.Duration      // when the gate admits the delayed WATCH commands again
}

// contender identifies the clients of one node that compete for a watched key. Transactions relayed from other shards'
// nodes are slower, so the relaying node, which alone can tell them apart, counts them as a separate contender.
type contender struct {
	origin    uint64
	isRelayed bool
}

// contenderOf returns the contender of a connection of this node, which may be nil.
func contenderOf(origin uint64, c *Conn) contender {
	return contender{origin, c != nil && c.mode == Forwarded}
}

// claim is a contender whose transactions fail on a key.
type claim struct {
	contender contender
	failures  int
	failedAt  time.Duration
	patience  time.Duration // for how long others wait for its next attempt
	until     time.Duration
}

const (
	claimFailures    = 2
	contendedKeysMax = 1024
	watchedKeysMax   = 1024 // of one transaction, which are compared with the claims
	claimsMax        = 8    // on one key
	// attemptRoundTrips is the time of WATCH, GET and EXEC at a follower, with a margin.
	attemptRoundTrips = 6
	// Others wait for a claimant for so many round trips between nodes at most, plus claimSlack. A client that pauses
	// for longer between its attempts would slow the others more than they slow that client, and gets no claim.
	claimRoundTrips = 20
	claimSlack      = 10 * time.Millisecond
	claimTimeMax    = time.Second
	claimForgetTime = 4 * claimTimeMax
)

// Leadership is implemented by a Replica that knows enough of its leader to shorten and to order WATCH.
type Leadership interface {
	// LeadsAndIsLevel reports whether this node takes itself for the leader, and has applied all that it has committed.
	LeadsAndIsLevel() bool
	// RoundTrip returns the recent time of a round trip to a quorum; 0 if there are no other voters.
	RoundTrip() time.Duration
}

func (n *contention) init(e *env, blocked *blockedCalls) {
	*n = contention{env: e, blocked: blocked, keys: map[uint64][]claim{}, retryAt: turn.Never}
	n.bell = e.flushing.AddIdle(n.turn)
}

var watchHashes = crc64.MakeTable(crc64.ECMA)

func watchHash(db int, key []byte) uint64 { return crc64.Update(uint64(db), watchHashes, key) }

// WatchesHeld implements engine.WatchSink.
func (b *Batch) WatchesHeld(origin uint64, watches []engine.Watch) {
	b.srv.contention.noteCommits(contenderOf(origin, b.ops[b.current-1].conn), watches)
}

// WatchFailed implements engine.WatchSink.
func (b *Batch) WatchFailed(origin uint64, changed engine.Watch) {
	b.srv.contention.noteFailure(watchHash(changed.DB, changed.Key), contenderOf(origin, b.ops[b.current-1].conn))
}

// WatchesHeld implements engine.WatchSink.
func (f foreignSink) WatchesHeld(origin uint64, watches []engine.Watch) {
	f.srv.contention.noteCommits(contender{origin: origin}, watches)
}

// WatchFailed implements engine.WatchSink.
func (f foreignSink) WatchFailed(origin uint64, changed engine.Watch) {
	f.srv.contention.noteFailure(watchHash(changed.DB, changed.Key), contender{origin: origin})
}

// noteCommits ends the claims of a contender on the keys of its transaction.
func (n *contention) noteCommits(by contender, watches []engine.Watch) {
	if len(n.keys) == 0 {
		return
	}
	for _, w := range watches[:min(len(watches), watchedKeysMax)] {
		n.noteCommit(watchHash(w.DB, w.Key), by)
	}
	if n.gate.Holds(flow.Contention) > 0 {
		n.retryAt = 0
		n.bell.Ring()
	}
}

func (n *contention) noteCommit(key uint64, by contender) {
	claims := n.keys[key]
	i := slices.IndexFunc(claims, func(c claim) bool { return c.contender == by })
	if i < 0 {
		return
	}
	wasFirst := n.claimant(claims) == &claims[i]
	if claims = slices.Delete(claims, i, i+1); len(claims) == 0 {
		delete(n.keys, key)
		return
	}
	n.keys[key] = claims
	for j := range claims {
		// The other claimants had to wait, so their time begins now.
		if c := &claims[j]; wasFirst && n.now.Mono-c.failedAt < 3*c.patience {
			c.until = n.now.Mono + c.patience
		}
	}
}

func (n *contention) noteFailure(key uint64, by contender) {
	now := n.now.Mono
	isOld := func(c claim) bool { return now-c.failedAt > claimForgetTime }
	claims, isKnown := n.keys[key]
	if !isKnown && len(n.keys) >= contendedKeysMax {
		clear(n.keys) // keys that stay contended are back after two failures
	}
	claims = slices.DeleteFunc(claims, isOld)
	first, trip := claim{contender: by, failures: 1, failedAt: now}, n.roundTrip()
	patienceMax := min(claimRoundTrips*trip+claimSlack, claimTimeMax)
	switch i := slices.IndexFunc(claims, func(c claim) bool { return c.contender == by }); {
	case i >= 0 && now-claims[i].failedAt > patienceMax: // the claim would expire before the next attempt
		claims[i] = first
	case i >= 0:
		// The failures of a node's many clients come in bursts, so the time between two is no measure of an attempt.
		c := &claims[i]
		c.patience = min(max(c.patience, (now-c.failedAt)*3/2, attemptRoundTrips*trip), patienceMax)
		c.failures, c.failedAt, c.until = c.failures+1, now, now+c.patience
	case len(claims) < claimsMax:
		claims = append(claims, first)
	}
	n.keys[key] = claims
}

func (n *contention) roundTrip() time.Duration {
	if node, ok := n.replica.(Leadership); ok {
		return node.RoundTrip()
	}
	return 0
}

// claimant returns the claim that goes first; nil if there is none.
func (n *contention) claimant(claims []claim) *claim {
	for i := range claims {
		if c := &claims[i]; c.failures >= claimFailures && n.now.Mono < c.until {
			return c
		}
	}
	return nil
}

// delays reports whether a WATCH waits for the transaction of another node.
func (n *contention) delays(c *Conn, args [][]byte) bool {
	if len(n.keys) == 0 || c.multi != nil {
		return false
	}
	var other *claim
	own := contenderOf(n.blocked.origin, c)
	for _, key := range args[1:min(len(args), 1+watchedKeysMax)] {
		if first := n.claimant(n.keys[watchHash(c.db, key)]); first != nil && first.contender != own {
			other = first
		}
	}
	if other == nil {
		return false
	}
	if c.watches.delayedUntil == 0 { // enough for two claimants, each with a failed attempt
		c.watches.delayedUntil = n.now.Mono + min(4*other.patience, 2*claimTimeMax)
	}
	if n.now.Mono >= c.watches.delayedUntil {
		return false
	}
	n.retryAt = min(n.retryAt, other.until, c.watches.delayedUntil)
	n.bell.Ring()
	return true
}

// turn lets the delayed connections look again when a claim has changed or expired.
func (n *contention) turn(now time.Duration) turn.Wake {
	if now < n.retryAt {
		return turn.At(n.retryAt)
	}
	n.gate.Wake(flow.Contention)
	n.retryAt = turn.Never
	return turn.Idle()
}
