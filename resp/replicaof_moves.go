package resp

import (
	"slices"
	"strings"
	"time"
)

// failingMoves maps a destination shard to the latest error in copying a database to that shard. The copying node
// reports the error again every second.
type failingMoves map[uint32]failingMove

type failingMove struct {
	db  int
	why string
	at  time.Duration
}

func (m *failingMoves) note(l SourceLink, now time.Duration) {
	if !l.Moves || l.LastError == "" {
		delete(*m, l.Shard)
		return
	}
	if *m == nil {
		*m = failingMoves{}
	}
	(*m)[l.Shard] = failingMove{l.DB, strings.Join(strings.Fields(l.LastError), " "), now}
}

// addTo appends each database move whose copy has recently failed to the Waiting list of its source shard in list.
func (m failingMoves) addTo(list []Shard, shards Shards, now time.Duration) {
	if len(m) == 0 {
		return
	}
	for _, move := range shards.Moves() {
		f, fails := m[move.To]
		from := slices.IndexFunc(list, func(s Shard) bool { return s.Number == move.From })
		if !fails || f.db != move.DB || now-f.at > sourceKnown || from < 0 {
			continue
		}
		if s := &list[from]; !slices.ContainsFunc(s.Waiting, func(w WaitingMove) bool { return w.Move == move }) {
			s.Waiting = append(s.Waiting, WaitingMove{move, "retries the copy after an error: " + f.why})
		}
	}
}
