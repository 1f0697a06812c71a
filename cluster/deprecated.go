package cluster

import "time"

// Backlogged is a StateMachine whose entries can take long (Config.Behind).
//
// Deprecated: A Node uses ApplyTime if the state machine has that method, and no longer calls AfterEntry.
type Backlogged interface {
	StateMachine
	ApplyTime() time.Duration
	AfterEntry(f func(e *Entry) (done bool))
}

// Places is the name that released versions have for Placement.
type Places = Placement

// Owner waits for a proposal.
//
// Deprecated: Use [Proposer].
type Owner = Proposer

// Deprecated: Use [SurvivorState].
type Remains = SurvivorState

// Deprecated: Use [InitialState].
type Beginning = InitialState

// Deprecated: Use [QuarantinedLog].
type Aside = QuarantinedLog

// Deprecated: Use [OpenSurvivor].
func OpenRemains(cfg Config) (*Node, SurvivorState, error) { return OpenSurvivor(cfg) }

// Released versions have these methods, and programs that use them keep compiling.

// ShardOf returns the shard that has a database.
//
// Deprecated: Use [Placement.ShardOf].
func (n *Node) ShardOf(db int) uint32 { return n.Places().ShardOf(db) }

// Moves returns the moves that are wanted and have not ended.
//
// Deprecated: Use [Placement.Moves].
func (n *Node) Moves() []Move { return n.Places().Moves() }

// HasEnded reports whether a move has ended.
//
// Deprecated: Use [Placement.HasEnded].
func (n *Node) HasEnded(number uint64) bool { return n.Places().HasEnded(number) }

// WantMove notes that a database is to go to another shard.
//
// Deprecated: Use [Placement.WantMove].
func (n *Node) WantMove(db int, to uint32, done func(Move, error)) { n.Places().WantMove(db, to, done) }

// EndMove notes that a database has arrived, or stays where it was.
//
// Deprecated: Use [Placement.EndMove].
func (n *Node) EndMove(number uint64, arrived bool, done func(error)) {
	n.Places().EndMove(number, arrived, done)
}

// WantCut notes that database 0 is to be cut.
//
// Deprecated: Use [Placement.WantCut].
func (n *Node) WantCut(done func(error)) { n.Places().WantCut(done) }

// EndCut notes that all keys of database 0 are in its parts.
//
// Deprecated: Use [Placement.EndCut].
func (n *Node) EndCut(done func(error)) { n.Places().EndCut(done) }

// Cut reports whether database 0 is to be cut, and whether that is done.
//
// Deprecated: Use [Placement.Cut].
func (n *Node) Cut() (wanted, divided bool) { return n.Places().Cut() }
