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
	Warning       // clients notice nothing yet
	Failure       // some clients get errors, or wait
)

func (l Level) String() string { return [...]string{"well", "warning", "failure"}[l] }

// MarshalText makes it a word in JSON.
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Report is the state of a cluster in words.
type Report struct {
	Level    Level     `json:"level"` // of the worst trouble
	Headline string    `json:"headline"`
	Detail   string    `json:"detail"`
	Troubles []Trouble `json:"troubles"` // the worst first
	Votes    string    `json:"votes"`    // such as "3 of 3 up, any one may fail"
	Needed   int       `json:"needed"`   // voters that make a majority; all nodes if there are several shards, each with its own
	// MayFail is how many nodes may fail, whichever they are, without a group that loses its majority. Below 0, there
	// is none now, or it is not known.
	MayFail int `json:"mayFail"`
	// Faults says why voters don't count, by the ID of the node.
	Faults map[string]fault `json:"faults,omitempty"`
	// Shards has the votes of each shard, if there are several.
	Shards []ShardVotes `json:"shards,omitempty"`
	// IsPassing says that something is not known yet. A moment later it is, or there is a trouble.
	IsPassing bool `json:"-"`
}

// ShardVotes is a shard's part of Report.Votes.
type ShardVotes struct {
	Shard  string `json:"shard"` // its number
	Votes  string `json:"votes"`
	Needed int    `json:"needed"`
}

// Trouble is one thing that is wrong.
type Trouble struct {
	Kind     string   `json:"kind"` // does not change with the words
	Level    Level    `json:"level"`
	Headline string   `json:"headline"`
	Detail   string   `json:"detail"`          // what clients notice, and what happens next
	Seconds  int64    `json:"seconds"`         // for how long; -1: unknown
	Nodes    []string `json:"nodes,omitempty"` // IDs of the nodes that have it
	Steps    []Step   `json:"steps"`
}

// Step is what helps: when or where, and the command to run there.
type Step struct {
	Text    string `json:"text"`
	Command string `json:"command"` // empty: none is known that works on this installation
}

// view is what the words are made from: a shard, or all nodes.
type view struct {
	nodes  []Node
	groups []*group // of these nodes; a shard's view has only the one with its data. Empty if all nodes have an older version
	voters int
	up     int // voters that take part
	needed int
	host   string // for commands that any living node takes
}

// Judge says how a cluster is. nodes are those of Read.
func Judge(nodes []Node) Report {
	r := Report{Troubles: []Trouble{}}
	groups := groupsOf(nodes)
	views, votes := shards(nodes, groups), []string(nil)
	for i := range views {
		v, of := &views[i], ""
		if len(views) > 1 {
			of = "shard " + v.nodes[0].Fields["shard"]
			votes = append(votes, of+slots(v.nodes[0].Fields["slots"])+": "+v.votes())
			r.Shards = append(r.Shards, ShardVotes{v.nodes[0].Fields["shard"], votes[i], v.needed})
		} else {
			votes = []string{v.votes()}
		}
		r.find(v, finders, of)
	}
	all := newView(nodes, groups)
	r.find(&all, clusterFinders, "")
	if r.Needed, r.Votes = views[0].needed, strings.Join(votes, "; "); len(views) > 1 {
		r.Needed = len(nodes)
	}
	slices.SortStableFunc(r.Troubles, func(a, b Trouble) int { return cmp.Compare(b.Level, a.Level) })
	unknown := ""
	for _, v := range append(views, all) {
		if text, isPassing := v.unknown(); text != "" && (unknown == "" || !isPassing) {
			unknown, r.IsPassing = text, isPassing
		}
	}
	r.Faults = all.faults()
	if r.MayFail = all.spare(); unknown != "" {
		r.MayFail = -1
	}
	r.summarize(views, unknown)
	return r
}

func (r *Report) find(v *view, finders []func(*view) []Trouble, of string) {
	for _, find := range finders {
		for _, t := range find(v) {
			if t.Seconds == 0 {
				t.Seconds = -1
			}
			if of != "" {
				t.Headline += " (" + of + ")"
			}
			r.Troubles = append(r.Troubles, t)
		}
	}
}

// summarize finds the headline. All is well only if that was seen, and if the next failure takes nothing away.
func (r *Report) summarize(views []view, unknown string) {
	n := len(r.Troubles)
	if n == 0 {
		r.Headline, r.Detail = "All is well", promises(views)
		if r.MayFail == 0 {
			r.Headline = "Nothing is wrong"
		}
		if unknown != "" {
			r.Headline, r.Detail = "Nothing is known to be wrong", unknown
		}
		return
	}
	worst := r.Troubles[0]
	r.Level, r.Headline, r.Detail = worst.Level, worst.Headline, worst.Detail
	switch {
	case r.Level == Warning && n > 1:
		r.Headline, r.Detail = fmt.Sprintf("Working, with %d troubles", n), "Reads and writes go on."
	case r.Level == Warning:
		r.Headline = "Working, but " + inSentence(worst.Headline)
	case n > 1:
		r.Headline += ", and " + counted(n-1, "more trouble", "more troubles")
		r.Detail = "Some clients get errors, or wait."
	}
}

// slots says which ones a shard has; "": database 0 is not cut.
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
		views = append(views, newView(parts[shard], own))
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
		if n.State == Up && v.host == "" {
			v.host = n.Address
		}
	}
	v.needed = v.voters/2 + 1
	return v
}

// inSentence returns a headline as it goes on after other words. Names keep their letters.
func inSentence(headline string) string {
	for _, word := range []string{"The ", "Memory ", "Disks ", "Zone ", "Nothing ", "Neither "} {
		if rest, ok := strings.CutPrefix(headline, word); ok {
			return strings.ToLower(word) + rest
		}
	}
	return headline
}

// votes says how many voters there are, and how many more may fail.
func (v *view) votes() string {
	if v.voters == 0 {
		return "not in a cluster yet"
	}
	up, what := v.up, "up"
	if full := v.where(func(n *Node) bool { return n.Voter && n.State != Down && (n.diskFull() || n.Fields[dirTrouble] != "") }); len(full) > 0 {
		up, what = up-len(full), "take writes"
	}
	text := fmt.Sprintf("%d of %d %s", up, v.voters, what)
	spare := v.spare()
	switch unknown, _ := v.unknown(); {
	case up < v.needed:
		return text + fmt.Sprintf(", %d more needed", v.needed-up)
	case unknown != "":
		return text
	case spare < 0:
		return text + fmt.Sprintf(", and %d must catch up", -spare)
	case spare == 0:
		return text + ", none may fail"
	case spare == 1:
		return text + ", any one may fail"
	}
	return text + fmt.Sprintf(", any %d may fail", spare)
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
