package health

import (
	"cmp"
	"fmt"
	"net"
	"slices"
	"strings"
)

// A node that no other one has a link to may have ended, or run where they can't reach it. The one wants a start. The
// other may serve clients, so that it must be neither started nor given up.

// Absence is what is known of a node whose state is Down.
type Absence string

// What the last attempt to reach a node has shown.
const (
	Ended     Absence = "down"        // nothing listens at its port
	Unreached Absence = "unreachable" // whether it runs is not known
	Refused   Absence = "refused"     // a process is there, and the nodes don't accept each other
)

// cause is a reason for which a node has no link to another one.
type cause struct {
	sign    string // in the words of package cluster
	absence Absence
	steps   func(v *view, n *Node) []Step
}

// otherCluster is the sign of a node that is not a member any more, for example because it was recovered.
const otherCluster = "another cluster"

// causes are tried in this order. The last one fits all.
var causes = []cause{
	{"connection refused", Ended, nil},
	{otherCluster, Refused, readLog}, // early, as the reason contains a path, which may have any word in it
	{"older version", Refused, func(v *view, n *Node) []Step {
		return v.restart("Install the new version for "+n.Name+", and restart it", n)
	}},
	{"certificate", Refused, func(v *view, n *Node) []Step {
		text := "On each node, see the dates and the issuer of tls-cert-file. All need the same authority:"
		return []Step{{text, "openssl x509 -noout -dates -issuer -in FILE"}, v.log(n)}
	}},
	{"TLS", Refused, func(v *view, n *Node) []Step {
		return v.restart("Give "+n.Name+" the same tls-cluster as the others, and restart it", n)
	}},
	{"another process", Refused, readLog},
	{"hangs up", Refused, readLog},
	{"is a member", Refused, readLog},
	{"can't be resolved", Unreached, func(v *view, n *Node) []Step {
		host, _, _ := net.SplitHostPort(n.Address)
		return v.probe(n, Step{"On another node, see what the name leads to:", "getent hosts " + host})
	}},
	{"no route", Unreached, ping},
	{"timed out", Unreached, ping},
	{"", Unreached, func(v *view, n *Node) []Step { return []Step{v.look(n), v.log(n)} }},
}

func readLog(v *view, n *Node) []Step { return []Step{v.log(n)} }

func ping(v *view, n *Node) []Step {
	host, _, _ := net.SplitHostPort(n.Address)
	text := "On another node, see whether the machine replies. If so, a firewall may close cluster-port:"
	return v.probe(n, Step{text, "ping -c 3 " + host})
}

// probe returns the steps for a node whose machine is not found. For a container, that is the usual sign of its end.
func (v *view) probe(n *Node, network Step) []Step {
	if v.launchOf(n).IsContainer() {
		return v.start("A container that has stopped has no name and no address. If so, ", n)
	}
	return []Step{network, v.look(n)}
}

// cause returns why a node that is down has no link.
func (n *Node) cause() cause {
	why := cmp.Or(n.Fields["trouble"], causes[0].sign)
	if strings.HasPrefix(why, "the name ") { // which may have any word in it
		why = "can't be resolved"
	}
	return causes[slices.IndexFunc(causes, func(c cause) bool { return strings.Contains(why, c.sign) })]
}

func absent(nodes []*Node, how ...Absence) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(n *Node) bool { return !slices.Contains(how, n.Absence) })
}

// whoIsAbsent returns "a is down", "b can't be reached", or both.
func whoIsAbsent(nodes []*Node) string {
	var parts []string
	if ended := absent(nodes, Ended); len(ended) > 0 {
		parts = append(parts, names(ended)+verb(ended, " is down", " are down"))
	}
	if others := absent(nodes, Unreached, Refused); len(others) > 0 {
		parts = append(parts, names(others)+" can't be reached")
	}
	return strings.Join(parts, ", and ")
}

// whyAbsent has a sentence for each reason.
func whyAbsent(nodes []*Node) (text string) {
	if ended := absent(nodes, Ended); len(ended) > 0 {
		text = names(ended) + verb(ended, " does not run: its port is", " do not run: their ports are") + " closed. "
	}
	for _, n := range absent(nodes, Unreached, Refused) {
		text += n.Name + " can't be reached, because " + inClause(n.Fields["trouble"]) + ". "
	}
	return text
}

// inClause returns a reason as it goes on after "because".
func inClause(why string) string {
	switch why {
	case "timed out":
		return "connections to it time out"
	case "it does not reply":
		return why + ": its process may hang"
	}
	return why
}

// recoveredNodes returns the absent nodes that belong to another cluster now.
func recoveredNodes(nodes []*Node) []*Node {
	return slices.DeleteFunc(absent(nodes, Refused), func(n *Node) bool { return n.cause().sign != otherCluster })
}

// startStopped returns the steps that start the nodes that have ended. If another node may have been recovered, their
// old directories could form a majority, and thus a second cluster beside the recovered one.
func (v *view) startStopped(nodes []*Node) []Step {
	ended, recovered := absent(nodes, Ended), recoveredNodes(nodes)
	if len(ended) == 0 || len(recovered) == 0 {
		return v.start("", ended...)
	}
	return []Step{{Text: fmt.Sprintf("If %s was recovered, keep %s stopped, because the old members would "+
		"form a second cluster. Then give %[2]s a new, empty directory and --join %s.",
		recovered[0].Name, names(ended), recovered[0].Address)}}
}

// bringBack returns the steps that help against the absence of nodes.
func (v *view) bringBack(nodes []*Node) []Step {
	steps := v.startStopped(nodes)
	for _, n := range absent(nodes, Unreached, Refused) {
		for _, s := range n.cause().steps(v, n) {
			if !slices.Contains(steps, s) {
				steps = append(steps, s)
			}
		}
	}
	return steps
}

// giveUp returns the step that goes on without a majority. There is none while one of the missing nodes is known to
// run: they may have the majority, and then there would be two clusters.
func (v *view) giveUp(missing []*Node, here *Node, running, stopped string) []Step {
	if len(absent(missing, Refused)) > 0 {
		return nil
	}
	step := v.goOnFrom(here, running, stopped)
	if len(absent(missing, Unreached)) > 0 {
		step.Text = "Look there first: nodes that can't be reached may still serve clients. " + step.Text
	}
	return []Step{step}
}

func noMajority(v *view) []Trouble {
	if v.voters == 0 || v.up >= v.needed {
		return nil
	}
	down := v.where(func(n *Node) bool { return n.Voter && n.State == Down })
	here := v.where(func(n *Node) bool { return n.State == Up })
	t := Trouble{
		Kind: "no-majority", Level: Failure, Headline: "Reads and writes have stopped", Nodes: ids(down),
		Seconds: least(here, "leader_seconds"), Steps: v.bringBack(down),
		Detail: fmt.Sprintf("%d nodes of %d are needed. %sClients get -MASTERDOWN. %s",
			v.needed, v.voters, whyAbsent(down), whatIsSafe(here)),
	}
	// A recovered node that is stopped looks like any other stopped node.
	if len(absent(down, Ended)) > 0 && len(down) > 1 && len(recoveredNodes(down)) == 0 {
		t.Detail += " If foxtail recover was run on one of the missing nodes, start only that node."
	}
	if len(absent(down, Unreached, Refused)) >= v.needed {
		t.Headline += " here" // the others may be well
	}
	if len(here) > 0 {
		t.Steps = append(t.Steps, v.giveUp(down, here[0],
			"Make "+here[0].Name+" the only member, with the data that it has:",
			"Stop "+here[0].Name+", and make it the only member, with the data in its directory:")...)
	}
	return []Trouble{t}
}

func nodeDown(v *view) []Trouble {
	down := v.where(func(n *Node) bool { return n.State == Down && !v.differs(n) })
	if v.up < v.needed || len(down) == 0 {
		return nil
	}
	detail := whyAbsent(down) + "Reads and writes go on, and no acknowledged write is lost. "
	spare := v.up - v.needed
	if text, _ := v.unknown(); text == "" {
		spare = v.spare()
	}
	switch {
	case spare <= 0 && v.up < v.voters:
		detail += "If another node fails before " + verb(down, "this one is", "one of these is") + " back, they stop."
	case spare == 1:
		detail += "Any one more may fail."
	case spare > 1:
		detail += fmt.Sprintf("Any %d more may fail.", spare)
	}
	steps := v.bringBack(down)
	for _, n := range absent(down, Ended, Unreached) {
		text := "Is " + n.Name + " permanently lost? Start a new node with --join, then remove " + n.Name + ":"
		steps = append(steps, Step{text, cli(v.host, "RAFT SERVER REMOVE "+n.ID)})
	}
	return []Trouble{{
		Kind: "node-down", Level: Warning, Headline: whoIsAbsent(down), Detail: strings.TrimSpace(detail),
		Seconds: least(down, "down_seconds"), Nodes: ids(down), Steps: steps,
	}}
}

// cantJoin finds a new node that the others don't let in, or that does not find them.
func cantJoin(v *view) []Trouble {
	why, n := v.said("join_trouble")
	if n == nil {
		return nil
	}
	t := Trouble{
		Kind: "cant-join", Level: Failure, Headline: "This node can't join its cluster", Nodes: []string{n.ID},
		Detail: "Clients get -LOADING, and it goes on trying. The reason: " + strings.TrimSuffix(why, ".") + ".",
		Steps:  []Step{{Text: "See that the nodes which join names run, and that this machine reaches their ports."}},
	}
	switch {
	case strings.Contains(why, "WRONGPASS") || strings.Contains(why, "NOAUTH") || strings.Contains(why, "AUTH <pass"):
		t.Headline += ": it has another password"
		t.Steps = []Step{{Text: "Give it the requirepass of the others, and restart it."}}
	case strings.Contains(why, "older version"):
		t.Steps = []Step{{Text: "Update the others first."}}
	case strings.Contains(why, "certificate"):
		t.Steps = []Step{{Text: "Give it a certificate of the authority that the others have, and restart it."}}
	}
	return []Trouble{t}
}
