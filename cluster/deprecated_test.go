package cluster

// Programs that were written for a released version need these methods.
var _ interface {
	ShardOf(db int) uint32
	Moves() []Move
	HasEnded(number uint64) bool
	WantMove(db int, to uint32, done func(Move, error))
	EndMove(number uint64, arrived bool, done func(error))
	WantCut(done func(error))
	EndCut(done func(error))
	Cut() (wanted, divided bool)
} = (*Node)(nil)
