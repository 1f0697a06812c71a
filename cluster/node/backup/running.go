package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/health"
)

// A running cluster is a source like any other, because a restore first backs it up into a temporary directory, and
// then reads that backup. The directory lies on top of the user's own backup, if there is one, so that the log of a
// node can continue that backup. The user's backup is not changed (B4).
//
// The nodes of a shard take their snapshots at different times, so each has another part of the history. The restore
// copies from a node whose part has the requested point in time.

// layeredStore is a Store that overlays a writable temporary directory on a read-only backup. A restore from a running
// cluster copies the cluster's files into that directory.
type layeredStore struct {
	dirStore
	name   string
	backup Store           // the user's existing backup, or nil
	hidden map[string]bool // IDs of shards whose files in backup are ignored in favor of a node's own files
}

// newLayeredStore returns a store for a copy of the cluster at an address. The caller calls remove.
func newLayeredStore(backup Store, address string) (*layeredStore, error) {
	dir, err := os.MkdirTemp("", "foxtail-restore-")
	if err != nil {
		return nil, fmt.Errorf("cannot create a directory for the copy of the cluster; set TMPDIR: %w", err)
	}
	s := &layeredStore{dirStore: dirStore{dir}, backup: backup, hidden: map[string]bool{}}
	s.name = "the running cluster at " + address
	if backup != nil {
		s.name = fmt.Sprintf("%s and %s", backup, s.name)
	}
	return s, nil
}

// remove deletes the temporary directory.
func (s *layeredStore) remove() error { return os.RemoveAll(s.dir) }

func (s *layeredStore) String() string { return s.name }

// List implements Store.
func (s *layeredStore) List(ctx context.Context) ([]Stored, error) {
	own, err := s.dirStore.List(ctx)
	if err != nil || s.backup == nil {
		return own, err
	}
	below, err := s.backup.List(ctx)
	return append(own, s.withoutHidden(below)...), err
}

// Relist implements Store. Only the backup can belong to a running archive.
func (s *layeredStore) Relist(ctx context.Context, prefix string) ([]Stored, error) {
	if s.backup == nil {
		return nil, nil
	}
	below, err := s.backup.Relist(ctx, prefix)
	return s.withoutHidden(below), err
}

// withoutHidden filters a listing of the backup in place, and keeps the files of the shards that are not hidden.
func (s *layeredStore) withoutHidden(below []Stored) []Stored {
	return slices.DeleteFunc(below, func(stored Stored) bool {
		f, ok := parseName(stored)
		return !ok || s.hidden[f.cluster]
	})
}

// Open implements Store.
func (s *layeredStore) Open(ctx context.Context, name string) (io.ReadCloser, error) {
	in, err := s.dirStore.Open(ctx, name)
	if errors.Is(err, os.ErrNotExist) && s.backup != nil {
		return s.backup.Open(ctx, name)
	}
	return in, err
}

// Probe implements Store.
func (s *layeredStore) Probe(ctx context.Context, name string) error {
	err := s.dirStore.Probe(ctx, name)
	if errors.Is(err, os.ErrNotExist) && s.backup != nil {
		return s.backup.Probe(ctx, name)
	}
	return err
}

// planOfCluster returns the restore plan for a running cluster. It copies the cluster's snapshots and logs into the
// temporary store, unless the user's existing backup already covers the requested point in time.
func (w selection) planOfCluster(ctx context.Context, nodes *finder, to *layeredStore) (*plan, error) {
	if hasUserBackup := to.backup != nil; hasUserBackup {
		if _, err := listClusters(ctx, to.backup, ""); err != nil { // a mistyped path must not pass unnoticed
			return nil, err
		}

		// A trial plan that allows no partial result shows whether the backup suffices.
		exact := w
		exact.allowsPartial = false
		// Any error recurs below, unless the cluster has the missing part.
		p, err := exact.plan(ctx, to.backup)
		isCovered := err == nil && !w.at.isEnd() && p.coversAllShards()
		// Unless --cluster names the cluster, the running node must confirm that the backup is that of its cluster.
		if isCovered && (w.cluster != "" || nodes.seed.isOf(ctx, p.cluster)) {
			return w.plan(ctx, to.backup)
		}
	}

	nodes.only = int64(w.shard) // 0 selects all shards
	// An earlier point in time is copied from a node whose snapshot and log cover that point.
	if !w.at.isEnd() {
		nodes.pick = func(ctx context.Context, shard int64, candidates []*remote) (*remote, error) {
			var list []candidate
			for _, node := range candidates {
				list = append(list, candidate{node, node.address})
			}
			// Only the selected shard, or else shard 1, must cover the point. The others may have been created later.
			mustCover := shard == int64(max(w.shard, 1))
			i, err := to.pick(ctx, list, w.at, mustCover)
			return candidates[i], err
		}
	}

	const keepAllFiles = 0
	copies, err := copyShards(ctx, nodes, to, keepAllFiles)
	for _, s := range copies {
		err = errors.Join(err, s.mark(ctx, to)) // A marker file records the copy as complete.
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", to, err)
	}

	if w.at.index != 0 && w.cluster == "" && len(copies) > 0 {
		// A restored cluster uses the entry numbers of its predecessor again, and the backup may have both.
		w.cluster = copies[0].history.clusterID()
	}
	return w.plan(ctx, to)
}

// isOf reports whether the node confirms that it belongs to the backed-up cluster c. If it does not, the backup cannot
// stand in for the running cluster, which may have had other data at the same time.
func (r *remote) isOf(ctx context.Context, c *clusterBackup) bool {
	_, err := r.Log(ctx, c.id, wal.End{})
	return err == nil
}

func (p *plan) coversAllShards() bool {
	return !slices.ContainsFunc(p.shards, func(h *history) bool { _, err := find(h, p.at); return err != nil })
}

var errNoNode = errors.New("no reachable node has the state")

// candidate is a node from which a shard can be copied.
type candidate struct {
	node    Node
	address string
}

// pick returns the index in list of the node to copy a shard from, preferring a node whose snapshot and log cover the
// point in time. If isRequired is false, a lack of coverage is not an error: the shard may have been created later,
// which only merging all shards can reveal. REQUIRES: list is not empty.
func (s *layeredStore) pick(ctx context.Context, list []candidate, at pointInTime, isRequired bool) (int, error) {
	var reasons []string
	replied := -1
	for i, c := range list {
		b, err := openBase(ctx, c.node)
		switch {
		case err == nil && at.includes(b.last.Index, b.toMs):
			// The node's own files suffice, so the backup's files of this shard are ignored.
			s.hidden[b.cluster] = true
			return i, nil
		case err == nil:
			replied = i
			reasons = append(reasons, fmt.Sprintf("%s covers the period from %s (entry %d) on",
				c.address, showTime(b.toMs), b.last.Index))
		case isCompacted(err):
			replied = i
			reasons = append(reasons, c.address+" has no snapshot before its log, as is usual with appendonly no")
		default:
			reasons = append(reasons, fmt.Sprintf("%s: %v", c.address, err))
		}
	}

	i, err := s.continuing(ctx, list)
	if err != nil || i >= 0 {
		return max(i, 0), err
	}

	// With a backup, the plan decides, because the backup may be that of a predecessor, and names its periods.
	if replied >= 0 && (!isRequired || s.backup != nil) {
		return replied, nil
	}
	return 0, fmt.Errorf("%w of %s:\n  %s\nGive a backup or an archive as SOURCE, "+
		"or the directory of a stopped node", errNoNode, at, strings.Join(reasons, "\n  "))
}

// continuing returns the position of a candidate whose log continues the backup, or -1 if there is none.
func (s *layeredStore) continuing(ctx context.Context, list []candidate) (int, error) {
	stored, err := s.List(ctx)
	for _, h := range histories(stored) {
		spans := h.spans()
		for i := 0; i < len(list) && len(spans) > 0; i++ {
			if _, err := list[i].node.Log(ctx, h.cluster, spans[len(spans)-1].end); err == nil {
				return i, nil
			}
		}
	}
	return -1, err
}

// picked connects to all reachable members of a shard, returns the one that the callback f.pick chooses, and closes
// the unneeded connections. It returns nil if no member is reachable. The seed, which is the node that the user has
// named, is offered first, and its connection stays open for the other shards.
func (f *finder) picked(ctx context.Context, shard int64, members []health.Node, seedID string) (*remote, error) {
	var candidates []*remote
	for i, n := range members {
		if n.ID == seedID {
			f.seed.address = cmp.Or(n.Address, f.seed.Addr)
			candidates = slices.Insert(candidates, 0, f.seed)
		} else if node := f.firstReached(ctx, members[i:i+1], n.Role); node != nil { // tries only the member n
			candidates = append(candidates, node)
		}
	}
	if len(candidates) == 0 { // No member is reachable directly, but the seed may relay requests to the shard.
		node := f.choose(ctx, shard, members, seedID)
		if node == nil {
			return nil, nil
		}
		candidates = append(candidates, node)
	}
	chosen, err := f.pick(ctx, shard, candidates)
	for _, node := range candidates {
		if node != f.seed && (node != chosen || err != nil) {
			node.close()
		}
	}
	return chosen, err
}
