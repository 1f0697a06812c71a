package cluster

// disowner is a state machine that can release, during a disaster recovery, the databases that may have moved to
// another shard (engine/internal/core/shard_repair.go).
type disowner interface {
	Disown(cut bool, of func(db int, last uint64) (number uint64, mayBeElsewhere bool))
}

// dbLocations is the placement of databases on shards, as one node's replica of the metadata group (group 0) has it.
type dbLocations struct {
	Applied   uint64  `json:"applied"` // the applied index of that replica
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

// disown makes the surviving node of a recovered shard release the databases that the shard's lost nodes may have
// moved to other shards. This node may have missed the metadata entries about those moves, so it uses the newest
// placement that any node has reported. Databases that the shard should have but lacks are detected later, by its
// leader.
func (s *forcedRecovery) disown(g *group) {
	m := *s.meta
	if w := s.locations; w != nil && w.Applied > s.groups.metaIndex() {
		m.Places = w.Places
		m.Moves = w.Moves
		m.Kept = w.Kept
		m.LastMove = w.LastMove
		m.FirstKept = w.FirstKept
		m.Divided = w.Divided
	}
	if d, ok := g.sm.(disowner); ok {
		d.Disown(m.Divided, func(db int, last uint64) (uint64, bool) { return m.mayHaveLeft(db, g.id, last) })
	}
}

// mayHaveLeft reports whether a database may have moved away from the shard after the move numbered last, which is the
// latest move that the shard knows. It also returns the number of the move that may have taken the database away.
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
