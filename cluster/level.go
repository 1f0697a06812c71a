package cluster

import "slices"

// Nodes of several versions of the program work together: what is new is used when all members
// know it. Group 0 has the level that each member's program knows (Config.Level), and the lowest
// of them (metaState.Known), which never falls. So nodes are updated one after the other while the
// others go on. Until the last one, each can go back to the version before. After that, an older
// program refuses to start.
//
// Then the log of each group rises to that level by an entry of its own, first that of group 0. Everybody
// writes with the level that the log has reached, and so behind this entry. Only the group's leader
// adds it, and only when its own configuration has no node with an older program: one that was removed
// may stay there for a while. Such a node never gets the entry, whoever leads next: what brings the entry to a node
// also says that the removal before it is committed, and raft lets no node lead that knows of a change of members and
// has not applied it.

// From these levels on, group 0 heeds fields of metaOp.
const (
	replacesLevel = 2 // Replaces
	memoryLevel   = 2 // Memory
	zoneLevel     = 2 // Zone, and who gets a vote
	portsLevel    = 2 // Addr's further ports
	shardLevel    = 2 // Shard, and the kinds "move", "moved", "cut" and "divided"
)

// entryLevel is the first level that group 0 uses after an entry of kind "level". The versions that know the levels
// before use them as soon as all members do.
const entryLevel = 3

// Leveled is a StateMachine whose log rises to new levels by entries.
type Leveled interface {
	StateMachine
	// LogLevel returns the level that the log has reached.
	LogLevel() int
	// LevelEntry returns the data of an entry that raises it.
	LevelEntry(level int) []byte
}

// levelRaise is this node's latest proposal to raise a group's feature level.
type levelRaise struct {
	raisedTo int
	raisedIn uint64 // the term: what is proposed there comes into the log, or the term ends
}

// Level returns the level in use: that of whatever this node writes. It is the lowest that the log of one of its groups
// has reached.
func (n *Node) Level() int {
	if n.level < n.meta.Known {
		level, empty := n.meta.Known, false
		for _, g := range n.groups.all {
			if empty = empty || g.applied == 0; g.applied == 0 {
				continue // it has no log yet, and may never get one if its shard is lost
			}
			if sm, ok := g.sm.(Leveled); ok {
				level = min(level, sm.LogLevel())
			}
		}
		if empty {
			return max(level, 1)
		}
		n.level = max(n.level, level)
	}
	return max(n.level, 1)
}

// raiseLevels raises the level of the groups that this node leads, when all members know a higher one.
func (n *Node) raiseLevels() {
	if n.level == n.meta.Known || n.Level() == n.meta.Known {
		return
	}
	for _, g := range n.groups.all {
		to := n.meta.Level
		if g.id == 0 {
			to = n.meta.Known
		}
		if sm, ok := g.sm.(Leveled); ok && sm.LogLevel() < to {
			g.raiseLevel(sm, to)
		}
	}
}

func (g *group) raiseLevel(sm Leveled, to int) {
	if !g.leaderReady() || g.n.writer.noSpace || g.raisedTo == to && g.raisedIn == g.term {
		return
	}
	if g.confWait != 0 || g.hasOlder(to) { // a change of members may be in the log, and not applied
		return
	}
	if g.proposeEntry(0, 0, fragment{}, sm.LevelEntry(to)) {
		g.raisedTo, g.raisedIn = to, g.term
	}
}

// hasReached reports whether the log has a level already, so that no older program can read it.
func (g *group) hasReached(level int) bool {
	sm, ok := g.sm.(Leveled)
	return ok && sm.LogLevel() >= level
}

// hasOlder reports whether a member of the group may have a program that does not know a level.
func (g *group) hasOlder(level int) bool {
	for _, numbers := range [...][]uint64{g.conf.GetVoters(), g.conf.GetVotersOutgoing(), g.conf.GetLearners(), g.conf.GetLearnersNext()} {
		for _, number := range numbers {
			if g.n.meta.isOlder(number, level) {
				return true
			}
		}
	}
	return false
}

// isOlder reports whether a node may have a program that does not know a level. That of a removed one is unknown.
func (m *meta) isOlder(number uint64, level int) bool {
	if number == *m.self {
		return m.knows < level
	}
	r := m.byNumber(number)
	return r == nil || r.Level < level
}

// WaitingLevel returns a level that all members know and that is not in use yet, and the numbers of the nodes that it
// waits for: a group still has them, and they were removed, or have gone back to an older program. 0: no level waits.
func (n *Node) WaitingLevel() (level int, nodes []uint64) {
	if n.Level() >= n.meta.Known {
		return 0, nil
	}
	for _, g := range n.groups.all {
		for _, number := range g.members() {
			if n.meta.isOlder(number, n.meta.Known) && !slices.Contains(nodes, number) {
				nodes = append(nodes, number)
			}
		}
	}
	slices.Sort(nodes)
	return n.meta.Known, nodes
}

// knownAddr returns what all members know of an address.
func (ro *roster) knownAddr(a Addr) Addr {
	if ro.meta.Level < portsLevel {
		a.ClusterPort, a.SentinelPort = 0, 0
	}
	return a
}

// isTooNew reports whether a state needs a newer program. A removed node does not: its level has
// not counted.
func (m *meta) isTooNew(s *metaState) bool {
	return s.Known > m.knows && !slices.Contains(s.Removed, *m.self)
}

// raiseLevel notes which level all members know, and which is in use in group 0.
func (m *meta) raiseLevel() {
	if len(m.Nodes) > 0 {
		lowest := slices.MinFunc(m.Nodes, func(a, b NodeRecord) int { return a.Level - b.Level })
		m.Known = max(m.Known, lowest.Level)
	}
	m.Level = max(m.Raised, min(m.Known, entryLevel-1))
}

// raise applies an entry that raises the level of group 0.
func (m *meta) raise(to int) { m.Raised = max(m.Raised, min(to, m.Known)) }

// LogLevel implements Leveled.
func (m *meta) LogLevel() int { return m.Level }

// LevelEntry implements Leveled.
func (m *meta) LevelEntry(level int) []byte { return encodeMetaOp(metaOp{Kind: "level", Level: level}) }
