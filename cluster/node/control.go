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

// controlled is the state of foxtail control. It belongs to the process, because a repair outlives the Node that has
// accepted it. A waiting request must not refer to that Node either, or the data would be in memory twice.
var controlled struct {
	node   atomic.Pointer[Node]
	repair atomic.Pointer[repair] // for the next Node
	busy   sync.Mutex             // held during a recovery, a refill or a restore
}

// controlPoll is the time between two looks at the state that a request waits for.
const controlPoll = 50 * time.Millisecond

var errNodeEnded = errors.New("the node has stopped or is restarting: its log has the reason")

// serveControl serves the control-socket, if there is one, until the node is released.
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

// awaitLoop calls begin on the loop, and waits until done is called.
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

// callOnLoop calls f on the loop, and returns its result.
func (db *Node) callOnLoop(f func() error) error {
	return db.awaitLoop(func(done func(error)) { done(f()) })
}

// awaitStopPermission asks for permission to stop until the node has it, and reports each new reason to wait.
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
