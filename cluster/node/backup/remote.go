package backup

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/resp/access"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/health"
)

// remote is a Node at the other end of a connection. If that breaks, it connects again.
type remote struct {
	*access.Node
	conn net.Conn // nil: none
	in   *bufio.Reader

	known bool // it has replied once: its address and the login are right
}

// chooseNodes returns the node at an address. Without one, it is a follower of each shard that the node on this machine
// knows, as the leader has more to do, or else that node for its shard.
func chooseNodes(ctx context.Context, reach *access.Flags, addr string) (chosen []*remote, err error) {
	near, err := reach.Node(cmp.Or(addr, "127.0.0.1:6379"))
	if err != nil {
		return nil, err
	}
	if addr != "" {
		return []*remote{{Node: near}}, nil
	}
	v, err := near.Ask(ctx, "RAFT", "STATUS")
	if err != nil {
		return nil, err
	}
	nodes, err := health.Read(v)
	if err != nil {
		return nil, err
	}
	info, err := near.Ask(ctx, "RAFT", "INFO", "raft_shard")
	if err != nil {
		return nil, err
	}
	own := int64(1)
	if len(info.Elems) == 2 {
		own, _ = strconv.ParseInt(info.Elems[1].Str, 10, 64)
	}
	for _, shard := range shardsOf(nodes) {
		node := firstReached(ctx, reach, nodes, shard, "follower")
		if node == nil && shard == own {
			node = near
		} else if node == nil {
			node = firstReached(ctx, reach, nodes, shard, "leader")
		}
		if node == nil {
			return chosen, fmt.Errorf("no node of shard %d can be reached: run this again with --from HOST:PORT for it", shard)
		}
		chosen = append(chosen, &remote{Node: node})
	}
	return chosen, nil
}

// shardsOf returns the numbers of all shards. A cluster with one only does not tell it.
func shardsOf(nodes []health.Node) (list []int64) {
	for i := range nodes {
		list = append(list, max(nodes[i].Int("shard"), 1))
	}
	slices.Sort(list)
	return slices.Compact(list)
}

// firstReached returns a node of a shard, with a role, that can be reached from here; nil: there is none. A node may
// have an address that only nodes can reach.
func firstReached(ctx context.Context, reach *access.Flags, nodes []health.Node, shard int64, role string) *access.Node {
	for i := range nodes {
		n := &nodes[i]
		if max(n.Int("shard"), 1) != shard || n.Role != role || n.State != health.Up {
			continue
		}
		if other, err := reach.Node(n.Address); err == nil {
			if _, err = other.Ask(ctx, "PING"); err == nil {
				return other
			}
		}
	}
	return nil
}

const (
	patience  = 30 * time.Second // for a node that does not reply
	retryWait = 200 * time.Millisecond
	replyMax  = 2 << 30 // an entry may be large
)

// Applied implements Node.
func (r *remote) Applied(ctx context.Context) (uint64, error) {
	if _, err := r.Ask(ctx, "DBSIZE"); err != nil { // a read, which waits for all writes before it
		return 0, err
	}
	v, err := r.Ask(ctx, "RAFT", "INFO", "raft_applied_index")
	if err != nil {
		return 0, err
	}
	if len(v.Elems) != 2 {
		return 0, errors.New("RAFT INFO does not tell what is applied: is this a node of Foxtail?")
	}
	return strconv.ParseUint(v.Elems[1].Str, 10, 64)
}

// CPU implements Node.
func (r *remote) CPU(ctx context.Context) (time.Duration, error) {
	v, err := r.Ask(ctx, "RAFT", "BACKUP", "CPU")
	return time.Duration(v.Int) * time.Microsecond, err
}

// Log implements Node.
func (r *remote) Log(ctx context.Context, cluster string, after wal.End) (Piece, error) {
	v, err := r.Ask(ctx, "RAFT", "BACKUP", "LOG", fmt.Sprint(after.Term), fmt.Sprint(after.Index), cluster)
	return Piece{Encoded: v.Str}, err
}

// ReadSnapshot implements Node.
func (r *remote) ReadSnapshot(ctx context.Context, last wal.End, offset int64) (string, error) {
	v, err := r.Ask(ctx, "RAFT", "BACKUP", "READ", fmt.Sprint(last.Term), fmt.Sprint(last.Index), fmt.Sprint(offset))
	return v.Str, err
}

// OpenSnapshot implements Node.
func (r *remote) OpenSnapshot(ctx context.Context) (s Snapshot, err error) {
	v, err := r.Ask(ctx, "RAFT", "BACKUP", "SNAPSHOT")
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
			return s, fmt.Errorf("RAFT BACKUP SNAPSHOT: %s: %w", name, err)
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

// Ask sends a command and returns the reply. All commands of a backup can be sent twice.
func (r *remote) Ask(ctx context.Context, command ...string) (v client.Value, err error) {
	began := time.Now()
	for {
		var refused *replyError
		if v, err = r.try(ctx, command); err == nil || errors.As(err, &refused) || ctx.Err() != nil || !r.known || time.Since(began) > patience {
			return v, err
		}
		r.close()
		select {
		case <-ctx.Done():
		case <-time.After(retryWait):
		}
	}
}

// replyError is an error that the node has replied with.
type replyError string

func (e *replyError) Error() string { return string(*e) }

func (r *remote) try(ctx context.Context, command []string) (v client.Value, err error) {
	if r.conn == nil {
		if r.conn, r.in, err = r.Dial(ctx); err != nil {
			r.conn = nil
			return v, err
		}
	}
	defer context.AfterFunc(ctx, func() { r.conn.Close() })()
	if _, err = r.conn.Write(client.AppendCommand(nil, command...)); err == nil {
		v, err = client.ReadReply(r.in, replyMax)
	}
	r.known = r.known || err == nil
	if err == nil && v.IsError() {
		e := replyError(v.Str)
		err = &e
	}
	return v, err
}

func (r *remote) close() {
	if r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}
