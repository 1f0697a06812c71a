package cluster

import (
	"fmt"
	"slices"
)

// askFunc is the type of Config.Ask.
type askFunc = func(addr string, q Question, body []byte, done func([]byte, error))

// CheckRecovery checks whether a disaster recovery from the running node n would be allowed, and changes nothing. It
// fails for the same reasons as OpenSurvivor, and also if a member with a newer log replies.
//
// askAll runs in the background. It must send a Who request to each address, and return a function of the type of
// Config.Ask that delivers the stored replies synchronously.
func CheckRecovery(n *Node, askAll func([]Addr) askFunc, done func(SurvivorState, error)) {
	if n.Number == 0 {
		done(SurvivorState{}, fmt.Errorf("%w: run the command on a node that has data", ErrNotMember))
		return
	}
	var addrs []Addr
	current := map[string]string{} // without a quorum, group 0 cannot record that a member has moved
	for _, r := range n.meta.possibleVoters() {
		if p := n.peers.byNumber[r.Number]; p != nil {
			addrs = append(addrs, p.addr)
			current[r.Addr.Client()] = p.addr.Client()
		}
	}
	var replies askFunc
	n.cfg.Background(func() { replies = askAll(addrs) }, func() {
		done(n.forcedRecovery.check(func(addr string, q Question, body []byte, done func([]byte, error)) {
			if at, ok := current[addr]; ok {
				replies(at, q, body, done)
			} else {
				done(nil, ErrUnknownNode) // this node's own address
			}
		}))
	})
}

// check is a dry run of a recovery's first step, which finds the running members and the groups without a quorum. It
// works on copies of the node's state, because the replies are not authenticated, and must not make a running node
// adopt a recovery epoch.
func (s *forcedRecovery) check(ask askFunc) (r SurvivorState, err error) {
	trial := *s
	cfg := *s.cfg
	cfg.Ask = ask
	cfg.InMemory = false
	trial.cfg = &cfg
	trial.epochs = s.epochs.clone()
	there := trial.runningMembers()
	if trial.lacking, err = trial.groupsToRecover(there); err != nil {
		return r, err
	}
	trial.describeMembers(&r, there)
	if len(r.Newer) > 0 {
		return r, fmt.Errorf("%w: the log is newer at %s: recover that node instead", ErrRefused, r.Newer[0].Client())
	}
	trial.describeGroups(&r)
	data := s.groups.byID(s.groups.dataID())
	r.NodeID = s.id.NodeID
	r.Last = max(data.lastWritten(), data.applied)
	r.Uncertain = r.Last - min(data.commit, r.Last)
	return r, nil
}

// describeGroups fills in the fields of the recovery report r that say which groups are recovered, and up to which
// entry the data is applied.
func (s *forcedRecovery) describeGroups(r *SurvivorState) {
	data := s.groups.byID(s.groups.dataID())
	if s.groups.hasShards() {
		r.Meta = slices.Contains(s.lacking, s.groups.all[0])
		if slices.Contains(s.lacking, data) {
			r.Shard = data.id
		}
	}
	r.Voter = data.isVoter()
	r.Last = data.applied
	r.LastMs = data.lastMs
	r.NewCluster = s.beginsNewCluster()
}
