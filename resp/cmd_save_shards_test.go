package resp

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/balance"
)

// newPairDuringHandover returns two shards, of which the first is in the middle of moving database 2 to the second. The
// first shard has saved an RDB file with the key "first", and has then written the key "second". args are the
// directives of the first shard.
func newPairDuringHandover(t *testing.T, args ...string) *shardPair {
	s := &shardPair{t: t, local: newHarness(t, args...), remote: newHarness(t)}
	s.setPlacement(3, 2)
	s.expect(s.local.dial(), strings.Repeat("+OK\r\n", 5),
		"SET first 1", "SAVE", "SET second 1", "SELECT 2", "SET moving 1")
	s.giveUpDB(s.local, 2)
	return s
}

func TestNoFileIsSavedDuringAHandover(t *testing.T) {
	s := newPairDuringHandover(t, "--save", "1 1")
	c := s.local.dial()
	c.expect("-"+string(errChangingShards)+"\r\n", "SAVE")
	c.expect("-"+string(errChangingShards)+"\r\n", "BGSAVE")
	passTime(s.local, time.Hour)
	if !rdbFileContains(s.local, "first") || rdbFileContains(s.local, "second") {
		t.Error("the last file was replaced during the handover")
	}
	if info := c.do("INFO", "persistence"); !strings.Contains(info, "rdb_last_bgsave_status:ok") {
		t.Errorf("a refusal counts as a failed save:\n%s", info)
	}

	s.setPlacement(2, 2) // The first shard still has its old copy.
	passTime(s.local, time.Second)
	if !rdbFileContains(s.local, "second") || rdbFileContains(s.local, "moving") {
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
		h := newPairDuringHandover(t, "--appendonly", test.appendOnly).local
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

		if err := h.srv.SaveAtEnd(); err != nil || !rdbFileContains(h, "first") || rdbFileContains(h, "second") {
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
		s.local.rep.status.Level = 2
		s.local.srv.topology.shards = &stubShards{nodes: []*harness{s.local, s.remote},
			moves: []balance.Move{test.move}}
		s.expect(s.local.dial(), "+OK\r\n+OK\r\n", "SET staying 1", "SAVE")

		file := exportFile(s.local)
		isRefused := file == "-"+string(errChangingShards)+"\r\n"
		if isRefused != test.isRefused || !isRefused && !strings.Contains(file, "staying") {
			t.Errorf("%+v: got %q", test, file)
		}
	}
}
