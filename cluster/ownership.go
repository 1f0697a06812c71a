package cluster

// disowner is a state machine with databases that may be on another shard by now
// (engine/internal/core/shard_repair.go).
type disowner interface {
	Disown(cut bool, of func(db int, last uint64) (number uint64, mayBeElsewhere bool))
}

// dbLocations is the placement of databases on shards, as one node's replica of the metadata group (group 0) has it.
type dbLocations struct {
	Applied   uint64  `json:"applied"` // up to this entry
	Places    []Place `json:"places,omitempty"`
	Moves     []Move  `json:"moves,omitempty"`
	Kept      []Move  `json:"kept,omitempty"`
	LastMove  uint64  `json:"last_move,omitempty"`
	FirstKept uint64  `json:"first_kept,omitempty"`
	Divided   bool    `json:"divided,omitempty"`
}

func (rs *replicas) dbLocations() *dbLocations {
	m := rs.meta
	return &dbLocations{rs.metaIndex(), m.Places, m.Moves, m.Kept, m.LastMove, m.FirstKept, m.Divided}
}

// disown makes the last node of a shard let go of what others may have got from its lost nodes. Group 0 was told of
// these after they had ended. This node may have missed that, so the newest copy counts that another one has. What the
// shard lacks, its leader finds when it runs.
func (s *forcedRecovery) disown(g *group) {
	m := *s.meta
	if w := s.locations; w != nil && w.Applied > s.groups.metaIndex() {
		m.Places, m.Moves, m.Kept, m.LastMove, m.FirstKept, m.Divided = w.Places, w.Moves, w.Kept, w.LastMove,
			w.FirstKept, w.Divided
	}
	if d, ok := g.sm.(disowner); ok {
		d.Disown(m.Divided, func(db int, last uint64) (uint64, bool) { return m.mayHaveLeft(db, g.id, last) })
	}
}

// mayHaveLeft reports whether another shard may have a database that a shard has since a move, and returns the number
// of the one that may have taken it there.
func (m *meta) mayHaveLeft(db int, shard uint32, last uint64) (number uint64, mayBeElsewhere bool) {
	for _, v := range m.Kept { // the next move has not begun
		if v.DB == db {
			return v.Number, v.To != shard && last <= v.Number
		}
	}
	for _, v := range m.Moves {
		switch {
		case v.DB == db && v.From == shard:
			return v.Number, true
		case v.DB == db && v.Number == last:
			return 0, false
		}
	}
	number = m.placedBy(db)
	return number, m.shardOf(db) != shard && last <= number
}
