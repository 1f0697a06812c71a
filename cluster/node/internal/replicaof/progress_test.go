package replicaof

import (
	"slices"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp"
)

func TestProgressFollowsTheStepsOfACopy(t *testing.T) {
	l := &sourceLink{addr: "shard 1", from: engine.Following{Move: 1, Into: 3}, counted: 500}
	f := &Replicator{link: l}
	expect := func(what string, done, total int64) {
		t.Helper()
		want := []resp.Work{{What: what, Unit: "bytes", Done: done, Total: total}}
		if got := f.Progress(); !slices.Equal(got, want) {
			t.Errorf("the progress is %+v, want %+v", got, want)
		}
	}

	l.state.Store("sync")
	expect("receiving database 3 from shard 1", 500, 0)
	l.copyMeter.Step("loading")(100, 400)
	expect("loading database 3 from shard 1", 100, 400)
	l.state.Store("connected")
	expect("receiving the latest writes to database 3 from shard 1", 100, 0)

	l.from.Move = 0
	if got := f.Progress(); got != nil {
		t.Errorf("a connected replica reports %+v", got)
	}
}
