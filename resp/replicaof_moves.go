package resp

import (
	"slices"
	"strings"
	"time"
)

// failingMoves knows why the copies of databases fail, by the shard that gets each. The node with the connection
// repeats the reason each second.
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

// addTo adds the moves whose copies fail to those that wait.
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
