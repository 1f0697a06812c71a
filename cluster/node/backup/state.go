package backup

import (
	"bufio"
	"bytes"
	"errors"
	"io"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/client"
	"github.com/laurocaetano/foxtail/resp/wire"
)

// state is the data without clients, as a cluster.StateMachine.
type state struct{ engine *engine.Engine }

func newState() *state { return &state{engine.New(engine.DefaultOptions())} }

// Apply implements cluster.StateMachine.
func (s *state) Apply(run []cluster.Entry) error {
	for i := range run {
		e := &run[i]
		err := s.engine.Apply(engine.Entry{
			Index: e.Index, Term: e.Term, UnixMs: e.UnixMs, Seed: e.Seed, Origin: e.Origin, Data: e.Data, SetsClock: e.SetsTime, Immutable: true,
		}, engine.NoClients)
		if err != nil {
			return err
		}
	}
	return nil
}

// Snapshot implements cluster.StateMachine.
func (s *state) Snapshot() (cluster.Snapshot, error) { return s.engine.Snapshot(), nil }

// Restore implements cluster.StateMachine.
func (s *state) Restore(r io.Reader) (commit func(), err error) {
	e, err := engine.Restore(engine.DefaultOptions(), r)
	return func() { s.engine = e }, err
}

// Deadline implements cluster.StateMachine.
func (s *state) Deadline() (unixMs int64, ok bool) { return s.engine.Deadline() }

func (s *state) keys() (n int) {
	for _, db := range s.engine.Stats().DBs {
		n += db.Keys
	}
	return n
}

// hasAll reports whether no database is on another shard.
func (s *state) hasAll() bool {
	for number := range engine.Numbers {
		if !s.engine.IsHere(number) {
			return false
		}
	}
	return true
}

// lineage is for a small state, as it writes a snapshot.
func (s *state) lineage() (engine.Lineage, error) {
	snapshot := s.engine.Snapshot()
	defer snapshot.Release()
	var b bytes.Buffer
	if _, err := snapshot.WriteTo(&b); err != nil {
		return engine.Lineage{}, err
	}
	return engine.ReadLineage(&b)
}

// ask runs a command that reads, and returns its reply.
func (s *state) ask(db int, words ...string) (v client.Value, err error) {
	v, err = client.ReadReply(bufio.NewReader(bytes.NewReader(wire.Ask(s.engine, db, words...))), replyMax)
	if err == nil && v.IsError() {
		err = errors.New(v.Str)
	}
	return v, err
}
