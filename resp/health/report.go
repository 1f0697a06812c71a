package health

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// Level is the severity of a problem or of a whole report.
type Level int

// These are the levels, in order of increasing severity.
const (
	Well    Level = iota
	Warning       // there is a problem, and no node is known to fail its clients
	Failure       // reads or writes fail at some node
)

func (l Level) String() string { return [...]string{"well", "warning", "failure"}[l] }

// MarshalText encodes the level as "well", "warning" or "failure".
func (l Level) MarshalText() ([]byte, error) { return []byte(l.String()), nil }

// Report is the state of a cluster in words.
type Report struct {
	Level    Level     `json:"level"`
	Headline string    `json:"headline"` // the verdict on reads and writes
	Detail   string    `json:"detail"`   // where, why and since when requests fail, and any unknowns
	Troubles []Trouble `json:"troubles"` // the problems whose steps restore service come first
	// Outages, Serving and Unknown are the verdict for programs. Each node that is not down is in at least one of them.
	Outages []Outage `json:"outages,omitempty"`
	Serving []string `json:"serving,omitempty"` // IDs of the nodes at which reads and writes succeed for all shards
	Unknown []string `json:"unknown,omitempty"` // IDs of the nodes whose serving state is not known
	Votes   string   `json:"votes"`             // such as "3 of 3 up, tolerates 1 failure"
	Needed  int      `json:"needed"`            // voters that make a quorum; all nodes if there are several shards
	// MayFail is how many nodes, in any combination, may fail without any Raft group losing its quorum. It is negative
	// if a group already has too few healthy voters, or if the number is unknown.
	MayFail int `json:"mayFail"`
	// Faults maps the ID of each voter that does not count toward fault tolerance to the reason.
	Faults map[string]fault `json:"faults,omitempty"`
	// Shards holds the quorum summary of each shard, if there are several shards.
	Shards []ShardVotes `json:"shards,omitempty"`
	// IsPassing is true if the state is transient, as during an election, so that a later report will be more
	// conclusive.
	IsPassing bool `json:"-"`
}

// ShardVotes summarizes the voters and the quorum of one shard.
type ShardVotes struct {
	Shard  string `json:"shard"` // the shard's number
	Votes  string `json:"votes"`
	Needed int    `json:"needed"`
}

// Trouble is one problem: a cause and its remedy. The effect on clients is in Report.Headline and Report.Detail.
type Trouble struct {
	Kind     Kind     `json:"kind"`  // a stable identifier for scripts, unlike the texts
	Level    Level    `json:"level"` // Failure if the problem explains an outage; Well for a mere notice
	Headline string   `json:"headline"`
	Detail   string   `json:"detail"`
	Seconds  int64    `json:"seconds"` // how long the problem has lasted; -1 if unknown
	Nodes    []string `json:"nodes"`   // IDs of the affected nodes
	Steps    []Step   `json:"steps"`
	Runbook  string   `json:"runbook"` // the result of Kind.Runbook
}

// view is the input of a health check: the nodes and Raft groups of one shard or of the whole cluster.
type view struct {
	shard    string // the shard's number; empty for the whole cluster
	nodes    []Node
	cluster  []Node   // the nodes of all shards
	groups   []*group // a shard's view has only the group with its data
	voters   int
	votersUp int // voters that are not down
	quorum   int
	host     string // the address to use in commands that any running node accepts
}

func (v *view) lacksQuorum() bool { return v.voters > 0 && v.votersUp < v.quorum }

// hasShards reports whether the view has a node of another shard than the first.
func (v *view) hasShards() bool {
	return slices.ContainsFunc(v.nodes, func(n Node) bool { return n.Shard > 1 })
}

// Judge returns the health report of a cluster, from the nodes that Read has returned.
func Judge(nodes []Node) Report { return judge(nodes, slices.Clip) }

// judge is like Judge, but reports only the findings that confirm returns.
func judge(nodes []Node, confirm func([]finding) []finding) Report {
	groups := groupsOf(nodes)
	shards, all := shardViews(nodes, groups), newView(nodes, groups)
	found := runAllFinders(shards, &all)

	r := Report{Troubles: []Trouble{}}
	whyToleranceUnknown := r.countVotes(shards, &all)
	service := observe(nodes, shards)
	r.verdict(&service, confirm(sortByUrgency(&all, found, service.primaryOutages())))

	if r.Level == Well && !service.isSynchronizing {
		r.addDetail(cmp.Or(whyToleranceUnknown, durabilityByShard(shards)))
	}
	r.addDetail(all.standbyText())
	r.addDetail(lastBackup(&all))

	r.IsPassing = r.isTransient(&service, found)
	return r
}

// addDetail appends sentences, which may be empty, to the report's detail.
func (r *Report) addDetail(text string) { r.Detail = strings.TrimSpace(r.Detail + " " + text) }

// isTransient reports whether a later report will be more conclusive. REQUIRES: countVotes and verdict have run.
func (r *Report) isTransient(s *serving, found []finding) bool {
	isStarting := slices.ContainsFunc(s.outages, func(o Outage) bool { return o.Reads == Loading })
	if isStarting || len(s.unsure) > 0 {
		return true
	}
	if r.Level == Failure {
		return false
	}

	// A node may be silent for a moment. Once the leader has confirmed the silence, waiting would show nothing new.
	mayStillReply := func(n *Node) bool {
		confirmsSilence := func(f finding) bool { return f.Kind == "silent" && slices.Contains(f.Nodes, n.ID) }
		return !slices.ContainsFunc(found, confirmsSilence)
	}
	isToleranceUnknown := r.IsPassing // countVotes has set the field in that case.
	return isToleranceUnknown || slices.ContainsFunc(s.silent, mayStillReply)
}

// countVotes sets the fields on fault tolerance. If that is not known, countVotes returns the reason, and marks the
// report as transient (IsPassing). views has one element per shard, and all covers the whole cluster.
func (r *Report) countVotes(views []view, all *view) (whyUnknown string) {
	r.Needed, r.Votes = views[0].quorum, views[0].votesText()
	if len(views) > 1 {
		var votes []string
		for i := range views {
			v := &views[i]
			votes = append(votes, "shard "+v.shard+slotsText(v.nodes[0].Slots)+": "+v.votesText())
			r.Shards = append(r.Shards, ShardVotes{v.shard, votes[i], v.quorum})
		}
		// Several shards have no common quorum, so Needed is the number of all nodes. Shards has the real quorums.
		r.Needed, r.Votes = len(all.nodes), strings.Join(votes, "; ")
	}

	for _, v := range append(slices.Clone(views), *all) {
		whyUnknown = cmp.Or(whyUnknown, v.whyToleranceUnknown())
	}
	r.IsPassing = whyUnknown != ""

	r.Faults = all.faults()
	r.MayFail = all.faultTolerance()
	if whyUnknown != "" {
		r.MayFail = -1 // unknown
	}
	return whyUnknown
}

// slotsText says which hash slots a shard has; empty if database 0 is not partitioned.
func slotsText(ranges []string) string {
	text := strings.Join(ranges, ",")
	if len(ranges) > 3 {
		text = fmt.Sprintf("%s and %d more ranges", ranges[0], len(ranges)-1)
	}
	if text == "" {
		return ""
	}
	return " with slots " + text
}

// shardViews groups the nodes into one view per shard, sorted by shard number. If there is only one shard, the view's
// shard number is empty.
func shardViews(nodes []Node, groups []*group) (views []view) {
	parts := map[int64][]Node{}
	for i := range nodes {
		shard := nodes[i].Shard
		parts[shard] = append(parts[shard], nodes[i])
	}
	if len(parts) < 2 {
		return []view{newView(nodes, groups)}
	}
	for _, shard := range slices.Sorted(maps.Keys(parts)) {
		own := slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return int64(g.number) != shard })
		v := newView(parts[shard], own)
		v.shard = fmt.Sprint(shard)
		v.cluster = nodes
		views = append(views, v)
	}
	return views
}

// newView returns the view of the given nodes and groups, with its counts of voters and the host for suggested
// commands.
func newView(nodes []Node, groups []*group) view {
	v := view{nodes: nodes, cluster: nodes, groups: groups}
	for i := range nodes {
		n := &nodes[i]
		if n.Voter {
			v.voters++
			if n.State != Down {
				v.votersUp++
			}
		}
	}
	v.voters += v.unlistedVoters()

	// Most of the suggested commands go through the log, so a node that reaches a quorum is preferred as their host.
	running := v.where(func(n *Node) bool { return n.State == Up })
	if len(running) > 0 {
		served := slices.IndexFunc(running, func(n *Node) bool { return !n.observes(withoutQuorum...) })
		if served < 0 { // In a new cluster, only the founder accepts commands.
			served = slices.IndexFunc(running, func(n *Node) bool { return n.awaitsVoters() && n.isFounder() })
		}
		v.host = running[max(served, 0)].Address
	}
	v.quorum = v.voters/2 + 1
	return v
}

// unlistedVoters returns how many voters of a leaderless shard the asked node does not list, because they have joined
// while that node was away. Those voters count as down. If the shard has a leader, they may well run.
func (v *view) unlistedVoters() int {
	isOfOtherShard := func(n Node) bool { return n.Shard != v.nodes[0].Shard }
	if len(v.nodes) == 0 || slices.ContainsFunc(v.nodes, isOfOtherShard) {
		return 0
	}
	g := dataGroupOf(&v.nodes[0], v.groups)
	if g == nil || g.leader != 0 {
		return 0
	}
	return len(g.voters) - len(v.where(func(n *Node) bool { return g.voter(n).number != 0 }))
}

// inSentence lowercases the first word of a headline for use inside a sentence. Names of nodes keep their case.
func inSentence(headline string) string {
	for word := range strings.FieldsSeq("The There A An No Memory Zone Shard Acknowledged Other") {
		if rest, ok := strings.CutPrefix(headline, word+" "); ok {
			return strings.ToLower(word) + " " + rest
		}
	}
	return headline
}

func capitalized(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// votesText says how many voters there are, and how many more failures the quorum tolerates.
func (v *view) votesText() string {
	if v.voters == 0 && len(v.where((*Node).isReadingData)) > 0 {
		return "starting"
	}
	if v.voters == 0 && len(v.where((*Node).isRemoved)) > 0 {
		return "not a member"
	}
	if v.voters == 0 {
		return "not in a cluster yet"
	}

	up, what := v.votersUp, "up"
	unwritable := v.where(func(n *Node) bool {
		isRunningVoter := n.Voter && n.State != Down
		return isRunningVoter && (n.diskFull() || n.DataDirTrouble != "")
	})
	if len(unwritable) > 0 {
		up, what = up-len(unwritable), "up with a writable disk"
	}

	text := fmt.Sprintf("%d of %d %s", up, v.voters, what)
	spare := v.faultTolerance()
	switch whyUnknown := v.whyToleranceUnknown(); {
	case up < v.quorum:
		return text + fmt.Sprintf(", a quorum needs %d", v.quorum)
	case whyUnknown != "":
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

// verb returns the singular form for exactly one node, and the plural form otherwise.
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
