package backup

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/acceptance/tier"
	"github.com/laurocaetano/foxtail/cluster/wal"
)

var (
	historySeed  = flag.Uint64("seed", 1, "first seed of TestRandomHistories")
	historySeeds = flag.Uint64("seeds", 0, "number of histories in TestRandomHistories; 0: the tier decides")
)

// world is a cluster with a backup, together with an independent model that predicts the result of each restore.
type world struct {
	t       *testing.T
	rand    *rand.Rand
	node    *testNode
	store   dirStore
	archive *testArchive

	states   []modelState // oldest first
	nodeFrom int64        // the node can restore every point in time from this one on
	backedUp [][2]int64   // the periods that the store is known to cover, as start and end
	keptFrom int64        // pruning may have removed the points in time before this one
	results  map[string]int
}

// modelState is the expected data from the time fromMs until the next write.
type modelState struct {
	fromMs int64
	values map[string]string
}

func (w *world) latest() modelState { return w.states[len(w.states)-1] }

func (w *world) stateAt(unixMs int64) (values map[string]string, existed bool) {
	for _, s := range w.states {
		if s.fromMs <= unixMs {
			values, existed = s.values, true
		}
	}
	return values, existed
}

func (w *world) write() {
	values, key := maps.Clone(w.latest().values), fmt.Sprint("k", w.rand.IntN(6))
	command := []string{"APPEND", key, fmt.Sprint(w.rand.IntN(10))}
	switch w.rand.IntN(8) {
	case 0:
		command = []string{"FLUSHALL"}
		clear(values)
	case 1:
		command = []string{"DEL", key}
		delete(values, key)
	default:
		values[key] += command[2]
	}
	_, unixMs := w.node.write(command...)
	w.states = append(w.states, modelState{unixMs, values})
}

func (w *world) compact() {
	w.node.compact()
	w.nodeFrom = w.latest().fromMs
}

// copyTo copies the node as foxtail backup does, with the node's clock.
func (w *world) copyTo(c *copier) error {
	h, err := c.run(w.t.Context())
	if err != nil {
		return err
	}
	s := shardCopy{node: &remote{}, history: h, whole: time.UnixMilli(w.node.now.UnixMs)}
	return s.mark(w.t.Context(), c.to)
}

// backUp takes a backup, which may be interrupted, or may take a new snapshot.
func (w *world) backUp() {
	c, from := &copier{node: w.node, to: w.store}, w.nodeFrom
	switch w.rand.IntN(5) {
	case 0:
		w.node.failAt = w.node.calls + 1 + w.rand.IntN(8)
	case 1:
		c.keep, w.nodeFrom = time.Hour, w.latest().fromMs // The node's clock is in the past, so this takes a snapshot.
	}
	if err := w.copyTo(c); err == nil {
		w.backedUp = append(w.backedUp, [2]int64{from, w.node.now.UnixMs})
	} else if w.node.failAt == 0 {
		w.t.Fatal(err)
	}
	w.node.failAt = 0
}

func (w *world) archiveOnce() {
	// Write no marker file, because it would have the time of the real clock.
	w.archive.next, w.archive.markAt = nil, time.Now().Add(time.Hour)
	w.archive.steps()
	w.backedUp = append(w.backedUp, [2]int64{w.nodeFrom, w.latest().fromMs})
}

func (w *world) prune() {
	since := w.randomTime()
	_, err := prune(w.t.Context(), w.store, w.node.n.ClusterID, time.UnixMilli(since))
	if err != nil && !errors.Is(err, errNoBackup) {
		w.t.Fatal(err)
	}
	w.keptFrom = max(w.keptFrom, since)
}

// replaceCluster restores an earlier state into a new cluster, which is then backed up into the same store.
func (w *world) replaceCluster() {
	at, dir := w.randomTime(), filepath.Join(w.t.TempDir(), "data")
	if _, err := restoreTo(w.t, w.store, atTime(at), dir); err != nil {
		return // Refused restores are checked by w.request.
	}
	values, _ := w.stateAt(at)
	w.nodeFrom = w.node.now.UnixMs + 5000
	node := newTestNodeAt(w.t, w.rand.Uint64(), w.nodeFrom, func(cfg *cluster.Config) {
		cfg.FS, cfg.Dir, cfg.TailEntries = wal.OS, dir, 1
	})
	w.t.Cleanup(func() { node.n.Close() })
	node.until("the first entry", func() bool { return node.data.engine.ClockMs() == w.nodeFrom })
	w.node, w.archive = node, newTestArchive(w.t, node, w.store.dir)
	w.states = append(w.states, modelState{w.nodeFrom, values})
	w.results["new cluster"]++
}

// randomTime returns a time that is usually within a millisecond of a write or of the end of a backup.
func (w *world) randomTime() int64 {
	times := []int64{w.node.now.UnixMs, firstMs - 500 + w.rand.Int64N(w.node.now.UnixMs-firstMs+1000)}
	for range 2 {
		times = append(times, w.states[w.rand.IntN(len(w.states))].fromMs)
	}
	if n := len(w.backedUp); n > 0 {
		times = append(times, w.backedUp[w.rand.IntN(n)][1])
	}
	return times[w.rand.IntN(len(times))] + w.rand.Int64N(3) - 1
}

// sourceFor returns the store from which a restore reads: the backup, the running node, or both layered as in
// planOfCluster.
func (w *world) sourceFor(at pointInTime, usesBackup, usesNode bool) (Store, error) {
	if !usesNode {
		return w.store, nil
	}
	layers := &layeredStore{dirStore: dirStore{w.t.TempDir()}, name: "layers", hidden: map[string]bool{}}
	if usesBackup {
		layers.backup = w.store
	}
	if _, err := layers.pick(w.t.Context(), []candidate{{w.node, "node"}}, at, true); err != nil {
		return nil, err
	}
	return layers, w.copyTo(&copier{node: w.node, to: layers, isCatchingUp: true})
}

// request restores a random time. The result must be the state of the model, or a refusal for a known cause. A time
// that the model knows to be covered must not be refused.
func (w *world) request() {
	at, sources := w.randomTime(), 1+w.rand.IntN(3)
	usesBackup, usesNode := sources&1 != 0, sources&2 != 0
	isCovered := usesNode && w.nodeFrom <= at && at <= w.node.now.UnixMs || usesBackup && at >= w.keptFrom &&
		slices.ContainsFunc(w.backedUp, func(period [2]int64) bool { return period[0] <= at && at <= period[1] })
	var p *plan
	data := newState()
	from, err := w.sourceFor(pointInTime{unixMs: at}, usesBackup, usesNode)
	if err == nil {
		p, err = atTime(at).plan(w.t.Context(), from)
	}
	if err == nil {
		_, err = p.build(w.t.Context(), data, cluster.NewReplay(data, wal.End{}))
	}
	what := fmt.Sprintf("restore of %s (backup %t, node %t)", showTime(at), usesBackup, usesNode)
	if err != nil {
		causes := []error{errTooEarly, errGap, errTooLate, errNoBackup, errNoNode}
		i := slices.IndexFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
		if i < 0 || isCovered {
			w.t.Fatalf("%s: covered is %t, and the refusal is: %v", what, isCovered, err)
		}
		w.results[causes[i].Error()]++
		return
	}
	want, existed := w.stateAt(at)
	if got := w.valuesOf(data); !existed || at > w.node.now.UnixMs || !maps.Equal(got, want) {
		w.t.Fatalf("%s: got %v, want %v; the cluster ran from %s to %s",
			what, got, want, showTime(firstMs), showTime(w.node.now.UnixMs))
	}
	w.results[fmt.Sprint("restored from ", sources)]++
}

func (w *world) valuesOf(data *state) map[string]string {
	values := map[string]string{}
	keys, err := data.ask(0, "KEYS", "*")
	for _, key := range keys.Elems {
		value, failed := data.ask(0, "GET", key.Str)
		values[key.Str], err = value.Str, errors.Join(err, failed)
	}
	if err != nil {
		w.t.Fatal(err)
	}
	return values
}

// Writes, accidental deletions, backups, archiving, log compaction, pruning and restores into new clusters happen in a
// random order. Each restore must give exactly the state of the requested time, or a refusal that names the cause.
func TestRandomHistories(t *testing.T) {
	results := map[string]int{}
	count := cmp.Or(*historySeeds, tier.Sample[uint64](1, 12))
	for seed := *historySeed; seed < *historySeed+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			w := &world{t: t, rand: rand.New(rand.NewPCG(seed, 0)), store: dirStore{t.TempDir()}, results: results}
			w.node = newTestNode(t, seed, func(cfg *cluster.Config) { cfg.TailEntries = 1 })
			w.archive = newTestArchive(t, w.node, w.store.dir)
			_, w.nodeFrom = w.node.write("SET", "k0", "0")
			w.states = []modelState{{w.nodeFrom, map[string]string{"k0": "0"}}}
			idle := func() { w.node.now.UnixMs += w.rand.Int64N(5000) }
			steps := slices.Concat(
				slices.Repeat([]func(){w.write, w.request}, 8), slices.Repeat([]func(){idle, w.backUp, w.compact}, 2),
				[]func(){w.archiveOnce, w.prune, w.replaceCluster})
			for range 100 {
				steps[w.rand.IntN(len(steps))]()
			}
		})
	}
	// The nine kinds of results are restores from three kinds of sources, five causes of refusals, and new clusters.
	t.Log(results)
	if count >= 12 && len(results) != 9 {
		t.Errorf("the histories have not led to all 9 kinds of results: %v", results)
	}
}
