package node

import (
	"io"
	"math/rand/v2"
	"slices"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster/nodestatus"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp"
	"github.com/laurocaetano/foxtail/resp/cli/progress"
)

func TestCatchUpWorkNamesTheCurrentStep(t *testing.T) {
	l := newSingleNode(t)
	expect := func(want ...resp.Work) {
		t.Helper()
		if got := l.catchUpWork(); !slices.Equal(got, want) {
			t.Errorf("the work is %+v, want %+v", got, want)
		}
	}

	l.machine.queuedWork = make([]backlogItem, 3)
	replica{l.Core}.Announce(nodestatus.Serving{Unavailable: true})
	l.machine.loading.Step("loading a snapshot")(1, 4)
	expect(resp.Work{What: "loading a snapshot", Unit: "bytes", Done: 1, Total: 4})

	l.machine.loading.End()
	expect(resp.Work{What: "replaying the log", Unit: "entries", Left: 3})

	replica{l.Core}.Announce(nodestatus.Serving{})
	expect()
}

func TestMeterFollowsTheReadingOfASnapshot(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	disk := wal.NewMemFS()
	check(disk.MkdirAll("data"))
	store, _, err := wal.OpenSnaps(disk, "data", rand.Uint64)
	check(err)
	w, err := store.Create(1, 1, 2, &raftpb.ConfState{})
	check(err)
	_, err = w.Write(make([]byte, 8<<20))
	check(err)
	info, err := w.Finish()
	check(err)

	file, err := store.Open(info)
	check(err)
	defer file.Close()
	var meter progress.Meter
	_, err = io.CopyN(io.Discard, metered(file, &meter), 4<<20)
	check(err)

	if _, done, total := meter.Current(); total != info.FileBytes || done>>20 != 4 {
		t.Errorf("after half of %d bytes, the meter shows %d of %d", info.FileBytes, done, total)
	}
}
