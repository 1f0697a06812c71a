package node

import (
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// steps proposes the steps of database moves to the shard's log and to the cluster metadata. It limits how often each
// step is repeated, so that callers can request a step in every iteration of the event loop until it takes effect.
type steps struct {
	node  *cluster.Node
	log   *slog.Logger
	toLog func(*cluster.Proposal)

	taken map[string]time.Duration // when each step was last attempted, by the step's name
}

// take calls step, unless a step with the same name was attempted within the last moveAgain.
func (s *steps) take(now time.Duration, name string, step func()) {
	if at, was := s.taken[name]; was && now < at+moveAgain {
		return
	}
	maps.DeleteFunc(s.taken, func(_ string, at time.Duration) bool { return now >= at+moveAgain })
	s.taken[name] = now
	step()
}

// propose proposes the entry that encode builds to the shard's log, unless a step with the same name was attempted
// within the last moveAgain.
func (s *steps) propose(now time.Duration, name string, encode func(b *engine.BatchWriter)) {
	s.take(now, name, func() {
		var b engine.BatchWriter
		encode(&b)
		b.SetLevel(s.node.Level())
		s.toLog(&cluster.Proposal{Data: b.Bytes(), Proposer: s})
	})
}

// Failed implements cluster.Proposer. It ignores the error: the state is unchanged, so the step will be requested
// again.
func (s *steps) Failed(error) {}

// cancel proposes that this shard abort the incoming move of database db.
func (s *steps) cancel(now time.Duration, move uint64, db int) {
	s.propose(now, fmt.Sprint("cancel ", move), func(b *engine.BatchWriter) { b.CancelMove(move, db) })
}

// end records in the cluster metadata that a move has ended, and whether the database arrived at its destination.
func (s *steps) end(now time.Duration, move cluster.Move, arrived bool) {
	s.take(now, fmt.Sprint("end ", move.Number), func() {
		s.node.Places().EndMove(move.Number, arrived, func(err error) {
			if err != nil {
				s.log.Warn("cannot record a database move in the cluster metadata yet; retrying", "database", move.DB,
					"error", err)
			}
		})
	})
}
