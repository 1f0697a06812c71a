package node

import (
	"fmt"
	"log/slog"
	"maps"
	"time"

	"github.com/laurocaetano/foxtail/cluster"
	"github.com/laurocaetano/foxtail/engine"
)

// steps takes the steps of moves, in the shard's log and in group 0. The mover and the reconciler may ask for one in
// each turn until it has its effect.
type steps struct {
	node  *cluster.Node
	log   *slog.Logger
	toLog func(*cluster.Proposal)

	taken map[string]time.Duration // when, by name
}

// take takes a step, unless that was just done.
func (s *steps) take(now time.Duration, name string, step func()) {
	if at, was := s.taken[name]; was && now < at+moveAgain {
		return
	}
	maps.DeleteFunc(s.taken, func(_ string, at time.Duration) bool { return now >= at+moveAgain })
	s.taken[name] = now
	step()
}

// propose takes a step that is an entry of the shard's log.
func (s *steps) propose(now time.Duration, name string, encode func(b *engine.BatchWriter)) {
	s.take(now, name, func() {
		var b engine.BatchWriter
		encode(&b)
		b.SetLevel(s.node.Level())
		s.toLog(&cluster.Proposal{Data: b.Bytes(), Proposer: s})
	})
}

// Failed implements cluster.Proposer. A later turn tries again, as the state has not changed.
func (s *steps) Failed(error) {}

// cancel makes the shard give up a move that comes here.
func (s *steps) cancel(now time.Duration, move uint64, db int) {
	s.propose(now, fmt.Sprint("cancel ", move), func(b *engine.BatchWriter) { b.CancelMove(move, db) })
}

// end tells group 0 that a move is over.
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
