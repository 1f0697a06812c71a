package resp

import (
	"errors"
	"slices"
	"strconv"
	"strings"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/stats"
)

var _ = sessionCommand("raft|backup", -3, admin|engine.NoMulti, cmdRaftBackup)

// cmdRaftBackup implements RAFT BACKUP, with which package backup downloads a snapshot and the log in chunks.
func cmdRaftBackup(c *Conn, args [][]byte, r engine.Reply) {
	subcommand := strings.ToLower(string(truncateArg(args[2])))
	// SHARD number wraps another subcommand, which must not be SHARD again.
	if len(args) > 4 && subcommand == "shard" && !engine.EqualFold(args[4], "shard") {
		backupOfShard(c, args, r)
		return
	}

	if len(args) == 3 && (subcommand == "snapshot" || subcommand == "base") {
		if op := c.operator(r); op != nil {
			openSnapshot(c, op, subcommand == "base")
		}
		return
	}

	if len(args) == 3 && subcommand == "cpu" {
		user, sys := stats.CPUSeconds()
		r.Int(int64((user + sys) * 1e6))
		return
	}

	if len(args) == 4 && subcommand == "done" {
		noteBackup(c.operator(r), args[3], r)
		return
	}

	if len(args) != 6 || subcommand != "read" && subcommand != "log" {
		r.Err("ERR RAFT BACKUP takes SNAPSHOT, BASE, CPU, DONE milliseconds, READ term index offset, " +
			"or LOG term index cluster")
		return
	}

	term, err := strconv.ParseUint(string(args[3]), 10, 64)
	index, indexErr := strconv.ParseUint(string(args[4]), 10, 64)
	offset := int64(0)
	var offsetErr error
	if subcommand == "read" {
		offset, offsetErr = strconv.ParseInt(string(args[5]), 10, 64)
	}
	if errors.Join(err, indexErr, offsetErr) != nil || offset < 0 {
		r.Err("ERR value is not an integer or out of range")
		return
	}

	op := c.operator(r)
	switch {
	case op == nil:
		// c.operator has replied with an error.
	case subcommand == "read":
		op.ReadSnapshot(term, index, offset, c.awaitText())
	default:
		if piece, err := op.ReadLog(string(args[5]), term, index); err != nil {
			replyOutcome(r, err)
		} else {
			r.Bulk(piece)
		}
	}
}

// backupOfShard implements RAFT BACKUP SHARD, which runs the remaining arguments as a RAFT BACKUP command on a node of
// the given shard. This lets a backup tool work when it can reach only this node. The connection keeps using the same
// remote node for as long as possible.
func backupOfShard(c *Conn, args [][]byte, r engine.Reply) {
	number, err := strconv.ParseUint(string(args[3]), 10, 32)
	shard := uint32(number)
	topo := &c.srv.topology
	rest := slices.Concat(args[:2], args[4:])
	switch {
	case err == nil && shard == topo.ownShard():
		cmdRaftBackup(c, rest, r)
	// A request that another node has forwarded is not forwarded again.
	case err != nil, c.mode == Forwarded,
		!slices.ContainsFunc(topo.otherShards(), func(s Shard) bool { return s.Number == shard }):
		r.Err("ERR there is no such shard")
	// If c.operator returns nil, it has replied with an error.
	case c.operator(r) != nil:
		call := &forwardedCall{conn: c, fixedShard: shard, db: c.db, cmd: c.lastCommand, args: engine.CloneArgs(rest),
			isSafeToResend: true}
		// The parsing stops (true) until the other shard has replied.
		c.forwarder.enqueueAndSend(c.forwarder.sessionTo(shard), call, c.lastCommand, argsMemory(rest), true)
	}
}

// noteBackup implements RAFT BACKUP DONE, which records the completion of a backup that began agoArg milliseconds
// earlier. If op is nil, the caller has already replied with an error.
func noteBackup(op Operator, agoArg []byte, r engine.Reply) {
	agoMs, err := strconv.ParseUint(string(agoArg), 10, 32)
	switch {
	case op == nil:
	case err != nil:
		r.Err("ERR value is not an integer or out of range")
	default:
		op.BackedUp(int64(agoMs))
		r.OK()
	}
}

// openSnapshot opens a snapshot for download, and replies with its description. wantsBase selects the oldest snapshot
// from which the log continues.
func openSnapshot(c *Conn, op Operator, wantsBase bool) {
	finish := c.beginAsync()
	open := op.OpenSnapshot
	if wantsBase {
		open = func(done func(OpenSnapshot, error)) { done(op.OpenBase()) }
	}
	open(func(s OpenSnapshot, err error) {
		finish(func(r engine.Reply) {
			if err != nil {
				replyOutcome(r, err)
				return
			}
			r.Map(5)
			r.BulkString("cluster")
			r.BulkString(s.Cluster)
			for _, f := range []infoField{{"term", s.Term}, {"index", s.Index}, {"time", s.UnixMs},
				{"bytes", s.Bytes}} {
				r.BulkString(f.name)
				r.BulkString(f.text())
			}
		})
	})
}
