package backup

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/cluster/wal"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
)

// Commands on their way to the node, of which it has not replied to any.
const (
	keysInFlight  = 500
	bytesInFlight = 1 << 20
)

// putter writes keys into a running cluster.
type putter struct {
	to       *remote
	commands []byte
	names    []string // of the keys in commands
	keys     int
}

// restoreKeys puts keys back into a running cluster as they were at a moment. Keys that did not exist then stay as
// they are.
func (p *plan) restoreKeys(ctx context.Context, pattern string, to *remote) (said string, err error) {
	data := newState()
	if said, err = p.build(ctx, data, cluster.NewReplay(data, wal.End{})); err != nil {
		return "", err
	}
	if p.into != nil {
		data.engine.Detach() // all databases count as here from now on
	}
	put := &putter{to: to}
	for _, db := range engine.Whole(data.engine.Stats().DBs) {
		if err == nil {
			err = put.database(ctx, data, db.DB, pattern)
		}
	}
	if err == nil && put.keys == 0 {
		err = fmt.Errorf("in %s, no key matches %q", said, pattern)
	}
	if err != nil && put.keys > 0 {
		err = fmt.Errorf("%w (%d keys were restored before the error)", err, put.keys)
	}
	return fmt.Sprintf("%d keys of %s", put.keys, said), err
}

// database puts the keys of one database back.
func (p *putter) database(ctx context.Context, data *state, db int, pattern string) error {
	keys, err := data.ask(db, "KEYS", pattern)
	if err != nil || len(keys.Elems) == 0 {
		return err
	}
	if _, err := p.to.Ask(ctx, "SELECT", strconv.Itoa(db)); err != nil {
		return err
	}
	for _, k := range keys.Elems {
		if data.engine.IsChangeStream(db, []byte(k.Str)) {
			continue // it would end the recording, and its readers would wait for ever
		}
		until, err := data.ask(db, "PEXPIRETIME", k.Str)
		if err != nil {
			return err
		}
		if until.Int >= 0 && until.Int <= time.Now().UnixMilli() {
			continue
		}
		value, err := data.ask(db, "DUMP", k.Str)
		if err != nil {
			return err
		}
		p.commands = client.AppendCommand(p.commands, "RESTORE", k.Str, strconv.FormatInt(max(until.Int, 0), 10), value.Str, "REPLACE", "ABSTTL")
		if p.names = append(p.names, k.Str); len(p.names) == keysInFlight || len(p.commands) > bytesInFlight {
			if err := p.send(ctx); err != nil {
				return err
			}
		}
	}
	return p.send(ctx)
}

// send sends the commands, and reads their replies.
func (p *putter) send(ctx context.Context) error {
	defer context.AfterFunc(ctx, func() { p.to.conn.Close() })()
	if _, err := p.to.conn.Write(p.commands); err != nil {
		return err
	}
	for _, name := range p.names {
		v, err := client.ReadReply(p.to.in, 0)
		if err == nil && v.IsError() {
			err = fmt.Errorf("key %q: %s", name, v.Str)
		}
		if err != nil {
			return err
		}
		p.keys++
	}
	p.commands, p.names = p.commands[:0], p.names[:0]
	return nil
}
