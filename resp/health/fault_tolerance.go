package health

import (
	"slices"
	"strconv"
	"strings"
)

// A node may fail if every group then still has a majority of voters that have all that was acknowledged. That follows
// from what each group's leader has seen of its members' logs, and from what the nodes say of themselves: a process
// that runs is not enough.

// group is a Raft group. Group 0 has what all nodes share, the others have data.
type group struct {
	number     int
	term       int64
	leader     int64 // number of the node; 0: none is known
	commit     int64 // the last entry that a majority has
	leaderless int64 // seconds
	voters     []voter
	leaving    []voter // the voters before a change that is under way
	isKnown    bool    // the leader has told how far the others are
}

// voter is what is known of one vote.
type voter struct {
	number int64
	match  int64 // the last entry that it has in common with the leader; 0: the leader has not heard yet
	behind int64 // seconds for which it has lacked what was committed
	fault  fault
}

// fault is why a voter does not count: it can't take the place of one that fails.
type fault string

const (
	noFault  fault = ""
	isDown   fault = "down"
	isSilent fault = "silent" // its process hangs, or messages reach it in one direction only
	isBehind fault = "behind" // it does not follow, or is catching up
	hasLost  fault = "lost"   // it may lack entries that it has acknowledged, and does not vote for everyone
	noRoom   fault = "full"
	noFiles  fault = "gone"
	isOther  fault = "other"    // it had another history, and is being resynchronized
	leaves   fault = "stopping" // it is asked to stop
	unheard  fault = "unheard"  // the leader is new, and has not heard from it yet
)

// behindMost is for how many seconds a voter that follows may lack an entry: its disk or its network may be slow for a
// moment.
const behindMost = 3

// spare returns how many more voters may fail, whichever they are. It is negative if there is no majority now.
func (g *group) spare() int {
	least := -1
	for i, voters := range [][]voter{g.voters, g.leaving} {
		able := 0
		for _, v := range voters {
			if v.fault == noFault {
				able++
			}
		}
		if spare := able - (len(voters)/2 + 1); i == 0 || len(voters) > 0 && spare < least {
			least = spare
		}
	}
	return least
}

// groupPrefix, with the number of a group, names the field in which a node tells of it (resp/member_progress.go).
const groupPrefix = "raft_group_"

// groupsOf returns the groups by number, each as its leader has it, or else as its other members have it.
func groupsOf(nodes []Node) (groups []*group) {
	for i := range nodes {
		n := &nodes[i]
		for name, text := range n.Fields {
			id, ok := strings.CutPrefix(name, groupPrefix)
			number, err := strconv.Atoi(id)
			if !ok || err != nil {
				continue
			}
			g := parseGroup(number, text)
			g.isKnown = g.leader != 0 && g.leader == n.Int("number")
			at := slices.IndexFunc(groups, func(other *group) bool { return other.number == number })
			switch {
			case at < 0:
				groups = append(groups, g)
			case g.isNewer(groups[at]):
				groups[at] = g
			}
		}
	}
	slices.SortFunc(groups, func(a, b *group) int { return a.number - b.number })
	for _, g := range groups {
		g.judgeVoters(nodes)
	}
	return groups
}

// isNewer reports whether one view of a group tells more than another.
func (g *group) isNewer(other *group) bool {
	switch {
	case (len(g.voters) == 0) != (len(other.voters) == 0): // an empty copy knows nothing
		return len(g.voters) > 0
	case g.term != other.term:
		return g.term > other.term
	case g.isKnown != other.isKnown:
		return g.isKnown
	case (g.leader != 0) != (other.leader != 0):
		return g.leader != 0
	}
	return g.leaderless < other.leaderless
}

func parseGroup(number int, text string) *group {
	g := &group{number: number}
	for pair := range strings.SplitSeq(text, ",") {
		name, value, _ := strings.Cut(pair, "=")
		n, _ := strconv.ParseInt(value, 10, 64) // 0 if it is a list, or if a later version writes something else there
		switch name {
		case "term":
			g.term = n
		case "leader":
			g.leader = n
		case "commit":
			g.commit = n
		case "leaderless":
			g.leaderless = n
		case "voters":
			g.voters = parseVoters(value)
		case "leaving":
			g.leaving = parseVoters(value)
		}
	}
	return g
}

func parseVoters(text string) (voters []voter) {
	for member := range strings.SplitSeq(text, "+") {
		parts := strings.Split(member, ":")
		v := voter{}
		for i, to := range []*int64{&v.number, &v.match, &v.behind} {
			if i < len(parts) {
				*to, _ = strconv.ParseInt(parts[i], 10, 64)
			}
		}
		if slices.Contains(parts, "silent") {
			v.fault = isSilent
		}
		if slices.Contains(parts, "other") {
			v.fault = isOther
		}
		if v.number != 0 {
			voters = append(voters, v)
		}
	}
	return voters
}

// judgeVoters finds out who does not count.
func (g *group) judgeVoters(nodes []Node) {
	for _, voters := range [][]voter{g.voters, g.leaving} {
		for i := range voters {
			v := &voters[i]
			at := slices.IndexFunc(nodes, func(n Node) bool { return n.Int("number") == v.number })
			switch {
			case at < 0 || nodes[at].State == Down:
				// one that was removed, or replaced, keeps its vote until the change has ended
				v.fault = isDown
			case nodes[at].ownFault(g.number) != noFault:
				v.fault = nodes[at].ownFault(g.number)
			case v.fault != noFault || !g.isKnown || v.number == g.leader:
			case v.behind >= behindMost:
				v.fault = isBehind
			case v.match == 0 && g.commit > 0:
				v.fault = unheard
			}
		}
	}
}

// ownFault returns what a node says itself that keeps it from taking the place of another.
func (n *Node) ownFault(group int) fault {
	switch {
	case n.Fields[dirTrouble] != "":
		return noFiles
	case n.diskFull():
		return noRoom
	case n.Fields["stopping"] == "1":
		return leaves
	case strings.Contains(n.Fields[groupPrefix+strconv.Itoa(group)], ",lacks=1"):
		return hasLost
	}
	return noFault
}

// spare returns how many nodes may fail, whichever they are.
func (v *view) spare() int {
	if len(v.groups) == 0 {
		return -1
	}
	return slices.MinFunc(v.groups, func(a, b *group) int { return a.spare() - b.spare() }).spare()
}

// unknown says why it is not known how many nodes may fail; "": it is. isPassing: soon it is, or there is a finding.
func (v *view) unknown() (why string, isPassing bool) {
	up := v.where(func(n *Node) bool { return n.State == Up })
	switch {
	case v.voters == 0 && len(up) > 0 && up[0].Fields["loading"] == "1":
		return "This node is starting.", true
	case v.voters == 0:
		return "This node is not in a cluster yet.", true
	case len(v.groups) == 0 && len(up) == 0:
		return names(v.where(func(n *Node) bool { return true })) + " did not reply in time.", true
	case len(v.groups) == 0:
		return olderVersion(up), false
	}
	for _, g := range v.groups {
		leader := v.where(func(n *Node) bool { return n.Int("number") == g.leader })
		switch {
		case g.leader == 0:
			return "A leader is being elected.", true
		case !g.isKnown && len(leader) == 1 && leader[0].State == Up && !leader[0].tells():
			return olderVersion(leader), false
		case !g.isKnown && len(leader) == 1:
			return leader[0].Name + " is the leader, and did not report the replication progress in time.", true
		case !g.isKnown, slices.ContainsFunc(g.voters, func(v voter) bool { return v.fault == unheard }):
			return "The leader is new, and does not know the replication progress yet.", true
		}
	}
	return "", false
}

// tells reports whether a node's version tells of its groups.
func (n *Node) tells() bool {
	for name := range n.Fields {
		if strings.HasPrefix(name, groupPrefix) {
			return true
		}
	}
	return false
}

func olderVersion(nodes []*Node) string {
	return names(nodes) + " " + verb(nodes, "has", "have") +
		" an older version that does not report the replication progress, so the fault tolerance is not known."
}
