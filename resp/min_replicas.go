package resp

import (
	"cmp"
	"fmt"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/resp/config"
)

const (
	// minReplicasGrace is how long the cluster may be too small before the node warns. A new cluster starts with one
	// voter, and promotes the other nodes within seconds.
	minReplicasGrace = 30 * time.Second
)

// minReplicas compares min-replicas-to-write with the size of the quorum. No write checks the directive: a quorum has
// every acknowledged write, so the directive holds by itself if the quorum is large enough. CONFIG SET refuses a higher
// value. A value from the configuration cannot be refused, because a starting node does not know its cluster yet, and a
// cluster can shrink later, so the node warns in those cases.
type minReplicas struct {
	*env
	topology *topology

	satisfiedAt time.Duration // the last time at which the node had no reason to warn
	hasWarned   bool          // hasWarned is true if the warning has been logged since satisfiedAt.
}

// replicasInQuorum returns how many nodes besides the leader have every acknowledged write. Any node accepts writes for
// all shards, so the smallest shard decides.
func (m *minReplicas) replicasInQuorum(st *Status) int64 {
	voters := 0
	for _, member := range st.dataGroup().Members {
		voters += b2i(member.Voter)
	}
	for _, shard := range m.topology.otherShards() {
		voters = min(voters, cmp.Or(shard.CurrentVoters, shard.Voters))
	}
	return int64(voters / 2)
}

// check returns the error of CONFIG SET, without "ERR", if pairs ask for more replicas than the quorum guarantees.
// REQUIRES: the pairs are canonical, as Config.Split returns them.
func (m *minReplicas) check(pairs []config.Pair) error {
	for _, p := range pairs {
		if p.Name != config.MinReplicasToWrite.Name() {
			continue
		}
		st := m.replica.Status()
		if wanted, err := strconv.ParseInt(p.Value, 10, 64); err != nil || wanted > m.replicasInQuorum(&st) {
			return fmt.Errorf("CONFIG SET failed (possibly related to argument '%s') - the value must be at most %d, "+
				"which is the number of replicas in the quorum: add voters, or use CLIENT PAUSE with WRITE to stop "+
				"writes", p.Name, m.replicasInQuorum(&st))
		}
	}
	return nil
}

// observe warns once when the node has served for minReplicasGrace with a quorum that is too small.
func (m *minReplicas) observe(st *Status) {
	switch wanted := m.cfg.Int(config.MinReplicasToWrite); {
	case wanted == 0 || !st.Ready || wanted <= m.replicasInQuorum(st):
		m.satisfiedAt = m.now.Mono
		m.hasWarned = false
	case !m.hasWarned && m.now.Mono-m.satisfiedAt >= minReplicasGrace:
		m.hasWarned = true
		m.log.Warn("min-replicas-to-write is not enforced, because the quorum has fewer replicas: "+
			"add voters, or lower the value", "value", wanted, "replicas_in_quorum", m.replicasInQuorum(st))
	}
}
