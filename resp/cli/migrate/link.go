package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/internal/errcode"
)

// retryDelay is the time between two attempts to reach a server.
const retryDelay = 100 * time.Millisecond

// link is a connection to the cluster that moves to the next address after a failure. It serves one goroutine.
type link struct {
	nodes   []*access.Node
	name    string // for CLIENT SETNAME
	console *console

	current int // the index in nodes of the address in use
	conn    *transfer.Conn
}

// finalError is a finding that no retry can change.
type finalError struct{ error }

func (e finalError) Unwrap() error { return e.error }

func finalErrorf(format string, args ...any) error { return finalError{fmt.Errorf(format, args...)} }

// errAborted reports a null reply to EXEC. Besides a changed marker, a change of the leader causes that reply.
var errAborted = errors.New("the transaction was aborted")

// outageCauses are the causes of the error replies with which the cluster reports an outage.
const outageCauses = errcode.Unavailable | errcode.Busy | errcode.Moving | errcode.Uncertain

// codeOf returns the first word of the error reply that err wraps, or "" if err wraps none.
func codeOf(err error) string {
	reply, _ := errors.AsType[client.ReplyError](err)
	return reply.Code()
}

func isTemporary(err error) bool {
	_, isFinal := errors.AsType[finalError](err)
	code := codeOf(err)
	return !isFinal && (code == "" || errcode.Has(code, outageCauses))
}

// retry calls attempt until it succeeds, fails for good, or has failed for the time of --timeout. Each retry gets a new
// connection. A failed attempt may have been applied, and may even be applied later.
func (l *link) retry(ctx context.Context, attempt func(*transfer.Conn) error) error {
	err := l.try(ctx, attempt)
	if err == nil || !isTemporary(err) || ctx.Err() != nil {
		return err
	}

	l.console.say("retrying after a failure at the cluster: %v", err)
	deadline := time.Now().Add(l.nodes[0].Timeout())
	for err != nil && isTemporary(err) && time.Now().Before(deadline) {
		if err := sleep(ctx, retryDelay); err != nil {
			return err
		}
		l.current = (l.current + 1) % len(l.nodes)
		err = l.try(ctx, attempt)
	}
	return err
}

// try calls attempt once, and closes the connection after a failure.
func (l *link) try(ctx context.Context, attempt func(*transfer.Conn) error) error {
	err := l.connect(ctx)
	if err == nil {
		err = attempt(l.conn)
	}
	if err != nil {
		l.close()
	}
	return err
}

func (l *link) connect(ctx context.Context) (err error) {
	if l.conn != nil {
		return nil
	}
	if l.conn, err = transfer.Dial(ctx, l.nodes[l.current]); err != nil {
		return err
	}
	_, err = askOne(l.conn, "CLIENT", "SETNAME", l.name)
	return err
}

// ask is askAll with retries, for commands that may be repeated.
func (l *link) ask(ctx context.Context, commands ...[]string) (replies []client.Value, err error) {
	err = l.retry(ctx, func(conn *transfer.Conn) (err error) {
		replies, err = askAll(conn, commands...)
		return err
	})
	return replies, err
}

// askIn runs commands in a database, with retries.
func (l *link) askIn(ctx context.Context, db int, commands ...[]string) (replies []client.Value, err error) {
	err = l.retry(ctx, func(conn *transfer.Conn) error {
		// A refused SELECT must not let the commands run in another database.
		if _, err := askAll(conn, selectCommand(db)); err != nil {
			return err
		}
		replies, err = askAll(conn, commands...)
		return err
	})
	return replies, err
}

// read runs reading commands as one transaction, with retries, and returns their replies. The commands see one instant,
// and all of them run on the shard of the databases that they read, even INFO and TIME.
func (l *link) read(ctx context.Context, commands ...[]string) (replies []client.Value, err error) {
	err = l.retry(ctx, func(conn *transfer.Conn) (err error) {
		replies, err = transact(conn, commands...)
		return err
	})
	return replies, err
}

// another returns a link to the same cluster with a connection of its own.
func (l *link) another() *link {
	return &link{nodes: l.nodes, name: l.name, console: l.console, current: l.current}
}

func (l *link) close() {
	if l.conn != nil {
		l.conn.Close()
		l.conn = nil
	}
}

// sleep waits for the duration, or until ctx ends.
func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(d):
		return nil
	}
}
