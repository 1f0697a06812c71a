package resp

import (
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/nodestatus/report"
	"github.com/laurocaetano/foxtail/engine"
)

// valueOf returns a field of a node's report as other nodes receive it, or "" if the field is absent.
func valueOf(r *report.Node, name string) string {
	for pair := range slices.Chunk(r.Fields(), 2) {
		if pair[0] == name {
			return pair[1]
		}
	}
	return ""
}

// leavingShards adds a leaving member to the last shard, whose regular member is down.
type leavingShards struct{ Shards }

func (s leavingShards) All() []Shard {
	list := s.Shards.All()
	last := &list[len(list)-1]
	last.Members[0].Active, last.Members[0].Serves = false, false
	last.Leaving = []nodestatus.Member{{ID: "old", Number: 9, Active: true, Serves: true, Former: true, Replaced: true}}
	return list
}

func TestStatusIncludesALeavingMemberOfAnotherShard(t *testing.T) {
	h := newShardedNodes(t, 2).nodes[0]
	h.srv.topology.shards = leavingShards{h.srv.topology.shards}
	h.rep.status.Groups = []nodestatus.Group{{Group: 1, Members: []nodestatus.Member{{ID: "own", Number: 1}}}}

	members := h.srv.ClusterStatus(nil)
	last := members[len(members)-1]
	if last.ID != "old" || last.Former != report.Replaced || last.Shard != 2 {
		t.Errorf("the last member is %+v", last)
	}
	if reads, _ := h.srv.topology.otherShards()[0].servingCauses(); reads != causeNone {
		t.Errorf("the leaving member serves, but its shard counts as %s", reads)
	}
}

func TestStatusShowsWhatThePartitioningDoes(t *testing.T) {
	s := newShardPair(t)
	srv := s.local.srv
	srv.longWork.init(srv.longWork.env, func() []Work { return nil }, &srv.replicaStreams, &srv.topology)
	s.local.rep.placement.Partitioned = true
	s.applyLine(s.local, 0, "MSET a 1 b 2 c 3 d 4")
	s.applyLine(s.local, 0, "FOXTAIL CHANGES log MATCH *")
	s.runTurns()
	if got := valueOf(srv.NodeStatus(), "partitioning_awaits_stream"); got != `"log"` {
		t.Errorf("the partitioning waits for the stream %q", got)
	}

	s.applyLine(s.local, 0, "DEL log")
	s.apply(s.local, (*engine.BatchWriter).Cut)
	srv.longWork.sample()
	s.apply(s.local, func(b *engine.BatchWriter) { b.Divide(1) })
	s.local.now.Mono += time.Second
	s.local.turn()
	status := srv.NodeStatus()
	const want = "done=1,total=4,unit=keys,seconds=1,what=partitioning database 0"
	if got := valueOf(status, "work_0"); got != want || valueOf(status, "partitioning_awaits_stream") != "" {
		t.Errorf("the status has %q, want %q, and no stream", got, want)
	}
}
