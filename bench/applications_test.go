package main

import (
	"testing"

	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
)

func TestOverallFiguresIncludeTheSlowRound(t *testing.T) {
	r := readings{values: map[string][]float64{"x " + throughput: {400, 100, 400}, "x " + serverCPU: {10, 100, 10}}}
	if rate, cpu := r.overall(contender{name: "x"}); rate != 300 || cpu != 20 {
		t.Errorf("got %v per second and %v of CPU time, want 300 and 20", rate, cpu)
	}
}

func TestSnapshotsAreCounted(t *testing.T) {
	tier.Slow(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	opt, ctx := smallest(t), t.Context()
	fleet, err := server.NewFleet(opt.tmp, opt.port)
	must(err)
	defer func() { must(fleet.Close()) }()
	fleet.Foxtail = opt.foxtail
	node, err := fleet.StartFoxtail(ctx)
	must(err)
	background := watchBackground(ctx, at(foxtail, node))
	snapshots := func() float64 {
		t.Helper()
		metrics, err := background()
		must(err)
		return metrics[0].value
	}
	snapshots()
	_, err = node.Ask(ctx, "SET", "key", "value")
	must(err)
	if got := snapshots(); got != 0 {
		t.Errorf("got %v snapshots before the first one", got)
	}
	_, err = node.Ask(ctx, "RAFT", "SNAPSHOT", "NOW")
	must(err)
	must(awaitCompactions(ctx, []*server.Server{node}))
	if got := snapshots(); got != 1 {
		t.Errorf("got %v snapshots, want 1", got)
	}
}
