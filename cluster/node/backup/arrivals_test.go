package backup

import (
	"fmt"
	"io"
	"regexp"
	"testing"

	"github.com/laurocaetano/foxtail/engine"
)

var advisedTime = regexp.MustCompile(`each shard with --at "(.*)", which`)

// For each time around a handover, the restores of the two shards together have the key once, or one is refused.
func TestRestoresOfSingleShardsHaveMovingDataOnceDespiteDifferentClocks(t *testing.T) {
	for _, destinationAheadMs := range []int64{-10_000, 0, 10_000} {
		s, to := newTwoShards(t), dirStore{t.TempDir()}
		clockMs := max(s.shards[0].now.UnixMs, s.shards[1].now.UnixMs) + 30_000
		// step applies an entry at one shard, and returns the time of that entry.
		step := func(shard int, add func(b *engine.BatchWriter, began uint64)) int64 {
			d := s.shards[shard]
			d.now.UnixMs = clockMs + int64(shard)*destinationAheadMs
			clockMs += 1000
			var b engine.BatchWriter
			add(&b, d.data.engine.Followed().Began)
			b.SetLevel(engine.Level)
			_, unixMs := d.propose(&b)
			return unixMs
		}
		step(0, func(b *engine.BatchWriter, _ uint64) { setIn(b, 3, "key") })
		step(1, func(b *engine.BatchWriter, _ uint64) { b.Receive(1, 3) })
		s.backUp(to)

		clockMs += 30_000
		step(1, func(b *engine.BatchWriter, began uint64) { b.BeginCopy(began) })
		step(1, func(b *engine.BatchWriter, began uint64) {
			b.FromSource()
			setIn(b, 3, "key")
			b.Leads(began, 0, 1, 3)
		})
		step(1, func(b *engine.BatchWriter, began uint64) { b.EndCopy(began, 1, 10, "id") })
		leftMs := step(0, func(b *engine.BatchWriter, _ uint64) { b.Leave(1, 3) })
		step(1, func(b *engine.BatchWriter, began uint64) { b.Arrive(began, 10, leftMs) })
		step(0, func(b *engine.BatchWriter, _ uint64) { b.Forget(1, 3) })
		clockMs += 30_000
		for shard := range s.shards {
			step(shard, func(b *engine.BatchWriter, _ uint64) { commandIn(b, 1, "DEL none") })
		}
		s.backUp(to)

		copiesAt := func(at string) (copies int, err error) {
			for shard := 2; shard > 0; shard-- {
				e, _, err := Load(t.Context(), Location{Name: to.dir}, at, "", shard, false, io.Discard)
				if err != nil {
					return 0, err
				}
				copies += (&state{engine: e}).keys()
			}
			return copies, nil
		}
		arrivedAfterMs := destinationAheadMs + 1000
		for _, afterMs := range []int64{-15_000, -5000, 500, 5000, 15_000} {
			copies, err := copiesAt(showTime(leftMs + afterMs))
			isInside := min(0, arrivedAfterMs) <= afterMs && afterMs < max(0, arrivedAfterMs)
			if !isInside && advisedMoments.MatchString(fmt.Sprint(err)) {
				continue // The source refuses, because it still awaits the news of the arrival.
			}
			advice := advisedTime.FindStringSubmatch(fmt.Sprint(err))
			if advice != nil {
				copies, err = copiesAt(advice[1])
			}
			if copies != 1 || err != nil || (advice != nil) != isInside {
				t.Errorf("the destination is %d ms ahead, %d ms after the departure: %d copies, the advice %q, error %v",
					destinationAheadMs, afterMs, copies, advice, err)
			}
		}
	}
}
