package cluster

import (
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/wal"
)

func TestLeaderAndFollowerAreAQuorum(t *testing.T) {
	type ids = []uint64
	for name, c := range map[string]struct {
		conf     *pb.ConfState
		lostTerm uint64
		want     bool
	}{
		"three voters":            {&pb.ConfState{Voters: ids{1, 2, 3}}, 0, true},
		"five voters":             {&pb.ConfState{Voters: ids{1, 2, 3, 4, 5}}, 0, false},
		"a learner":               {&pb.ConfState{Voters: ids{1, 3, 4}, Learners: ids{2}}, 0, false},
		"learner of a sole voter": {&pb.ConfState{Voters: ids{1}, Learners: ids{2}}, 0, true},
		"a voter is replaced":     {&pb.ConfState{Voters: ids{1, 2, 4}, VotersOutgoing: ids{1, 2, 3}}, 0, true},
		"the follower is new":     {&pb.ConfState{Voters: ids{1, 2, 3}, VotersOutgoing: ids{1, 3, 4}}, 0, false},
		"the leader leaves":       {&pb.ConfState{Voters: ids{2, 3, 4}, VotersOutgoing: ids{1, 2, 3}}, 0, false},
		"four become three":       {&pb.ConfState{Voters: ids{1, 2, 3}, VotersOutgoing: ids{1, 2, 3, 4}}, 0, false},
		"present entries lost":    {&pb.ConfState{Voters: ids{1, 2, 3}}, 7, false},
		"older entries lost":      {&pb.ConfState{Voters: ids{1, 2, 3}}, 6, true},
	} {
		n := &Node{}
		n.Number = 1
		n.peers.byNumber = map[uint64]*peer{2: {lost: map[uint32]wal.End{1: {Term: c.lostTerm}}}}
		if got := (&group{n: n, id: 1, term: 7, conf: c.conf}).isQuorumWith(2); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
