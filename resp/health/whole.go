package health

import (
	"fmt"
	"strings"
)

// Troubles of the cluster as a whole, which single nodes tell of.

// said returns the first value that a node has for a field, and the node.
func (v *view) said(field string) (value string, by *Node) {
	for i := range v.nodes {
		if value = v.nodes[i].Fields[field]; value != "" {
			return value, &v.nodes[i]
		}
	}
	return "", nil
}

func shardLost(v *view) []Trouble {
	shards, by := v.said("shards_lost")
	if by == nil {
		return nil
	}
	shard, _, _ := strings.Cut(shards, " ")
	return []Trouble{{
		Kind: "shard-lost", Level: Failure, Headline: "Shard " + shard + " has lost all its data", Nodes: []string{by.ID},
		Detail: "Its nodes are there, and empty. Clients of its databases get errors. If one of its disks is left, start that node with it.",
		Steps: []Step{{
			Text:    "If nothing is left, abandon the data of shard " + shard + ". Its databases are then empty:",
			Command: cli(v.host, "FOXTAIL ABANDON SHARD "+shard),
		}},
	}}
}

func unserved(v *view) []Trouble {
	what, by := v.said("databases_unserved")
	if by == nil {
		return nil
	}
	verb := " is"
	if strings.Contains(what, ", ") {
		verb = " are"
	}
	return []Trouble{{
		Kind: "unserved", Level: Failure, Headline: strings.ToUpper(what[:1]) + what[1:] + verb + " on no shard", Nodes: []string{by.ID},
		Detail: "Clients get errors there. The shards settle that by themselves once each has a majority.",
		Steps:  []Step{{Text: "See which shard has no leader, and start its nodes:", Command: cli(v.host, "FOXTAIL SHARDS")}},
	}}
}

// setAside finds nodes that had writes which no other node has.
func setAside(v *view) (found []Trouble) {
	for _, n := range v.where(func(n *Node) bool { return n.Fields["aside_dir"] != "" }) {
		dir := n.Fields["aside_dir"]
		found = append(found, Trouble{
			Kind: "set-aside", Level: Warning, Headline: n.Name + " had writes that no other node has", Nodes: []string{n.ID},
			Detail: fmt.Sprintf("They are not in the data any more: entries %s to %s. It has the data of the others, and its former files are in %s.", n.Fields["aside_first"], n.Fields["aside_last"], dir),
			Steps: []Step{
				{Text: "On " + n.Name + ", see what they were:", Command: "foxtail log " + dir},
				{Text: "When nobody needs them any more, delete them on " + n.Name + ":", Command: "rm -r " + dir},
			},
		})
	}
	return found
}

func levelWaits(v *view) []Trouble {
	_, by := v.said("level_next")
	if by == nil {
		return nil
	}
	waits := " " + by.Fields["level_waits_for"] + " "
	nodes := v.where(func(n *Node) bool { return strings.Contains(waits, " "+n.Fields["number"]+" ") })
	who, steps := "a node that was removed", []Step{{Text: "Start it with the new version, if it is still a member."}}
	if len(nodes) > 0 {
		who, steps = names(nodes), v.restart("Restart "+nodes[0].Name+" with the new version", nodes[0])
	}
	return []Trouble{{
		Kind: "level-waits", Level: Warning, Headline: "The update is not complete", Nodes: ids(nodes),
		Detail: "Everything works as before it. What is new waits for " + who + ".",
		Steps:  steps,
	}}
}
