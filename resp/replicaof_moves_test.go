package resp

import (
	"slices"
	"testing"
	"time"

	"github.com/laurocaetano/foxtail/resp/balance"
)

// wantedMoves are Shards that know only their moves.
type wantedMoves struct {
	Shards
	moves []balance.Move
}

func (w wantedMoves) Moves() []balance.Move { return w.moves }

func TestFailingMoveWaits(t *testing.T) {
	var m failingMoves
	moves := wantedMoves{moves: []balance.Move{{DB: 2, From: 1, To: 2}, {DB: 3, From: 1, To: 2}}}
	waiting := func(now time.Duration) []WaitingMove {
		list := []Shard{{Number: 1}, {Number: 2}}
		m.addTo(list, moves, now)
		return list[0].Waiting
	}
	m.note(SourceLink{Shard: 2, Moves: true, DB: 3, LastError: "key \"k\"\nis too large"}, 0)
	want := []WaitingMove{{moves.moves[1], `retries the copy after an error: key "k" is too large`}}
	if got := waiting(time.Second); !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
	if got := waiting(2 * sourceKnown); got != nil {
		t.Errorf("after the node has become silent: %v", got)
	}
	m.note(SourceLink{Shard: 2, Moves: true, DB: 3}, 0)
	if waiting(0) != nil {
		t.Errorf("after the copy has succeeded: %v", waiting(0))
	}
}
