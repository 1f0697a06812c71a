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

// repair is a recovery or refill of the data directory, which requires the Raft log to be closed. The node restarts
// inside its process, so that its container keeps running, and runs the repair before it reopens the log. Health
// probes are answered meanwhile.
type repair struct {
	run  func(next *Node) error
	done chan error
}

// errRestart is the fatal error that stops a node so that it restarts inside the same process. See MustRestart.
var errRestart = errors.New("the node restarts for foxtail control")

// restartFor restarts the node inside its process, and schedules the function run to repair the data directory before
// the log is reopened.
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

// runRepair runs the repair of the data directory that restartFor scheduled before the restart, if any. If the repair
// fails, the node starts from the directory as it is.
func (db *Node) runRepair() {
	r := controlled.repair.Swap(nil)
	if r == nil {
		return
	}
	debug.FreeOSMemory() // the previous node, the repair and this node each hold all data
	err := r.run(db)
	debug.FreeOSMemory()
	r.done <- err
	if err != nil {
		db.log.Error("the repair of the data directory has failed", "error", err) // the client may have left
	} else {
		db.log.Info("the repair of the data directory is complete")
	}
}

// beginRefill handles "foxtail control refill". It restarts a node that has found corrupted files, so that the node
// sets them aside and fetches the data from the other nodes.
func (db *Node) beginRefill(out io.Writer) (*repair, error) {
	if !db.awaitsRefill.Load() {
		return nil, errors.New("the node has not found corrupted files, and does not wait for a refill")
	}
	return db.restartFor(func(next *Node) error { return refill(next.cfg, out) })
}

// beginRecovery handles "foxtail control recover". A durable node restarts and returns the pending repair of its
// directory. An in-memory node is recovered without a restart, and returns a nil repair.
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
		dir = db.cfg.Str("dir")
		isDurable = db.cfg.Bool("appendonly")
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
