package replicaof

import (
	"bytes"
	"log/slog"
	"strings"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

func TestSearchWritesOfAPrimaryAreSkippedUntilTheLevelRises(t *testing.T) {
	for _, line := range []string{"FT.SUGADD d text 1", "FT.SUGDEL d text", "FT.SYNUPDATE i g a", "_FT.SYNUPDATE i g a",
		"FT.ADD i k 1 FIELDS f v", "FT.DEL i k"} {
		var log bytes.Buffer
		link := &sourceLink{f: new(Replicator)}
		link.f.log = slog.New(slog.NewTextHandler(&log, nil))
		s, args := stream{link: link, inside: true}, bytes.Fields([]byte(line))
		for queued, level := range []int64{5, 6} {
			link.level.Store(level)
			if err := s.take(0, 1, args); err != nil || len(s.queued) != queued {
				t.Errorf("%s at level %d: %d commands are queued, error %v", line, level, len(s.queued), err)
			}
		}
		if want := "there is no " + strings.TrimPrefix(string(args[0]), "_"); !strings.Contains(log.String(), want) {
			t.Errorf("the log has %q, want %q", log.String(), want)
		}
	}
}

func TestEachWriteBelongsToOneMovingSlotRange(t *testing.T) {
	write := bytes.Fields([]byte("SET key value"))
	for _, inTransaction := range []bool{false, true} {
		s := stream{link: new(sourceLink), inside: inTransaction}
		s.link.from.Move = 1

		reached := 0
		for part := engine.PartsFrom; part < engine.Numbers; part++ {
			s.link.from.Into = part
			if !s.isForOthers(write) {
				reached++
			}
		}

		if reached != 1 {
			t.Errorf("in a transaction: %v: the write reaches %d parts, want 1", inTransaction, reached)
		}
	}
}

func TestHandoverWaitsWhileTheLagFalls(t *testing.T) {
	for fallPerSecond, want := range map[int64]int64{10 << 20: 100, 1000: 10, 0: 10, -1 << 20: 10} {
		var c catchUp
		seconds := int64(0)
		for c.shouldWait(1000<<20-seconds*fallPerSecond, 1+seconds*1000) {
			seconds++
		}
		if seconds != want {
			t.Errorf("the lag falls by %d bytes per second: handover after %d s, want %d s", fallPerSecond, seconds, want)
		}
	}
}
