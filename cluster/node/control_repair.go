package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/node/internal/control"
)

// repair is work on the data directory that needs the log closed. The node restarts inside its process, so that a
// container keeps running, and does the work before it opens the log. Probes are answered meanwhile.
type repair struct {
	run  func(next *Node) error
	done chan error
}

// errRestart ends a node that is to start again at once (MustRestart).
var errRestart = errors.New("the node restarts for foxtail control")

// restartFor ends this node, and leaves a repair to the next one.
func (db *Node) restartFor(run func(next *Node) error) (*repair, error) {
	r := &repair{run, make(chan error, 1)}
	return r, db.callOnLoop(func() error {
		if db.stopBy != 0 || db.fatal != nil {
			return errNodeEnded
		}
		db.log.Warn("an operator has requested a repair of the data directory; the node restarts")
		controlled.repair.Store(r)
		db.fatal = errRestart
		return nil
	})
}

// runRepair does the repair that the previous node of this process has left, if there is one. After a failure, the
// node starts from the directory as it is.
func (db *Node) runRepair() {
	r := controlled.repair.Swap(nil)
	if r == nil {
		return
	}
	debug.FreeOSMemory() // the previous node, the repair and this node each hold all data
	err := r.run(db)
	debug.FreeOSMemory()
	if r.done <- err; err != nil {
		db.log.Error("the repair of the data directory has failed", "error", err) // the client may have left
	} else {
		db.log.Info("the repair of the data directory is complete")
	}
}

// beginRefill serves foxtail control refill.
func (db *Node) beginRefill(out io.Writer) (*repair, error) {
	if !db.awaitsRefill.Load() {
		return nil, errors.New("the node has not found corrupted files, and does not wait for a refill")
	}
	return db.restartFor(func(next *Node) error { return refill(next.cfg, out) })
}

// beginRecovery serves foxtail control recover. A node in memory needs no repair, and is recovered as it runs.
func (db *Node) beginRecovery(ctx context.Context, isConfirmed bool, out io.Writer) (*repair, error) {
	var report, dir string
	var isDurable bool
	secure := db.security.dialPeers()
	askAll := func(addrs []cluster.Addr) askFunc { return askBefore(addrs, secure) }
	err := db.awaitLoop(func(done func(error)) {
		if db.node == nil {
			done(errors.New("the node has not loaded its data: see its log"))
			return
		}
		dir, isDurable = db.cfg.Str("dir"), db.cfg.Bool("appendonly")
		cluster.CheckRecovery(db.node, askAll, func(r cluster.SurvivorState, err error) {
			report = describe(r, db.machine.engine, time.Now())
			done(err)
		})
	})
	switch err = cmp.Or(err, ctx.Err()); {
	case err != nil:
		return nil, err
	case !isConfirmed:
		fmt.Fprint(out, report)
		return nil, control.ErrNotConfirmed
	case isDurable:
		return db.restartFor(func(*Node) error { return recoverUnattended(dir, secure, out) })
	}
	err = db.awaitLoop(func(done func(error)) {
		operator{db.Core}.RecoverCluster(func(said []byte, err error) {
			report = string(said)
			done(err)
		})
	})
	if err == nil {
		fmt.Fprintln(out, report)
	}
	return nil, err
}
