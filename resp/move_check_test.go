package resp

import (
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/resp/balance"
)

func TestMoveOutOfARecoveredShardNeedsTheOtherShards(t *testing.T) {
	h := newHarness(t)
	h.rep.status.Losses = []string{"recovery:1:1000"}
	leader := &MemberStatus{}
	list := []shardSummary{
		{Shard: Shard{Number: 1}, leader: leader}, {Shard: Shard{Number: 2}}, {Shard: Shard{Number: 3}, leader: leader},
	}

	for move, want := range map[balance.Move]string{
		{DB: 2, From: 1, To: 3}: "no leader of shard 2",
		{DB: 2, From: 1, To: 2}: "",
		{DB: 2, From: 1, To: 1}: "",
		{DB: 2, From: 3, To: 1}: "",
	} {
		_, got := h.srv.topology.checkMoves(list, []balance.Move{move})
		if !strings.Contains(string(got), want) || (got == "") != (want == "") {
			t.Errorf("%+v: got %q, want %q", move, got, want)
		}
	}
}

func TestMissedPartitioningIsRepeatedBeforeAnyMoveOfItsData(t *testing.T) {
	l := &newHarness(t).srv.topology
	list := []shardSummary{{Shard: Shard{Number: 1, Voters: 1}}, {Shard: Shard{Number: 2, Voters: 1}}}
	list[0].addNode(l, nodeRecord{}, []string{encodeRecord(&databaseRecord{Keys: 1000, Bytes: 1 << 20})})
	list[1].addNode(l, nodeRecord{isPartitioned: 1}, nil)

	if _, got := l.checkMoves(list, []balance.Move{{From: 1, To: 2}}); got != errLacksPartitioning {
		t.Errorf("the move of database 0 gets %q", got)
	}
	if plan, e := l.planBalance(list, true); e != "" || plan.partitionReason == "" || plan.moves != nil {
		t.Errorf("got the plan %+v and %q, want only the partitioning", plan, e)
	}
}
