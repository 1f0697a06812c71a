package health

import (
	"fmt"
	"slices"
	"strings"
)

// verdict fills in the report's headline, details and severity levels. The statement on reads and writes, and the
// level Failure, depend only on the failures that the nodes have observed. Findings can only raise Well to Warning and
// add to the headline.
func (r *Report) verdict(s *serving, found []finding) {
	r.Outages = slices.Concat(s.outages, s.replicaRefusals)
	r.Serving = slices.DeleteFunc(ids(s.working), func(id string) bool {
		return slices.ContainsFunc(s.replicaRefusals, func(o Outage) bool { return slices.Contains(o.Nodes, id) })
	})
	r.Unknown = ids(slices.Concat(s.unsure, s.withSilentShard, s.silent))
	var problems []finding
	for _, f := range found {
		if !f.Kind.IsNotice() {
			problems = append(problems, f)
		}
	}

	switch {
	case s.isFailure():
		r.Level, r.Headline = Failure, s.whatFails()
		// A lost quorum explains all other failures and needs the operator, so the headline begins with it. So does
		// the reason why the asked node is in no cluster, because that node's failures say nothing about the cluster.
		if len(found) > 0 {
			first := found[0]
			isInNoCluster := len(s.nodes) == 1 && (first.Kind == "removed" || first.Kind == "no-quorum-to-join")
			if isInNoCluster || first.Kind == "no-majority" {
				r.Headline = first.Headline + ". " + r.Headline
			}
		}
	case len(s.outages) > 0, len(s.unsure) > 0 && len(problems) == 0: // A Watcher may still doubt the cause.
		r.Level, r.Headline = Warning, s.whatWorks()
	case len(problems) == 0:
		r.Level, r.Headline = Well, s.whatWorks()
	case len(problems) == 1:
		r.Level, r.Headline = Warning, s.whatWorks()+s.conjunction()+inSentence(problems[0].Headline)
	default:
		r.Level = Warning
		r.Headline = fmt.Sprintf("%s%sthere are %d problems", s.whatWorks(), s.conjunction(), len(problems))
	}
	r.Detail = s.detail()

	primary := s.primaryOutages()
	for _, f := range found {
		level := Warning
		if f.Kind.IsNotice() {
			level = Well
		} else if explainsOutage := f.rank(primary) != noUrgency; explainsOutage {
			level = r.Level // The finding is as severe as the whole report.
		}
		// A finding uses 0 for an unknown duration.
		if f.Seconds == 0 {
			f.Seconds = unknownSeconds
		}
		r.Troubles = append(r.Troubles, Trouble{
			Kind: f.Kind, Level: level, Headline: f.Headline, Detail: f.Detail, Seconds: f.Seconds, Nodes: f.Nodes,
			Steps: f.Steps, Runbook: f.Kind.Runbook(),
		})
	}
}

// isFailure reports whether clients get errors. A node that is starting or removed counts like a stopped node,
// unless the status was requested there.
func (s *serving) isFailure() bool {
	if len(s.outages) > 0 && len(s.working)+len(s.unsure) == 0 {
		return true
	}
	return slices.ContainsFunc(s.affected(s.outages...), func(n *Node) bool {
		return n.Asked || !n.observes(Loading, Removed) && !n.Loading
	})
}

// affected returns the nodes that any of the outages affects.
func (s *serving) affected(outages ...Outage) []*Node {
	return (&view{nodes: s.nodes}).where(func(n *Node) bool {
		return slices.ContainsFunc(outages, func(o Outage) bool { return slices.Contains(o.Nodes, n.ID) })
	})
}

// onNodes returns "on all nodes", or "on" followed by the names of the nodes.
func (s *serving) onNodes(nodes []*Node) string {
	if len(nodes) > 1 && len(nodes) == len(s.nodes) {
		return "on all nodes"
	}
	return "on " + names(nodes)
}

// operations returns "reads", "writes" or "reads and writes", depending on which of them fail.
func (o *Outage) operations() string {
	switch {
	case o.Reads == "":
		return "writes"
	case o.Writes == "":
		return "reads"
	}
	return "reads and writes"
}

// scope returns a phrase such as " for shard 2" that names the affected data, or "" if all data is affected.
func (o *Outage) scope() string {
	switch {
	case o.Reads == Unplaced:
		return " for some databases"
	case o.Shard != "":
		return " for shard " + o.Shard
	}
	return ""
}

// whatFails is the headline of a failure: one clause for each kind of operation and shard.
func (s *serving) whatFails() string {
	var subjects, clauses []string
	alike := map[string][]Outage{}
	for _, o := range s.outages {
		subject := o.operations() + " fail" + o.scope()
		if alike[subject] == nil {
			subjects = append(subjects, subject)
		}
		alike[subject] = append(alike[subject], o)
	}
	for _, subject := range subjects {
		clauses = append(clauses, subject+" "+s.onNodes(s.affected(alike[subject]...)))
	}
	return capitalized(strings.Join(clauses, "; "))
}

// whatWorks returns the start of the headline for a report without a failure, which says where reads and writes are
// available.
func (s *serving) whatWorks() string {
	switch {
	case slices.ContainsFunc(s.replicaRefusals, func(o Outage) bool { return o.Reads == Copying }):
		return "A migration is in progress, so reads and writes are refused"
	case s.isSynchronizing:
		return "A migration is in progress"
	case len(s.working) == 0:
		return "It is not known whether reads and writes are available"
	case len(s.outages)+len(s.unsure)+len(s.silent) > 0:
		return s.availabilityText() + " " + s.onNodes(s.working)
	}
	return s.availabilityText()
}

// availabilityText says which requests succeed at the working nodes.
func (s *serving) availabilityText() string {
	if len(s.replicaRefusals) > 0 {
		return "Reads are available"
	}
	return "Reads and writes are available"
}

func (s *serving) conjunction() string {
	if len(s.working) == 0 || s.isSynchronizing {
		return ", and "
	}
	return ", but "
}

// detail returns sentences that describe each outage, the nodes that still work, and the nodes whose state is unknown.
func (s *serving) detail() string {
	var sentences []string
	for _, o := range s.outages {
		sentence := capitalized(o.operations()) + o.scope()
		if isDurationUnknown := o.Seconds < 0; isDurationUnknown {
			sentence += " fail " + s.onNodes(s.affected(o))
		} else {
			sentence += " have failed " + s.onNodes(s.affected(o)) + " for " + timeText(max(o.Seconds, 1)*1000)
		}
		sentences = append(sentences, sentence+": "+s.why(o)+".")
	}
	if s.isSynchronizing {
		sentences = append(sentences, "Reads get -LOADING while a full synchronization replaces the data.")
	} else if s.isFailure() && len(s.working) > 0 {
		sentences = append(sentences, s.availabilityText()+" "+s.onNodes(s.working)+".")
	}
	if len(s.replicaRefusals) > 0 {
		sentences = append(sentences, "Writes get -READONLY until REPLICAOF ends.")
	}
	addUnknownState := func(nodes []*Node, why string) {
		if len(nodes) > 0 {
			sentences = append(sentences, "The serving state of "+names(nodes)+" is not known: "+why+".")
		}
	}
	addUnknownState(s.unsure, "too few voters reply, and no failure has been observed yet")
	addUnknownState(s.silent, "no reply arrived in time")
	if len(s.withSilentShard) > 0 {
		sentences = append(sentences,
			"More requests may fail "+s.onNodes(s.withSilentShard)+": a whole shard has not replied.")
	}
	return strings.Join(sentences, " ")
}

// effects describes each cause, with the reply that clients get.
var effects = map[Cause]string{
	Loading:     "the data is not loaded yet (-LOADING)",
	NoLeader:    "no leader is known (-MASTERDOWN)",
	Behind:      "replication is too far behind the leader (-MASTERDOWN or -LOADING)",
	DiskStalled: "the disk is stalled",
	NoQuorum:    "no quorum confirms requests (-MASTERDOWN or -UNCERTAIN)",
	Busy:        "a script or another long command is running (-BUSY)",
	Paused:      "CLIENT PAUSE holds the requests",
	MemoryFull:  "the data has reached maxmemory, so commands that need memory get -OOM",
	DiskFull:    "the log cannot be written (-NOSPACE)",
	ReadOnly:    "the cluster is a read-only replica (-READONLY)",
	Copying:     "a full synchronization from the primary is in progress",
	Removed:     "the membership has ended",
	Unreachable: "no node of that shard is reachable (-MASTERDOWN)",
	DataLost:    "the shard has lost its data (-MASTERDOWN)",
	Unplaced:    "no shard owns them",
}

// why describes the causes of an outage.
func (s *serving) why(o Outage) string {
	if o.Reads == Loading && slices.ContainsFunc(s.affected(o), (*Node).awaitsVoters) {
		return "the new cluster does not have its voters yet (-LOADING)"
	}

	var reasons []string
	for _, cause := range slices.Compact([]Cause{o.Reads, o.Writes}) {
		if text, isKnown := effects[cause]; isKnown {
			reasons = append(reasons, text)
		} else if cause != "" { // a cause that a later version has added
			reasons = append(reasons, string(cause))
		}
	}
	return strings.Join(reasons, ", and ")
}
