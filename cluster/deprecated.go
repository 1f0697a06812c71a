package cluster

import "time"

// Backlogged is a StateMachine that may still be executing entries after Apply has returned (Config.Behind).
//
// Deprecated: A Node uses ApplyTime if the state machine has that method, and no longer calls AfterEntry.
type Backlogged interface {
	StateMachine
	ApplyTime() time.Duration
	AfterEntry(f func(e *Entry) (done bool))
}

// Places is the name that released versions have for Placement.
type Places = Placement

// Owner is the former name of Proposer, which is notified when a proposal fails.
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

// Moves returns the database moves between shards that were requested and have not finished.
//
// Deprecated: Use [Placement.Moves].
func (n *Node) Moves() []Move { return n.Places().Moves() }

// HasEnded reports whether a move has ended.
//
// Deprecated: Use [Placement.HasEnded].
func (n *Node) HasEnded(number uint64) bool { return n.Places().HasEnded(number) }

// WantMove requests that a database be moved to another shard.
//
// Deprecated: Use [Placement.WantMove].
func (n *Node) WantMove(db int, to uint32, done func(Move, error)) { n.Places().WantMove(db, to, done) }

// EndMove records that a database move has finished. If arrived is false, the database stays on its old shard.
//
// Deprecated: Use [Placement.EndMove].
func (n *Node) EndMove(number uint64, arrived bool, done func(error)) {
	n.Places().EndMove(number, arrived, done)
}

// WantCut requests that database 0 be partitioned by hash slot.
//
// Deprecated: Use [Placement.WantCut].
func (n *Node) WantCut(done func(error)) { n.Places().WantCut(done) }

// EndCut records that the partitioning of database 0 by hash slot has finished.
//
// Deprecated: Use [Placement.EndCut].
func (n *Node) EndCut(done func(error)) { n.Places().EndCut(done) }

// Cut reports whether the partitioning of database 0 by hash slot was requested, and whether it has finished.
//
// Deprecated: Use [Placement.Cut].
func (n *Node) Cut() (wanted, divided bool) { return n.Places().Cut() }
