package backup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/raft/v3/raftpb"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
)

// A restore must honour the first verdict (keep or kill) on a long script, although the verdict comes later in the log
// than the entry at which the restore stops.
func TestRestoreHonorsLaterScriptVerdict(t *testing.T) {
	const script = "redis.call('SET', 'a', 1) for _ = 1, 11e6 do end redis.call('SET', 'b', 1)"
	for _, c := range []struct {
		verdicts []engine.Verdict
		keys     int
	}{{[]engine.Verdict{engine.Keep, engine.Kill}, 2}, {[]engine.Verdict{engine.Kill, engine.Keep}, 0}, {nil, 0}} {
		batches := make([]engine.BatchWriter, 1+len(c.verdicts))
		batches[0].Command(0, [][]byte{[]byte("EVAL"), []byte(script), []byte("0")})
		for i, v := range c.verdicts {
			batches[i+1].Decide(engine.LongScript{Entry: 1}, v)
		}
		data, err := restoreFirstEntry(batches)
		if err != nil || data.keys() != c.keys {
			t.Errorf("decisions %v: %d keys, want %d: %v", c.verdicts, data.keys(), c.keys, err)
		}
	}
}

// The script is usually short, so a kill would keep its first write.
func TestRestoreRefusesAScriptThatWouldStayHalfDone(t *testing.T) {
	batches := make([]engine.BatchWriter, 1)
	batches[0].EndsSoon()
	batches[0].Command(0, [][]byte{[]byte("EVAL"), []byte("redis.call('SET', 'a', 1) while true do end"), []byte("0")})
	_, err := restoreFirstEntry(batches)
	if !errors.Is(err, errIncomplete) || !strings.Contains(err.Error(), "script in entry 1") {
		t.Fatalf("the restore returns %v", err)
	}
	// Several shards can be restored only to a time.
	if advice := fmt.Sprintf("--at %q", showTime(restoredEntryMs-1)); !strings.Contains(err.Error(), advice) {
		t.Errorf("the error lacks %s: %v", advice, err)
	}
}

const restoredEntryMs = 5000

// restoreFirstEntry replays the first entry of a log that has one entry for each batch.
func restoreFirstEntry(batches []engine.BatchWriter) (*state, error) {
	readLog := func(each func(*pb.Entry) error) error {
		for i := range batches {
			header := []byte{1} // The entry header has a version, and then origin, sequence number, time and seed.
			for _, field := range []uint64{1, 1, restoredEntryMs, 1} {
				header = binary.LittleEndian.AppendUint64(header, field)
			}
			e := wal.NewEntry(1, uint64(i+1), pb.EntryNormal, append(header, batches[i].Bytes()...))
			if err := each(e); err != nil {
				return err
			}
		}
		return nil
	}
	data := newState()
	return data, data.replay(readLog, cutoff{at: pointInTime{index: 1}}, cluster.NewReplay(data, wal.End{Term: 1}))
}
