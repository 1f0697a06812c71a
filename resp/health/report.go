package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Level is how bad something is.
type Level int

// Levels, the least first.
const (
	Well    Level = iota
	Warning       // there is a problem, and no node is known to fail its clients
	Failure       // reads or writes fail at some node
)

func (l Level) String() string { return [...]string{"well", "warning", "failure"}[l] }

// MarshalText makes it a word in JSON.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Report is the state of a cluster in words.
type Report struct {
	Level    Level     `json:"level"`
	Headline string    `json:"headline"` // the verdict on reads and writes
	Detail   string    `json:"detail"`   // where they fail, why and since when, and what is not known
	Troubles []Trouble `json:"troubles"` // ordered by what restores service
	// Outages, Serving and Unknown are the verdict for programs. Each node that is not down is in at least one of them.
	Outages []Outage `json:"outages,omitempty"`
	Serving []string `json:"serving,omitempty"` // IDs of the nodes at which reads and writes succeed for all shards
	Unknown []string `json:"unknown,omitempty"` // IDs of the nodes whose serving state is not known
	Votes   string   `json:"votes"`             // such as "3 of 3 up, tolerates 1 failure"
	Needed  int      `json:"needed"`            // voters that make a quorum; all nodes if there are several shards
	// MayFail is how many nodes may fail, whichever they are, without a group that loses its majority. Below 0, there
	// is none now, or it is not known.
	MayFail int `json:"mayFail"`
	// Faults says why voters don't count, by the ID of the node.
	Faults map[string]fault `json:"faults,omitempty"`
	// Shards has the votes of each shard, if there are several.
	Shards []ShardVotes `json:"shards,omitempty"`
	// IsPassing says that something is not known yet. A moment later it is, or there is a finding.
	IsPassing bool `json:"-"`
}

// ShardVotes is a shard's part of Report.Votes.
type ShardVotes struct {
	Shard  string `json:"shard"` // its number
	Votes  string `json:"votes"`
	Needed int    `json:"needed"`
}

// Trouble is one problem: a cause and its remedy. The effect on clients is in Report.Headline and Report.Detail.
type Trouble struct {
	Kind     string   `json:"kind"`  // does not change with the words
	Level    Level    `json:"level"` // Failure if the problem explains an outage; Well for a mere notice
	Headline string   `json:"headline"`
	Detail   string   `json:"detail"`
	Seconds  int64    `json:"seconds"`         // for how long; -1: unknown
	Nodes    []string `json:"nodes,omitempty"` // IDs of the affected nodes
	Steps    []Step   `json:"steps"`
}

// view is what findings are made from: a shard, or all nodes.
type view struct {
	shard  string // its number; empty for all nodes
	nodes  []Node
	groups []*group // a shard's view has only the group with its data. Empty if all nodes have an older version
	voters int
	up     int // voters that are not down
	needed int
	host   string // for commands that any running node accepts
}

func (v *view) lacksQuorum() bool { return v.voters > 0 && v.up < v.needed }

// Judge returns the report on a cluster. nodes are those of Read.
func Judge(nodes []Node) Report {
	r := Report{Troubles: []Trouble{}}
	groups := groupsOf(nodes)
	views, all := shards(nodes, groups), newView(nodes, groups)
	var found []finding
	for i := range views {
		found = append(found, find(&views[i], finders, views[i].shard)...)
	}
	found = append(found, find(&all, clusterFinders, "")...)
	unknown := r.countVotes(views, &all)
	s := observe(nodes, views)
	r.verdict(&s, order(&all, found, s.outages))
	if r.Level == Well {
		r.Detail = strings.TrimSpace(r.Detail + " " + cmp.Or(unknown, promises(views)))
	}
	r.Detail = strings.TrimSpace(r.Detail + " " + lastBackup(&all))
	isStarting := slices.ContainsFunc(s.outages, func(o Outage) bool { return o.Reads == Loading })
	r.IsPassing = isStarting || len(s.unsure) > 0 || r.Level != Failure && (r.IsPassing || len(s.silent) > 0)
	return r
}

// countVotes sets the fields on fault tolerance. If that is not known, countVotes returns the reason.
func (r *Report) countVotes(views []view, all *view) (unknown string) {
	r.Needed, r.Votes = views[0].needed, views[0].votes()
	if len(views) > 1 {
		var votes []string
		for i := range views {
			v := &views[i]
			votes = append(votes, "shard "+v.shard+slots(v.nodes[0].Fields["slots"])+": "+v.votes())
			r.Shards = append(r.Shards, ShardVotes{v.shard, votes[i], v.needed})
		}
		r.Needed, r.Votes = len(all.nodes), strings.Join(votes, "; ")
	}
	for _, v := range append(slices.Clone(views), *all) {
		if text, isPassing := v.unknown(); text != "" && (unknown == "" || !isPassing) {
			unknown, r.IsPassing = text, isPassing
		}
	}
	r.Faults = all.faults()
	if r.MayFail = all.spare(); unknown != "" {
		r.MayFail = -1
	}
	return unknown
}

// slots says which hash slots a shard has; empty if database 0 is not partitioned.
func slots(text string) string {
	if ranges := strings.Split(text, ","); len(ranges) > 3 {
		text = fmt.Sprintf("%s and %d more ranges", ranges[0], len(ranges)-1)
	}
	if text == "" {
		return ""
	}
	return " with slots " + text
}

// shards returns a view of each shard, by number. A cluster that has one only does not say which.
func shards(nodes []Node, groups []*group) (views []view) {
	parts := map[int64][]Node{}
	for i := range nodes {
		shard := nodes[i].Int("shard")
		parts[shard] = append(parts[shard], nodes[i])
	}
	if len(parts) < 2 {
		return []view{newView(nodes, groups)}
	}
	for _, shard := range slices.Sorted(maps.Keys(parts)) {
		own := slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return int64(g.number) != shard })
		v := newView(parts[shard], own)
		v.shard = fmt.Sprint(shard)
		views = append(views, v)
	}
	return views
}

func newView(nodes []Node, groups []*group) view {
	v := view{nodes: nodes, groups: groups}
	for i := range nodes {
		n := &nodes[i]
		if n.Voter {
			v.voters++
			if n.State != Down {
				v.up++
			}
		}
	}
	// Most of the suggested commands go through the log, so a node that reaches a quorum is preferred as their host.
	running := v.where(func(n *Node) bool { return n.State == Up })
	if len(running) > 0 {
		served := slices.IndexFunc(running, func(n *Node) bool { return !n.observes(withoutQuorum...) })
		v.host = running[max(served, 0)].Address
	}
	v.needed = v.voters/2 + 1
	return v
}

// inSentence returns a headline for use after other words. Names of nodes keep their case.
func inSentence(headline string) string {
	for _, word := range []string{"The ", "A ", "An ", "No ", "Memory ", "Zone ", "Shard ", "Acknowledged "} {
		if rest, ok := strings.CutPrefix(headline, word); ok {
			return strings.ToLower(word) + rest
		}
	}
	return headline
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// votes says how many voters there are, and how many more failures the quorum tolerates.
func (v *view) votes() string {
	if v.voters == 0 {
		return "not in a cluster yet"
	}
	up, what := v.up, "up"
	full := v.where(func(n *Node) bool {
		return n.Voter && n.State != Down && (n.diskFull() || n.Fields[dirTrouble] != "")
	})
	if len(full) > 0 {
		up, what = up-len(full), "up with a writable disk"
	}
	text := fmt.Sprintf("%d of %d %s", up, v.voters, what)
	spare := v.spare()
	switch unknown, _ := v.unknown(); {
	case up < v.needed:
		return text + fmt.Sprintf(", a quorum needs %d", v.needed)
	case unknown != "":
		return text
	case spare < 0:
		return text + fmt.Sprintf(", %d must catch up", -spare)
	case spare == 0:
		return text + ", no fault tolerance"
	}
	return text + ", tolerates " + counted(spare, "failure", "failures")
}

// names lists nodes: "a", "a and b", "a, b and c".
func names(nodes []*Node) string {
	var words []string
	for _, n := range nodes {
		words = append(words, n.Name)
	}
	return list(words)
}

func list(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

func ids(nodes []*Node) (all []string) {
	for _, n := range nodes {
		all = append(all, n.ID)
	}
	return all
}

// counted returns "1 disk" or "3 disks".
func counted(n int, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// verb returns the form for one node or for several.
func verb(nodes []*Node, one, many string) string {
	if len(nodes) == 1 {
		return one
	}
	return many
}

// where returns the nodes for which f is true.
func (v *view) where(f func(n *Node) bool) (found []*Node) {
	for i := range v.nodes {
		if f(&v.nodes[i]) {
			found = append(found, &v.nodes[i])
		}
	}
	return found
}
