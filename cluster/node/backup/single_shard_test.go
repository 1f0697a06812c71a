package backup

import (
	"bytes"
	"fmt"
	"io"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/engine"
)

func commandIn(b *engine.BatchWriter, db int, line string) { b.Command(db, bytes.Fields([]byte(line))) }

func (s *twoShards) backUp(to Store) {
	for _, d := range s.shards {
		copyAll(s.t, &copier{node: d, to: to})
	}
}

// move moves a database or slot range to the second shard. The commands in copied stand in for the copied data. The
// first shard keeps its old keys.
func (s *twoShards) move(number int, copied ...string) {
	db := number
	if number >= engine.PartsFrom {
		db = 0
	}
	s.step(0, func(b *engine.BatchWriter, _ uint64) { b.Leave(1, number) })
	s.step(1, func(b *engine.BatchWriter, _ uint64) {
		b.Take(1, number)
		for _, line := range copied {
			commandIn(b, db, line)
		}
	})
	s.step(0, func(b *engine.BatchWriter, _ uint64) { b.Spare(1, number) })
}

func TestRestoreOfOneShardLacksTheCopyOfMovedData(t *testing.T) {
	for _, number := range []int{0, engine.PartOf(engine.SlotOf([]byte("deleted")))} {
		s, to := newTwoShards(t), dirStore{t.TempDir()}
		s.step(0, func(b *engine.BatchWriter, _ uint64) {
			setIn(b, 0, "deleted")
			if number != 0 {
				b.Cut()
				b.Divide(10)
			}
		})
		s.move(number, "SET {deleted}new 1")
		s.backUp(to)

		for shard, want := range []string{"{deleted}new", "", "{deleted}new"} {
			e, _, err := Load(t.Context(), Location{Name: to.dir}, "", "", shard, false, io.Discard)
			if err != nil {
				t.Fatal(err)
			}
			if got := keysOf(t, &state{engine: e}); got != want {
				t.Errorf("keyspace %d, shard %d: got the keys %q, want %q", number, shard, got, want)
			}
		}
	}
}

var advisedMoments = regexp.MustCompile(`--at "(.*)" or --at (\d+) restores`)

// A restore of one shard is refused during a database handover, and the error suggests an earlier time. Two handovers
// overlap here, so the suggested time must precede both.
func TestRestoreOfOneShardDuringAHandoverNamesATimeThatWorks(t *testing.T) {
	for _, hasSnapshotInside := range []bool{false, true} {
		s, to := newTwoShards(t), dirStore{t.TempDir()}
		s.step(0, func(b *engine.BatchWriter, _ uint64) { setIn(b, 0, "early"); setIn(b, 3, "other") })
		s.backUp(to)
		s.step(0, func(b *engine.BatchWriter, _ uint64) { setIn(b, 0, "late") })
		s.step(0, func(b *engine.BatchWriter, _ uint64) { b.Leave(1, 3) })
		s.step(0, func(b *engine.BatchWriter, _ uint64) { b.Leave(2, 0) })
		s.step(0, func(b *engine.BatchWriter, _ uint64) { b.Spare(1, 3) })
		s.backUp(to)
		if hasSnapshotInside {
			if _, err := (&copier{node: s.shards[0], to: to}).copySnapshot(t.Context()); err != nil {
				t.Fatal(err)
			}
		}

		_, _, err := Load(t.Context(), Location{Name: to.dir}, "", "", 1, false, io.Discard)
		advice := advisedMoments.FindStringSubmatch(fmt.Sprint(err))
		if advice == nil || !strings.Contains(err.Error(), "database 0 was changing shards") {
			t.Fatalf("got %v, want a refusal with a time", err)
		}
		for _, at := range advice[1:] {
			e, _, err := Load(t.Context(), Location{Name: to.dir}, at, "", 1, false, io.Discard)
			if err != nil {
				t.Fatalf("--at %s: %v", at, err)
			}
			if data := (&state{engine: e}); keysOf(t, data) != "early late" || data.keys() != 3 {
				t.Errorf("--at %s restores %q of %d keys, want early and late of 3", at, keysOf(t, data), data.keys())
			}
		}

		var out strings.Builder
		if _, _, err := Load(t.Context(), Location{Name: to.dir}, "", "", 1, true, &out); err != nil ||
			!strings.Contains(out.String(), "the result is the shard without database 0") {
			t.Errorf("with --allow-partial: %v\n%s", err, &out)
		}
	}
}

func TestCheckNeedsTheShardThatMayHaveReceivedData(t *testing.T) {
	s, to := newTwoShards(t), dirStore{t.TempDir()}
	s.step(1, func(b *engine.BatchWriter, _ uint64) { b.Receive(1, 3) })
	s.backUp(to)

	s.shards[0].now.UnixMs = time.Now().UnixMilli()
	s.step(0, func(b *engine.BatchWriter, _ uint64) { setIn(b, 3, "key") })
	s.backUp(to)
	expectVerdict(t, to, CheckOptions{MaxAge: day}, good, "1 keys at the end")

	s.step(0, func(b *engine.BatchWriter, _ uint64) { b.Leave(1, 3) })
	s.backUp(to)
	expectVerdict(t, to, CheckOptions{MaxAge: day}, tooOld, "shard 2 was last copied")
}

func TestRestoreOfSeveralShardsEvictsNothing(t *testing.T) {
	var documents []string
	for i := range 200 {
		documents = append(documents, fmt.Sprintf("HSET doc%d f a%[1]d,b%[1]d,c%[1]d,d%[1]d,e%[1]d,f%[1]d", i))
	}
	// restore backs up and restores a cluster, and returns the restored state and the printed plan. If isSharded is
	// set, the second shard has the documents, and with hasIndex also an index on them.
	restore := func(limit int, policy string, isSharded, hasIndex bool) (*engine.Engine, string) {
		s, to := newTwoShards(t), dirStore{t.TempDir()}
		s.step(0, func(b *engine.BatchWriter, _ uint64) {
			b.SetSettings(map[string]string{"maxmemory": fmt.Sprint(limit), "maxmemory-policy": policy})
			setIn(b, 0, "key")
		})
		lines := documents
		if hasIndex {
			lines = append([]string{"FT.CREATE idx SCHEMA f TAG"}, lines...)
		}
		if isSharded {
			s.move(1, lines...)
		}
		s.backUp(to)

		var plan strings.Builder
		e, _, err := Load(t.Context(), Location{Name: to.dir}, "", "", 0, false, &plan)
		if err != nil {
			t.Fatal(err)
		}
		return e, plan.String()
	}
	unindexed, _ := restore(0, "noeviction", true, false)
	keyBytes := unindexed.MemoryUsed()

	for name, test := range map[string]struct {
		limit               int
		policy              string
		isSharded, hasIndex bool
		reason              string // why the restore turns off eviction; empty if it keeps the policy
	}{
		"above the limit":    {keyBytes - 1, "volatile-lru", true, false, "exceeds the maxmemory"},
		"below the limit":    {keyBytes + 8<<10, "allkeys-lru", true, false, ""},
		"above with indexes": {keyBytes + 8<<10, "allkeys-lru", true, true, "exceeds the maxmemory"},
		"below with indexes": {100 * keyBytes, "allkeys-lru", true, true, ""},
		"container":          {0, "allkeys-lfu", true, false, "limit of one container"},
		"no eviction":        {1, "noeviction", true, false, ""},
		"data of one shard":  {1, "allkeys-lru", false, false, ""},
	} {
		e, plan := restore(test.limit, test.policy, test.isSharded, test.hasIndex)
		want := test.policy
		if test.reason != "" {
			want = "noeviction"
		}
		if settings, _ := e.Settings(); settings["maxmemory-policy"] != want {
			t.Errorf("%s: the policy is %s, want %s", name, settings["maxmemory-policy"], want)
		}

		namesPolicy := strings.Contains(plan, "CONFIG SET maxmemory-policy "+test.policy)
		if namesPolicy != (test.reason != "") || !strings.Contains(plan, test.reason) {
			t.Errorf("%s: want the reason %q in the plan:\n%s", name, test.reason, plan)
		}
	}
}
