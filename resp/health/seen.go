package health

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Troubles that follow from what the nodes have seen of each other, rather than from what one says of itself.

// clusterFinders look at all shards together.
var clusterFinders = []func(*view) []Trouble{shardLost, unserved, noCommonLeader, setAside, levelWaits, wrongClocks, clocksApart, timeAhead}

// faulty returns the nodes of this view whose vote does not count for a reason, in any group that they are in.
func (v *view) faulty(why fault) []*Node {
	return v.where(func(n *Node) bool {
		return slices.ContainsFunc(v.groups, func(g *group) bool { return g.voter(n).fault == why })
	})
}

// faults returns why voters don't count, by the ID of their node.
func (v *view) faults() map[string]fault {
	all := map[string]fault{}
	for i := range v.nodes {
		for _, g := range v.groups {
			if why := g.voter(&v.nodes[i]).fault; why != noFault && why != unheard {
				all[v.nodes[i].ID] = why
			}
		}
	}
	return all
}

// voter returns the vote that a node has in the group; an empty one if it has none.
func (g *group) voter(n *Node) voter {
	for _, one := range slices.Concat(g.voters, g.leaving) {
		if one.number == n.Int("number") {
			return one
		}
	}
	return voter{}
}

// consequence says what it means that some voters don't count.
func (v *view) consequence() (text string, level Level) {
	switch spare := v.spare(); {
	case spare < 0:
		return "Writes wait for it, as there is no majority without.", Failure
	case spare == 0:
		return "If another node fails meanwhile, reads and writes stop.", Warning
	case spare == 1:
		return "Any one more may fail.", Warning
	default:
		return fmt.Sprintf("Any %d more may fail.", spare), Warning
	}
}

func behind(v *view) []Trouble {
	nodes := v.faulty(isBehind)
	if len(nodes) == 0 {
		return nil
	}
	var lacks []string
	seconds := int64(0)
	for _, n := range nodes {
		missing := int64(0)
		for _, g := range v.groups {
			if one := g.voter(n); one.fault == isBehind {
				missing, seconds = max(missing, g.commit-one.match), max(seconds, one.behind)
			}
		}
		lacks = append(lacks, n.Name+" lacks "+counted(int(missing), "entry", "entries"))
	}
	then, level := v.consequence()
	return []Trouble{{
		Kind: "behind", Level: level, Headline: names(nodes) + " " + verb(nodes, "is", "are") + " behind", Seconds: seconds, Nodes: ids(nodes),
		Detail: strings.Join(lacks, ", ") + " that a majority has. " + then,
		Steps: []Step{
			{Text: "It catches up by itself if it can. See whether the lag falls:", Command: "foxtail status --watch " + v.host},
			v.refill("If it does not, stop "+nodes[0].Name+", and let the others fill it anew", nodes[0]),
		},
	}}
}

func silent(v *view) []Trouble {
	nodes := v.faulty(isSilent)
	if len(nodes) == 0 {
		return nil
	}
	then, level := v.consequence()
	return []Trouble{{
		Kind: "silent", Level: level, Headline: names(nodes) + " " + verb(nodes, "does", "do") + " not reply", Nodes: ids(nodes),
		Detail: "There is a connection, and the leader hears nothing: the process hangs, or the network lets messages through in one direction only. " + then,
		Steps:  []Step{v.look(nodes[0]), v.log(nodes[0])},
	}}
}

func mayLack(v *view) []Trouble {
	nodes := v.faulty(hasLost)
	if len(nodes) == 0 {
		return nil
	}
	then, level := v.consequence()
	return []Trouble{{
		Kind: "lost-entries", Level: level, Headline: names(nodes) + " may lack writes", Nodes: ids(nodes),
		Detail: verb(nodes, "It", "They") + " came back without the end of the log, and can't replace another node before the leader has filled that in. " + then,
		Steps:  []Step{{Text: "That goes by itself, and takes a moment once there is a leader:", Command: "foxtail status --watch " + v.host}},
	}}
}

func hasOther(v *view) []Trouble {
	nodes := v.faulty(isOther)
	if len(nodes) == 0 {
		return nil
	}
	then, level := v.consequence()
	return []Trouble{{
		Kind: "other-history", Level: level, Headline: names(nodes) + " " + verb(nodes, "has", "have") + " another history", Nodes: ids(nodes),
		Detail: "The disk has gone back to an earlier state, or has writes that were never committed. Its files are set aside, and the others fill it again. " + then,
		Steps:  []Step{{Text: "See how far that is:", Command: "foxtail status --watch " + v.host}},
	}}
}

func stopping(v *view) []Trouble {
	nodes := v.faulty(leaves)
	if len(nodes) == 0 {
		return nil
	}
	then, level := v.consequence()
	return []Trouble{{
		Kind: "stopping", Level: level, Headline: names(nodes) + " " + verb(nodes, "is", "are") + " stopping", Nodes: ids(nodes), Detail: "Someone has asked for it. " + then,
		Steps: v.start("If it was not you, wait until it has ended, and ", nodes...),
	}}
}

// filesGone finds nodes whose files have no names any more: someone has removed, renamed or replaced their directory.
func filesGone(v *view) []Trouble {
	nodes := v.where(func(n *Node) bool { return n.Fields[dirTrouble] != "" })
	if len(nodes) == 0 {
		return nil
	}
	t := Trouble{
		Kind: "files-gone", Level: Failure, Headline: names(nodes) + " " + verb(nodes, "has lost its", "have lost their") + " files", Nodes: ids(nodes),
		Detail: nodes[0].Fields[dirTrouble] + ". What is written there would be gone at the next start, so " + verb(nodes, "the node takes", "these nodes take") + " no writes.",
	}
	others := v.where(func(n *Node) bool { return n.Voter && n.State == Up && n.Fields[dirTrouble] == "" && !n.diskFull() })
	if len(others) >= v.needed {
		t.Detail += " The others go on."
		t.Steps = v.restart("Put the directory back, and it goes on by itself. If it is gone for good, restart "+
			nodes[0].Name+" with --join, and the others fill it", nodes[0])
		return []Trouble{t}
	}
	t.Headline += ": writes have stopped"
	t.Steps = []Step{
		{Text: "Do not stop " + names(nodes) + ": all data is still in memory. Put the directory back, and writes go on. If it is gone for good, save the data elsewhere:", Command: "foxtail backup --from " + v.host + " BACKUP"},
		{Text: "Then stop all nodes, because a restored node begins a new cluster. Start " + nodes[0].Name +
			" with the restored directory, and the others with --join and empty directories:",
			Command: "foxtail restore BACKUP --dir NEW"},
	}
	return []Trouble{t}
}

// dirTrouble is the field in which a node says that its files can't be found any more, and why.
const dirTrouble = "data_dir_trouble"

// twoVotes finds a cluster that survives less than a single node would: each of the two is needed.
func twoVotes(v *view) []Trouble {
	voters := v.where(func(n *Node) bool { return n.Voter })
	if v.voters != 2 || v.up < 2 {
		return nil
	}
	t := Trouble{
		Kind: "two-votes", Level: Warning, Headline: "Neither " + voters[0].Name + " nor " + voters[1].Name + " may fail", Nodes: ids(voters),
		Detail: "They have the only two votes, and both are needed for reads and writes. With three, any one may fail.",
		Steps:  []Step{{Text: "Start a third node, on another machine:", Command: "foxtail --join " + v.host}},
	}
	if others := v.where(func(n *Node) bool { return !n.Voter && n.State == Up }); len(others) > 0 {
		t.Steps = []Step{{Text: "Give " + others[0].Name + " a vote:", Command: cli(v.host, "RAFT SERVER PROMOTE "+others[0].ID)}}
	}
	return []Trouble{t}
}

// joining finds new nodes that are to have a vote.
func joining(v *view) []Trouble {
	nodes := v.where(func(n *Node) bool { return !n.Voter && n.State != Down && n.Fields["joins"] == "1" })
	if len(nodes) == 0 {
		return nil
	}
	return []Trouble{{
		Kind: "joining", Level: Warning, Headline: names(nodes) + " " + verb(nodes, "has", "have") + " no vote yet", Nodes: ids(nodes),
		Detail: verb(nodes, "It is new, and gets it", "They are new, and get it") + " once all data is there.",
		Steps:  []Step{{Text: "See how far the others are:", Command: "foxtail status --watch " + v.host}},
	}}
}

// noCommonLeader finds a cluster whose shards work, and can't change what they share.
func noCommonLeader(v *view) []Trouble {
	if len(v.groups) == 0 || v.groups[0].number != 0 || v.groups[0].leader != 0 || v.groups[0].leaderless < electionSeconds {
		return nil
	}
	if !slices.ContainsFunc(v.groups[1:], func(g *group) bool { return g.leader != 0 }) {
		return nil // that is another trouble
	}
	g := v.groups[0]
	missing := v.where(func(n *Node) bool {
		return n.State == Down && slices.ContainsFunc(g.voters, func(one voter) bool { return one.number == n.Int("number") })
	})
	t := Trouble{
		Kind: "no-common-leader", Level: Warning, Headline: "Nothing that all nodes share can change", Seconds: g.leaderless, Nodes: ids(missing),
		Detail: fmt.Sprintf("Members, users, settings and places of databases wait for a majority of the %d nodes that decide on them.", len(g.voters)),
	}
	t.Steps = v.bringBack(missing)
	if here := v.where(func(n *Node) bool { return n.State == Up }); len(here) > 0 {
		t.Steps = append(t.Steps, v.giveUp(missing, here[0], "Continue with the data of "+here[0].Name+":",
			"Stop "+here[0].Name+", and go on with what it has:")...)
	}
	return []Trouble{t}
}

// wrongClocks finds nodes whose clock is far from most others, as any node has found.
func wrongClocks(v *view) (found []Trouble) {
	for i := range v.nodes {
		n := &v.nodes[i]
		ahead := int64(0)
		for _, by := range v.where(func(n *Node) bool { return n.State == Up }) {
			for pair := range strings.SplitSeq(by.Fields["clocks_wrong_ms"], "+") {
				if number, ms, ok := strings.Cut(pair, ":"); ok && number == n.Fields["number"] {
					ahead, _ = strconv.ParseInt(ms, 10, 64)
				}
			}
		}
		if ahead == 0 {
			continue
		}
		found = append(found, Trouble{
			Kind: "clock", Level: Warning, Headline: fmt.Sprintf("The clock of %s is %s", n.Name, off(ahead)), Nodes: []string{n.ID},
			Detail: "Most others agree on another time. It does not lead until its clock is right, so that no key expires at a wrong time.",
			Steps:  []Step{{Text: "On " + n.Name + ", look at the clock, and at what sets it:", Command: "date; timedatectl"}},
		})
	}
	return found
}

func clocksApart(v *view) []Trouble {
	nodes := v.where(func(n *Node) bool { return n.Fields["clocks_apart_ms"] != "" })
	if len(nodes) == 0 {
		return nil
	}
	return []Trouble{{
		Kind: "clocks-apart", Level: Warning, Headline: "The clocks of the two nodes differ by " + span(nodes[0].Int("clocks_apart_ms")), Nodes: ids(nodes),
		Detail: "One of them is wrong, and keys may expire at a wrong time. With three nodes, the others know which it is.",
		Steps:  []Step{{Text: "On both, look at the clock, and at what sets it:", Command: "date; timedatectl"}},
	}}
}

func timeAhead(v *view) []Trouble {
	nodes := v.where(func(n *Node) bool { return n.Fields["data_time_ahead_ms"] != "" })
	if len(nodes) == 0 {
		return nil
	}
	return []Trouble{{
		Kind: "time-ahead", Level: Warning, Headline: "The time of the data is " + off(nodes[0].Int("data_time_ahead_ms")), Nodes: ids(nodes),
		Detail: "A wrong clock has set it. No key expires before the clocks have caught up.",
		Steps:  []Step{{Text: "Look at the clocks first (date). If they are right, set the time of the data back:", Command: cli(v.host, "RAFT TIME RESET")}},
	}}
}

// off says how far a clock is from the others.
func off(ms int64) string {
	if ms < 0 {
		return span(ms) + " behind"
	}
	return span(ms) + " ahead"
}

// span returns a time for people, in its largest unit.
func span(ms int64) string {
	d := time.Duration(max(ms, -ms)) * time.Millisecond
	for _, unit := range []struct {
		size      time.Duration
		one, many string
	}{{24 * time.Hour, "day", "days"}, {time.Hour, "hour", "hours"}, {time.Minute, "minute", "minutes"}} {
		if n := int(d.Round(unit.size) / unit.size); d >= unit.size {
			return counted(n, unit.one, unit.many)
		}
	}
	return counted(int(d/time.Second), "second", "seconds")
}
