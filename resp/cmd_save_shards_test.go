package resp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/balance"
)

// handingOver returns two shards, of which the first is in the middle of moving database 2 to the second. The first
// shard has saved an RDB file with the key "first", and has then written the key "second". args are the directives of
// the first shard.
func handingOver(t *testing.T, args ...string) *shardPair {
	s := &shardPair{t: t, here: newHarness(t, args...), far: newHarness(t)}
	s.place(3, 2)
	s.expect(s.here.dial(), strings.Repeat("+OK\r\n", 5),
		"SET first 1", "SAVE", "SET second 1", "SELECT 2", "SET moving 1")
	s.leave(s.here, 2)
	return s
}

func TestNoFileIsSavedDuringAHandover(t *testing.T) {
	s := handingOver(t, "--save", "1 1")
	c := s.here.dial()
	c.expect("-"+string(errChangingShards)+"\r\n", "SAVE")
	c.expect("-"+string(errChangingShards)+"\r\n", "BGSAVE")
	passTime(s.here, time.Hour)
	if !savedHas(s.here, "first") || savedHas(s.here, "second") {
		t.Error("the last file was replaced during the handover")
	}
	if info := c.do("INFO", "persistence"); !strings.Contains(info, "rdb_last_bgsave_status:ok") {
		t.Errorf("a refusal counts as a failed save:\n%s", info)
	}

	s.place(2, 2) // The first shard still has its old copy.
	passTime(s.here, time.Second)
	if !savedHas(s.here, "second") || savedHas(s.here, "moving") {
		t.Error("after the move, the save point has not written exactly the keys of the shard")
	}
	c.expect("+OK\r\n", "SAVE")
}

func TestOnlyShutdownSaveInMemoryFailsDuringAHandover(t *testing.T) {
	for _, test := range []struct {
		appendOnly, shutdown string
		fails                bool
	}{
		{"no", "SHUTDOWN SAVE", true},
		{"no", "SHUTDOWN SAVE NOW", true},
		{"no", "SHUTDOWN SAVE FORCE", false},
		{"no", "SHUTDOWN", false},
		{"no", "SHUTDOWN NOSAVE", false},
		{"no", "", false}, // An empty command stands for SIGTERM.
		{"yes", "SHUTDOWN SAVE", false},
		{"yes", "SHUTDOWN", false},
	} {
		h := handingOver(t, "--appendonly", test.appendOnly).here
		// Save points are set at run time, because at startup they would enable the log.
		h.dial().expect("+OK\r\n", "CONFIG", "SET", "save", "3600 1")
		reply, calls := "", []string{"shutdown false"}
		if test.fails {
			reply, calls = "-"+string(errShutdown)+"\r\n", nil
		}
		if test.shutdown != "" {
			h.dial().expect(reply, strings.Fields(test.shutdown)...)
			if !slices.Equal(h.rep.operator.calls, calls) {
				t.Errorf("%v: calls %q, want %q", test, h.rep.operator.calls, calls)
			}
		}

		if err := h.srv.SaveAtEnd(); err != nil || !savedHas(h, "first") || savedHas(h, "second") {
			t.Errorf("%v: the last file was replaced, or the stop has failed: %v", test, err)
		}
	}
}

func TestOnlyTheDestinationOfACopyRefusesExports(t *testing.T) {
	for _, test := range []struct {
		move      balance.Move
		isRefused bool
	}{
		{balance.Move{DB: 3, From: 2, To: 1}, true},
		{balance.Move{DB: engine.PartsFrom, From: 2, To: 1}, true},
		{balance.Move{DB: 0, From: 1, To: 2}, false},
		{balance.Move{DB: 3, From: 2, To: 3}, false},
	} {
		s := newShardPair(t)
		s.here.rep.status.Level = 2
		s.here.srv.topology.shards = &stubShards{nodes: []*harness{s.here, s.far}, moves: []balance.Move{test.move}}
		s.expect(s.here.dial(), "+OK\r\n+OK\r\n", "SET staying 1", "SAVE")

		file := exportFile(s.here)
		isRefused := file == "-"+string(errChangingShards)+"\r\n"
		if isRefused != test.isRefused || !isRefused && !strings.Contains(file, "staying") {
			t.Errorf("%+v: got %q", test, file)
		}
	}
}
