package node

import (
	"context"
	"errors"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/cluster/node/internal/control"
)

// Control runs foxtail control and returns the exit code.
func Control(args []string) int { return control.Command(args) }

// controlled holds the state of "foxtail control" requests. It is global because a repair restarts the node inside the
// process, and so outlives the Node that accepted the request. A waiting request must not keep a pointer to the old
// Node, or the data would be in memory twice.
var controlled struct {
	node   atomic.Pointer[Node]
	repair atomic.Pointer[repair] // the pending repair, which runs when the node has restarted
	busy   sync.Mutex             // held during a recovery, a refill or a restore
}

// controlPoll is the interval at which a waiting "foxtail control" request polls the node's state.
const controlPoll = 50 * time.Millisecond

var errNodeEnded = errors.New("the node has stopped or is restarting: its log has the reason")

// serveControl listens for "foxtail control" requests on the socket in the control-socket directive, if it is set. The
// socket is closed when the node stops.
func (db *Node) serveControl() error {
	path := db.cfg.Str("control-socket")
	if path == "" {
		if db.cfg.Bool("await-restore") || db.cfg.Bool("await-refill") {
			return errors.New("await-restore and await-refill require control-socket")
		}
		return nil
	}
	controlled.node.Store(db)
	stop, err := control.Listen(path, handleControl)
	if err != nil {
		return fmt.Errorf("control-socket: %w", err)
	}
	db.undo = append(db.undo, stop)
	return nil
}

func handleControl(ctx context.Context, r control.Request, out io.Writer) (err error) {
	db := controlled.node.Load()
	if r.Action == control.MayStop {
		return db.awaitStopPermission(ctx, r.UnlessAllStop, out)
	}
	if !controlled.busy.TryLock() {
		return errors.New("another recovery, refill or restore is running on this node")
	}
	defer controlled.busy.Unlock()
	var begun *repair
	switch r.Action {
	case control.Restore:
		err = db.restoreBackup(ctx, r, out)
	case control.Recover:
		begun, err = db.beginRecovery(ctx, r.Yes, out)
	case control.Refill:
		begun, err = db.beginRefill(out)
	default:
		err = fmt.Errorf("the action %q requires a newer version of Foxtail", r.Action)
	}
	if begun != nil && err == nil {
		return <-begun.done
	}
	return err
}

// awaitLoop runs an asynchronous operation: it calls begin on the event loop, and waits until the operation calls
// done. It returns errNodeEnded if the node stops first.
func (db *Node) awaitLoop(begin func(done func(error))) error {
	result := make(chan error, 1)
	db.reactor.Post(func() { begin(func(err error) { result <- err }) })
	select {
	case err := <-result:
		return err
	case <-db.life.Done():
		if len(result) > 0 { // the call itself has ended the node
			return <-result
		}
		return errNodeEnded
	}
}

// callOnLoop runs f on the event loop, waits for it, and returns its error.
func (db *Node) callOnLoop(f func() error) error {
	return db.awaitLoop(func(done func(error)) { done(f()) })
}

// awaitStopPermission polls until the cluster permits this node to stop, or until ctx ends. It prints the reason for
// waiting to out when that reason changes.
func (db *Node) awaitStopPermission(ctx context.Context, withAll bool, out io.Writer) error {
	reported, reportAt := "", time.Now().Add(time.Second)
	for ; ctx.Err() == nil; time.Sleep(controlPoll) {
		obstacle := db.callOnLoop(func() error {
			if db.node == nil { // a node that has not opened its log is part of no quorum
				return nil
			}
			return db.node.Serving().AskToStop(withAll)
		})
		switch {
		case obstacle == nil:
			fmt.Fprintln(out, "the node may stop")
			return nil
		case errors.Is(obstacle, errNodeEnded):
			return obstacle
		case obstacle.Error() != reported && time.Now().After(reportAt):
			reported, reportAt = obstacle.Error(), time.Now().Add(time.Second)
			db.log.Info("waiting for permission to stop", "reason", reported)
			fmt.Fprintln(out, "waiting:", reported)
		}
	}
	return ctx.Err()
}
