package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/cli/access"
	"github.com/laurocaetano/foxtail/resp/client"
)

// remote implements Node over a client connection to a running node. It reconnects if the connection breaks.
type remote struct {
	*access.Node
	conn net.Conn // nil while disconnected
	in   *bufio.Reader

	known bool // the node has replied at least once, so its address and the credentials are valid

	shard   int64  // the shard to which the node relays backup requests; 0 for the node's own shard
	address string // the advertised address of the node whose data is read
	goal    uint64 // the log index that Applied returns; if 0, Applied asks the node
	mayLag  bool   // the shard has no leader, so goal may be before the last acknowledged write
}

const (
	patience  = 30 * time.Second // how long failing requests to a node are retried
	retryWait = 200 * time.Millisecond
	replyMax  = 2 << 30 // the maximum reply size in bytes, enough for the largest log entry
)

// Applied implements Node.
func (r *remote) Applied(ctx context.Context) (uint64, error) {
	if r.goal != 0 { // with several shards, another shard might answer the DBSIZE below
		return r.goal, nil
	}
	if _, err := r.Ask(ctx, "DBSIZE"); err != nil { // a read, which waits for all writes before it
		return 0, err
	}
	index, err := r.info(ctx, "raft_applied_index")
	if err != nil {
		return 0, err
	}
	return strconv.ParseUint(index, 10, 64)
}

// info returns a field of RAFT INFO.
func (r *remote) info(ctx context.Context, field string) (string, error) {
	v, err := r.Ask(ctx, "RAFT", "INFO", field)
	if err != nil {
		return "", err
	}
	if len(v.Elems) != 2 {
		return "", fmt.Errorf("RAFT INFO has no %s: is this a node of Foxtail?", field)
	}
	return v.Elems[1].Str, nil
}

// askBackup sends RAFT BACKUP to the shard that is copied.
func (r *remote) askBackup(ctx context.Context, args ...string) (client.Value, error) {
	command := []string{"RAFT", "BACKUP"}
	if r.shard != 0 {
		command = append(command, "SHARD", fmt.Sprint(r.shard))
	}
	return r.Ask(ctx, append(command, args...)...)
}

// CPU implements Node.
func (r *remote) CPU(ctx context.Context) (time.Duration, error) {
	v, err := r.askBackup(ctx, "CPU")
	return time.Duration(v.Int) * time.Microsecond, err
}

// Log implements Node.
func (r *remote) Log(ctx context.Context, cluster string, after wal.End) (Piece, error) {
	v, err := r.askBackup(ctx, "LOG", fmt.Sprint(after.Term), fmt.Sprint(after.Index), cluster)
	return Piece{Encoded: v.Str}, err
}

// ReadSnapshot implements Node.
func (r *remote) ReadSnapshot(ctx context.Context, last wal.End, offset int64) (string, error) {
	v, err := r.askBackup(ctx, "READ", fmt.Sprint(last.Term), fmt.Sprint(last.Index), fmt.Sprint(offset))
	return v.Str, err
}

// OpenSnapshot implements Node.
func (r *remote) OpenSnapshot(ctx context.Context) (Snapshot, error) { return r.open(ctx, "SNAPSHOT") }

// OpenBase implements Node.
func (r *remote) OpenBase(ctx context.Context) (Snapshot, error) { return r.open(ctx, "BASE") }

// open sends a subcommand of RAFT BACKUP that opens a snapshot.
func (r *remote) open(ctx context.Context, subcommand string) (s Snapshot, err error) {
	v, err := r.askBackup(ctx, subcommand)
	if err != nil {
		return s, err
	}

	for i := 0; i+1 < len(v.Elems); i += 2 {
		name, value := v.Elems[i].Str, v.Elems[i+1].Str
		if name == "cluster" {
			s.Cluster = value
			continue
		}

		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return s, fmt.Errorf("RAFT BACKUP %s: %s: %w", subcommand, name, err)
		}
		switch name {
		case "term":
			s.Last.Term = uint64(n)
		case "index":
			s.Last.Index = uint64(n)
		case "time":
			s.UnixMs = n
		case "bytes":
			s.Bytes = n
		}
	}
	return s, nil
}

// Ask sends a command and returns the reply. After a connection failure, it reconnects and retries, which is safe
// because all backup commands are idempotent.
func (r *remote) Ask(ctx context.Context, command ...string) (v client.Value, err error) {
	began := time.Now()
	for {
		var refused *replyError
		if v, err = r.try(ctx, command); err == nil || errors.As(err, &refused) {
			return v, err
		}

		r.close() // a late reply must not be taken for that of the next command
		// Only a node that has replied before is tried again, because otherwise the address or the login may be wrong.
		mayRetry := ctx.Err() == nil && r.known && !errors.Is(err, os.ErrDeadlineExceeded)
		if !mayRetry || time.Since(began) > patience {
			return v, err
		}

		select {
		case <-ctx.Done():
		case <-time.After(retryWait):
		}
	}
}

// replyError is an error that the node has replied with.
type replyError string

func (e *replyError) Error() string { return string(*e) }

// try sends a command once, and connects first if necessary. An error reply is returned as a *replyError.
func (r *remote) try(ctx context.Context, command []string) (v client.Value, err error) {
	if r.conn == nil {
		if r.conn, r.in, err = r.Dial(ctx); err != nil {
			r.conn = nil
			return v, err
		}
	}

	defer r.closeWhenDone(ctx)()
	_, err = r.conn.Write(client.AppendCommand(nil, command...))
	if err == nil && command[0] == "RAFT" && command[len(command)-1] == "SNAPSHOT" {
		err = r.awaitSnapshot(ctx)
	}
	if err == nil {
		v, err = client.ReadReply(r.in, replyMax)
	}

	r.known = r.known || err == nil
	if err == nil && v.IsError() {
		e := replyError(v.Str)
		err = &e
	}
	return v, err
}

// snapshotWaitMax bounds the time that a responsive node may take to write a snapshot.
const snapshotWaitMax = time.Hour

// awaitSnapshot waits for the first byte of the reply. The node sends nothing while it writes a snapshot, which takes
// minutes for much data, so a reply on another connection counts as progress.
func (r *remote) awaitSnapshot(ctx context.Context) error {
	for began := time.Now(); ; {
		_, err := r.in.Peek(1)
		if !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) > snapshotWaitMax {
			return err
		}
		if v, unanswered := r.Node.Ask(ctx, "PING"); unanswered != nil && !v.IsError() {
			return err
		}
	}
}

// closeWhenDone closes the current connection when ctx ends, unless stop is called before.
func (r *remote) closeWhenDone(ctx context.Context) (stop func() bool) {
	conn := r.conn // the callback may run after close has set r.conn to nil
	return context.AfterFunc(ctx, func() { conn.Close() })
}

func (r *remote) close() {
	if r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}
