package replicaof

import (
	"sync/atomic"
	"testing"
)

func TestMoveStopsPausingWhenWritesPileUp(t *testing.T) {
	const copyBytes = 1 << 30
	s := shardSource{copyEnd: new(atomic.Int64)}
	s.copyEnd.Store(copyBytes)
	l := &sourceLink{source: s}
	l.state.Store("sync")

	for waiting, want := range map[int64]bool{0: true, 31 << 20: true, 32 << 20: false} {
		l.counted = copyBytes + waiting
		if got := l.pausesCopy(); got != want {
			t.Errorf("with %d bytes of writes, the copy pauses: %v, want %v", waiting, got, want)
		}
	}
}

func TestMoveInFlightCountsOnlyEntriesOfMoves(t *testing.T) {
	for move, want := range []int{0, fullStretchMax} {
		f := &Replicator{link: &sourceLink{inFlight: fullStretchMax}}
		f.link.from.Move = uint64(move)
		if got := f.MoveInFlight(); got != want {
			t.Errorf("move %d: %d entries are in flight, want %d", move, got, want)
		}
	}
}
