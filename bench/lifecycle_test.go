package main

import (
	"errors"
	"os"
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/bench/report"
	"github.com/laurocaetano/foxtail/bench/server"
	"github.com/laurocaetano/foxtail/cluster/verify/acceptance/tier"
	"github.com/laurocaetano/foxtail/resp/client"
)

func TestLifecycleDetectsExcessMemory(t *testing.T) {
	needLinux(t)
	peaks, stop := startPeaks()
	defer stop()
	peaks.watch("this test", os.Getpid(), "")
	for limit, exceeds := range map[int64]bool{1 << 20: true, 1 << 40: false} {
		l := lifecycle{testCluster: testCluster{peaks: peaks}, b: &bench{book: &report.Book{}}, limit: limit}
		if err := l.reportPeaks("step"); err != nil || (l.exceeded != nil) != exceeds {
			t.Errorf("limit %d: error %v, exceeded: %v", limit, err, l.exceeded)
		}
	}
}

func TestLifecycleDetectsLostWrites(t *testing.T) {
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
	node, err := fleet.StartFoxtail(ctx, "--appendonly", "no")
	must(err)
	d := newDataset(20e6)
	d.parts = slices.DeleteFunc(d.parts, func(p *part) bool { return p.size == blobBytes })
	must(d.load(ctx, node))
	for _, key := range []string{"hash", "large:1", "small:2", "medium:3", "list:0", "set:0", "zset:0", "stream:0"} {
		_, err = client.Ask(ctx, node.Addr, nil, []string{"RENAME", key, "hidden"})
		must(err)
		if err := d.verify(ctx, node.Addr); !errors.Is(err, errDataLost) {
			t.Errorf("without %s: got %v", key, err)
		}
		_, err = client.Ask(ctx, node.Addr, nil, []string{"RENAME", "hidden", key})
		must(err)
	}
	must(d.verify(ctx, node.Addr))
	d.rounds[0]++
	if err := d.verify(ctx, node.Addr); !errors.Is(err, errDataLost) {
		t.Errorf("with a lost INCR: got %v", err)
	}
	d.rounds[0]--
	d.filler.versions[0]++
	if err := d.verify(ctx, node.Addr); !errors.Is(err, errDataLost) {
		t.Errorf("with a lost overwrite: got %v", err)
	}
}
