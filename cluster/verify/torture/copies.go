package torture

import (
	"context"
	"fmt"
	"hash/crc64"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/backup"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/engine/keyspace"
	"github.com/laurocaetano/foxtail/engine/value"
)

// With two shards, the nodes archive their logs. At the end of the run, times inside its moves are restored from that
// archive, both whole and shard by shard (T8). The results must have the same data, unless a restore is refused.

// period is a span of wall-clock time, in Unix milliseconds.
type period struct{ fromMs, toMs int64 }

func (p period) overlaps(other period) bool { return p.fromMs <= other.toMs && other.fromMs <= p.toMs }

// copies records which times of a run are restored, and counts the results.
type copies struct {
	moves  []period
	skewed []period // the shards' logs may disagree about the time, so one time selects different moments

	compared, refused int
}

// movesChecked limits the moves whose times are restored, because each restore replays the log of the run.
const movesChecked = 2

func (r *run) archive() string { return filepath.Join(r.opt.Dir, "archive") }

// notePeriod appends the period from now until the end of the step's later repairs to list, extended by moreMs.
func (s *step) notePeriod(list *[]period, moreMs int64) {
	fromMs := time.Now().UnixMilli()
	s.repair(func() error {
		*list = append(*list, period{fromMs, time.Now().UnixMilli() + moreMs})
		return nil
	})
}

// verifyCopies restores times inside some of the run's moves (T8).
func (r *run) verifyCopies(ctx context.Context) error {
	moves := slices.DeleteFunc(r.copies.moves, func(move period) bool {
		return slices.ContainsFunc(r.copies.skewed, move.overlaps)
	})
	if len(moves) == 0 {
		return nil
	}

	r.say("restoring times inside moves from the archive")
	// The archive of an idle shard lags by some seconds. A backup into the archive extends it to the present.
	extend := exec.CommandContext(ctx, r.opt.Exe, "backup", "--from", r.nodes[0].Addr(), r.archive())
	if out, err := extend.CombinedOutput(); err != nil {
		return fmt.Errorf("foxtail backup: %w\n%s", err, out)
	}

	rng := rand.New(rand.NewPCG(r.opt.Seed, 0))
	for _, i := range rng.Perm(len(moves))[:min(len(moves), movesChecked)] {
		move := moves[i]
		changeMs := r.findChange(ctx, move)
		copyingMs := move.fromMs + (changeMs-move.fromMs)*(50+rng.Int64N(50))/100
		for _, unixMs := range []int64{copyingMs, changeMs - 1, changeMs, changeMs + rng.Int64N(200)} {
			if err := r.compareCopies(ctx, unixMs); err != nil {
				return err
			}
		}
	}
	return ctx.Err()
}

// ownedRow matches the row of a restore's plan that names the data of the shard.
var ownedRow = regexp.MustCompile(`shard had:.*`)

// findChange returns a time in a move at which data leaves or reaches the first shard. The handover lasts only
// milliseconds, so a random time would miss it.
func (r *run) findChange(ctx context.Context, move period) (unixMs int64) {
	ownedAt := func(unixMs int64) string {
		_, plan, err := r.restore(ctx, unixMs, 1)
		if err != nil {
			return "refused"
		}
		return ownedRow.FindString(plan)
	}

	before := ownedAt(move.fromMs)
	for move.toMs-move.fromMs > 1 {
		if middle := (move.fromMs + move.toMs) / 2; ownedAt(middle) == before {
			move.fromMs = middle
		} else {
			move.toMs = middle
		}
	}
	return move.toMs
}

func showTime(unixMs int64) string {
	return time.UnixMilli(unixMs).UTC().Format("2006-01-02 15:04:05.000 UTC")
}

// restore returns the state that foxtail restore builds for a time, and the printed plan. Shard 0 means all shards.
func (r *run) restore(ctx context.Context, unixMs int64, shard int) (e *engine.Engine, plan string, err error) {
	var out strings.Builder
	e, _, err = backup.Load(ctx, backup.Location{Name: r.archive()}, showTime(unixMs), "", shard, false, &out)
	return e, out.String(), err
}

// compareCopies checks that the restores of the single shards together have each key of the whole restore once, with
// the same value, and no other key.
func (r *run) compareCopies(ctx context.Context, unixMs int64) error {
	var restored [3]map[storedKey]uint64 // by shard number, after the whole restore
	for shard := range restored {
		e, _, err := r.restore(ctx, unixMs, shard)
		if err != nil {
			reason, _, _ := strings.Cut(err.Error(), "\n")
			r.say("a restore of %s is refused: %s", showTime(unixMs), reason)
			r.copies.refused++
			return nil
		}
		restored[shard] = checksumsOf(e)
	}

	unmatched := restored[0]
	for shard := 1; shard < len(restored); shard++ {
		for key, sum := range restored[shard] {
			if want, ok := unmatched[key]; !ok || sum != want {
				return fmt.Errorf("at %s, the restore of shard %d has %v, which the whole restore lacks, has with "+
					"another value, or has from another shard", showTime(unixMs), shard, key)
			}
			delete(unmatched, key)
		}
	}
	for key := range unmatched {
		return fmt.Errorf("at %s, the restores of the shards lack %d keys of the whole restore, such as %v",
			showTime(unixMs), len(unmatched), key)
	}

	r.copies.compared++
	return nil
}

type storedKey struct {
	db   int
	name string
}

func (k storedKey) String() string { return fmt.Sprintf("the key %q of database %d", k.name, k.db) }

// checksumsOf returns a checksum of the value and the expiry time of each key.
func checksumsOf(e *engine.Engine) map[storedKey]uint64 {
	// Like a merge of shards, Holdings returns the popped elements without a receipt to their keys.
	(&engine.Gathered{Engine: e}).Holdings()
	frozen := e.Snapshot()
	defer frozen.Release()

	sums := map[storedKey]uint64{}
	table := crc64.MakeTable(crc64.ECMA)
	frozen.EachKey(func(db int, rec keyspace.Record) bool {
		deadlineMs, _ := rec.DeadlineMs()
		sum := uint64(deadlineMs)
		value.EachPayloadPiece(rec, func(piece []byte) { sum = crc64.Update(sum, table, piece) })
		sums[storedKey{db, string(rec.Key())}] = sum
		return true
	})
	return sums
}
