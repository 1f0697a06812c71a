package resp

import (
	"slices"

	"github.com/laurocaetano/foxtail/engine"
	"github.com/laurocaetano/foxtail/resp/balance"
	"github.com/laurocaetano/foxtail/resp/internal/cause"
)

// layout knows where things are: the databases on the shards, and the nodes of each shard.
type layout struct {
	*env
	serving *serving
	shards  Shards // nil: there is one only

	places       *Placement
	changes      uint64                      // of places, so far
	slotsLeaders [engine.Numbers]slotsLeader // by database, or part
	failing      failingMoves
}

// Shards are those of the cluster. Places says which databases they have.
type Shards interface {
	// All returns all shards, by number. It allocates.
	All() []Shard
	// Moves returns the moves that are wanted and have not ended.
	Moves() []balance.Move
	// Move wants a database to go to another shard. done is called when the cluster knows that.
	Move(db int, to uint32, done func(error))
	// Cut wants database 0 to be cut. done is called when the cluster knows that.
	Cut(done func(error))
	// Lost returns the shards that have lost all their data, and wait for FOXTAIL ABANDON. It may allocate.
	Lost() []uint32
}

// Shard is one of them, as this node sees it.
type Shard struct {
	Number  uint32
	Voters  int
	Members []MemberStatus
	Waiting []WaitingMove // of databases that leave it
}

// WaitingMove is one that does not go on, or whose database is there while its old shard keeps a copy.
type WaitingMove struct {
	balance.Move
	Why string // and what an operator can do
}

// homeShard is where what all shards share is changed.
const homeShard = 1

// ownShard returns the number of this node's shard.
func (l *layout) ownShard() uint32 { return max(l.places.Own, homeShard) }

// shardOf returns the shard that has a database, as far as this node knows.
func (l *layout) shardOf(db int) uint32 { return max(l.places.Of[db], homeShard) }

func (l *layout) isHome() bool { return l.ownShard() == homeShard }

func (l *layout) allShards() []Shard {
	if l.shards != nil {
		list := l.shards.All()
		l.failing.addTo(list, l.shards, l.now.Mono)
		return list
	}
	st := l.replica.Status()
	return []Shard{{Number: homeShard, Members: st.data().Members}}
}

func (l *layout) otherShards() []Shard {
	return slices.DeleteFunc(l.allShards(), func(x Shard) bool { return x.Number == l.ownShard() })
}

// hasMoved reports whether a database is not on the first shard as a whole, or is about to leave it.
func (l *layout) hasMoved() bool {
	for number := range l.places.Of {
		if l.shardOf(number) != homeShard {
			return true
		}
	}
	return len(l.moves()) > 0 || l.places.Cut
}

func (l *layout) moves() []balance.Move {
	if l.shards == nil {
		return nil
	}
	return l.shards.Moves()
}

// leads is false if another node leads and it is known which, or if this node is unavailable.
func (l *layout) leads() bool {
	leader, here := l.replica.Leader()
	return (here || leader == 0) && l.serving.unavailable() == cause.None
}

// leaderFirst returns the nodes of a shard that keep accepts, the leader first. This node takes the place of a leader
// that is missing, or that keep has left out, because every node takes every command. If this node is unavailable,
// another node takes that place. An unavailable node comes first only if no other can: it must not be called the
// master.
func (l *layout) leaderFirst(shard uint32, keep func(*MemberStatus) bool) (nodes []MemberStatus, st Status) {
	st = l.replica.Status()
	if nodes = l.nodesOf(shard, &st, keep); len(nodes) == 0 {
		nodes = []MemberStatus{l.self(&st)}
	}
	return nodes, st
}

// self returns this node as others are to see it. They may not know yet what is new.
func (l *layout) self(st *Status) MemberStatus {
	a := l.cfg.Announce()
	serves := l.serving.unavailable() == cause.None
	return MemberStatus{ID: st.NodeID, Number: st.Number, Host: a.Host, Port: a.Port, BusPort: a.BusPort,
		ClusterPort: a.ClusterPort, SentinelPort: a.SentinelPort, Active: true, Serves: serves,
		Serving: ServingState{Unavailable: !serves}}
}

// nodesOf returns the nodes of a shard that keep accepts, the leader first, or what takes its place.
func (l *layout) nodesOf(shard uint32, st *Status, keep func(*MemberStatus) bool) (nodes []MemberStatus) {
	members, first := l.membersOf(shard, st)
	for i := range members {
		if keep(&members[i]) {
			nodes = append(nodes, members[i])
		}
	}
	for _, number := range first {
		if i := slices.IndexFunc(nodes, func(m MemberStatus) bool { return m.Number == number }); i >= 0 {
			leader := nodes[i]
			return slices.Insert(slices.Delete(nodes, i, i+1), 0, leader)
		}
	}
	return nil
}

// membersOf returns all nodes of a shard, and the numbers of those that may come first.
func (l *layout) membersOf(shard uint32, st *Status) (members []MemberStatus, first []uint64) {
	if shard == l.ownShard() {
		g, own := st.data(), l.self(st)
		members = slices.Clone(g.Members)
		if i := slices.IndexFunc(members, func(m MemberStatus) bool { return m.Number == st.Number }); i >= 0 {
			members[i] = own
		} else {
			members = append(members, own)
		}
		return members, mastersOf(members, g.Leader, st.Number)
	}
	for _, other := range l.allShards() {
		if other.Number == shard {
			members = other.Members
		}
	}
	for _, isNext := range []func(m *MemberStatus) bool{
		func(m *MemberStatus) bool { return m.isAvailable() && m.Leads },
		(*MemberStatus).isAvailable,
		func(m *MemberStatus) bool { return m.Active },
		func(*MemberStatus) bool { return true },
	} {
		for i := range members {
			if isNext(&members[i]) {
				first = append(first, members[i].Number)
			}
		}
	}
	return members, first
}

// mastersOf returns the numbers of the members of this node's shard that may be named as its master, the best first.
// This node is the last resort.
func mastersOf(members []MemberStatus, leader, own uint64) (first []uint64) {
	for _, isNext := range []func(m *MemberStatus) bool{
		func(m *MemberStatus) bool { return m.Number == leader && !m.Serving.Unavailable },
		func(m *MemberStatus) bool { return m.Number == own && m.Serves },
		func(m *MemberStatus) bool { return m.Serves },
	} {
		for i := range members {
			if isNext(&members[i]) {
				first = append(first, members[i].Number)
			}
		}
	}
	return append(first, own)
}

// isAvailable reports whether clients may be sent to a member.
func (m *MemberStatus) isAvailable() bool { return m.Active && !m.Serving.Unavailable }
