package migrate

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/laurocaetano/foxtail/engine/value"
	"github.com/laurocaetano/foxtail/resp/cli/internal/transfer"
	"github.com/laurocaetano/foxtail/resp/client"
)

// placement says where the keys of one database of the source go.
type placement struct{ source, staging, destination int }

// stage writes guarded batches to one staging database. One goroutine at a time may write.
type stage struct {
	placement
	run     string
	indexes int // the number of search indexes that the run creates
	link    *link

	guarded  *transfer.Conn // the connection that has watched the marker since the marker was read
	marker   marker         // as it was last read
	lastSent int            // the highest batch number, which may not have been applied
	request  transfer.Commands

	evictions evictionWatch
	flushedAt time.Time   // when the reading goroutine last passed a batch on
	isShared  atomic.Bool // another client has written to the database, which therefore must not be flushed
}

// batch is a list of commands for one transaction.
type batch struct {
	commands transfer.Commands
	keys     [][]byte // the key of each command
	reserved int      // the number of keys that the run will add before its next batch
}

// add appends the command that makes a staged key equal to the source's key.
func (b *batch) add(e *transfer.Entry) {
	b.keys = append(b.keys, e.Key)
	if e.Presence == transfer.Present {
		b.commands.AddRestore(&e.RDBRecord, transfer.ReplaceExisting)
	} else {
		b.commands.AddOnKey("DEL", e.Key)
	}
}

// write applies a batch. Once write has succeeded, no earlier attempt of any batch can be applied.
func (s *stage) write(ctx context.Context, b *batch) error {
	return s.link.retry(ctx, func(conn *transfer.Conn) error { return s.commit(conn, b) })
}

// renameScript moves a restored value to its key. RESTORE creates no key for a value that has expired.
const renameScript = `if redis.call('EXISTS', KEYS[1]) == 0 then return redis.call('DEL', KEYS[2]) end
return redis.call('RENAME', KEYS[1], KEYS[2])`

// writeLarge stores a value that needs several RESTORE commands (pieces). A transaction cannot contain pieces, so they
// go to a temporary key, where a delayed piece overwrites nothing. A normal batch then renames that key.
func (s *stage) writeLarge(ctx context.Context, r *value.RDBRecord) error {
	temporary := *r
	temporary.DB = s.staging
	temporary.Key = []byte(keyPrefix + rand.Text())

	// The first batch announces one more key, so that the temporary key is not taken for the write of another client.
	reserve := &batch{keys: [][]byte{r.Key}, reserved: 1}
	reserve.commands.AddOnKey("DEL", temporary.Key)
	rename := &batch{keys: [][]byte{r.Key}}
	rename.commands.Add("EVAL", renameScript, "2", string(temporary.Key), string(r.Key))

	return s.link.retry(ctx, func(conn *transfer.Conn) error {
		if err := s.commit(conn, reserve); err != nil {
			return err
		}
		reply, err := conn.RestoreLarge(&temporary, transfer.ReplaceExisting)
		if err != nil {
			return err
		}
		if reply.IsError() {
			return fmt.Errorf("key %q: %w", r.Key, client.ReplyError(reply.Str))
		}
		return s.commit(conn, rename)
	})
}

// commit makes one attempt to apply a batch to the staging database, in a transaction. Each transaction watches and
// rewrites the marker key, so a delayed earlier attempt is aborted, and cannot overwrite newer data.
func (s *stage) commit(conn *transfer.Conn, b *batch) error {
	if err := s.guard(conn); err != nil {
		return err
	}

	s.lastSent++
	next := marker{run: s.run, destination: s.destination, batch: s.lastSent, keysMax: b.reserved}
	next.keysMax++ // for changesKey, which is created after sealScript has added the number of keys
	s.request.Reset()
	s.request.Add("MULTI")
	s.request.Add(scriptCommand(openScript)...) // detects writes of other clients since the last batch
	s.request.AddAll(&b.commands)
	s.request.Add(scriptCommand(sealScript, next.String())...) // stores the new marker
	// A change stream records all writes until the next batch, whose openScript inspects it.
	s.request.Add("FOXTAIL", "CHANGES", changesKey, "MATCH", "*")
	s.request.Add("EXPIRE", changesKey, changesSeconds)
	execIndex := s.request.Len()
	s.request.Add("EXEC")
	// EXEC ends the watch, so it is renewed for the next batch.
	s.request.Add("WATCH", markerKey)
	s.request.Add("GET", markerKey)

	replies, err := conn.Exchange(&s.request)
	if err != nil {
		return err
	}
	if err := s.checkResults(b, replies[execIndex]); err != nil {
		return err
	}
	if i := slices.IndexFunc(replies, client.Value.IsError); i >= 0 {
		return fmt.Errorf("%s: %w", conn.Addr(), client.ReplyError(replies[i].Str))
	}
	return s.accept(replies[len(replies)-1].Str, next.batch)
}

// checkResults checks the reply to the EXEC of a batch. Its elements are the replies to openScript, to one command per
// key, and to the commands that update the marker. If EXEC itself has failed, the caller reports the error.
func (s *stage) checkResults(b *batch, exec client.Value) error {
	switch {
	case exec.IsError():
		return nil
	case exec.Null:
		return errAborted
	}

	opened, results := exec.Elems[0], exec.Elems[1:]
	if opened.IsError() {
		return fmt.Errorf("the marker of database %d: %w", s.staging, client.ReplyError(opened.Str))
	}
	if hasOtherWriter := opened.Int == 0; hasOtherWriter {
		return s.reportIntruder()
	}
	switch i := slices.IndexFunc(results, client.Value.IsError); {
	case i < 0:
		return nil
	case i < len(b.keys):
		return fmt.Errorf("key %q in database %d: %w", b.keys[i], s.source, client.ReplyError(results[i].Str))
	default:
		return fmt.Errorf("the marker of database %d: %w", s.staging, client.ReplyError(results[i].Str))
	}
}

// guard makes a new connection watch the marker, and checks the marker.
func (s *stage) guard(conn *transfer.Conn) error {
	if s.guarded == conn {
		return nil
	}
	replies, err := askAll(conn, selectCommand(s.staging), []string{"WATCH", markerKey}, []string{"GET", markerKey})
	if err != nil {
		return err
	}
	s.guarded = conn
	return s.accept(replies[2].Str, s.marker.batch)
}

// accept records the marker that was read, unless it is foreign or older than the last acknowledged batch.
func (s *stage) accept(text string, acknowledged int) error {
	m, err := s.ownMarker(text)
	if err != nil {
		return err
	}
	if m.batch < acknowledged {
		return finalErrorf(
			"staging database %d has lost acknowledged writes, as after a restore of the cluster", s.staging)
	}
	s.marker = m
	return nil
}

// ownMarker parses a marker, which must belong to this run. Any goroutine may call ownMarker.
func (s *stage) ownMarker(text string) (marker, error) {
	m, ok := parseMarker(text)
	switch {
	case !ok:
		return m, finalErrorf("staging database %d was flushed, or another run has taken it over", s.staging)
	case m.run != s.run:
		return m, finalErrorf("another run of foxtail migrate has taken over staging database %d", s.staging)
	}
	return m, nil
}

// reportIntruder records that another client has written to the database, and returns the error that ends the run.
func (s *stage) reportIntruder() error {
	s.isShared.Store(true)
	return finalErrorf("another client writes to database %d, which stages the copy", s.staging)
}
