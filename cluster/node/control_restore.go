package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/backup"
	"github.com/laurocaetano/foxtail/cluster/node/internal/control"
)

// restoreWait is how long a restore, after loading the backup, waits for the other nodes to agree that this node
// bootstraps the cluster.
const restoreWait = time.Minute

// awaitRestore changes cfg so that the node never bootstraps an empty cluster, but waits until restoreBackup supplies
// a backup as the initial state.
func (db *Node) awaitRestore(cfg *cluster.Config) {
	db.log.Info("await-restore is set: this node bootstraps a cluster only by foxtail control restore")
	cfg.HasBackup = func() bool { return db.offeredBackup.Load() != nil }
	cfg.Begin = func(uint32) (*cluster.InitialState, error) {
		if state := db.offeredBackup.Swap(nil); state != nil {
			return state, nil
		}
		return nil, errRestart // the request was withdrawn during the vote, and the cluster must not begin empty
	}
}

// mayRestore returns an error unless the node was started with await-restore and belongs to no cluster yet. It must
// run on the event loop.
func (db *Node) mayRestore() error {
	switch {
	case db.node == nil:
		return errors.New("the node has not opened its data directory: see its log")
	case db.node.Number != 0:
		return errors.New("the node is a member of a cluster, and a restore never replaces data: " +
			"start all nodes with empty directories and with await-restore")
	case !db.cfg.Bool("await-restore"):
		return errors.New("the node does not wait for a backup: start all nodes with await-restore")
	}
	return nil
}

// restoreBackup handles "foxtail control restore": it loads a backup and waits until the node has bootstrapped a
// cluster from it. If the request ends before the bootstrap begins, the backup is discarded.
func (db *Node) restoreBackup(ctx context.Context, r control.Request, out io.Writer) error {
	if err := db.callOnLoop(db.mayRestore); err != nil {
		return err
	}
	data, state, err := backup.Load(ctx, r.Source, r.At, r.Cluster, r.Shard, r.AllowPartial, out)
	if err = cmp.Or(err, ctx.Err()); err != nil {
		return err
	}
	if r.DryRun {
		fmt.Fprintln(out, "nothing was changed, because of --dry-run")
		return nil
	}
	used := make(chan struct{})
	state.State = data.Snapshot()
	state.Commit = func() {
		db.server.SetStart(db.node.Started, db.node.SaveStart) // the record now says that requirepass applies
		db.machine.use(data)
		db.log.Info("the cluster was bootstrapped from a backup", "source", r.Source)
		close(used)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, restoreWait, errors.New("nothing was restored, because this node "+
		"cannot bootstrap the cluster: its log names the nodes that it waits for"))
	defer cancel()
	for db.offeredBackup.Store(state); db.offeredBackup.Load() != nil; time.Sleep(controlPoll) {
		err := cmp.Or(db.callOnLoop(db.mayRestore), context.Cause(ctx))
		// The bootstrap takes the backup with Swap too, so the state is never released while the bootstrap uses it.
		if err != nil && db.offeredBackup.Swap(nil) != nil {
			state.State.Release()
			return err
		}
	}
	select {
	case <-used:
		fmt.Fprintln(out, "done: this node has bootstrapped a cluster from the backup, and the other nodes can join")
		return nil
	case <-db.life.Done():
		return errNodeEnded
	}
}
