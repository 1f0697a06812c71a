package health

import (
	"fmt"
	"slices"
	"strings"
)

// durabilityByShard returns text that describes the durability of acknowledged writes, per shard if the shards differ.
// For a shard with a single voter, it adds how to gain fault tolerance.
func durabilityByShard(views []view) string {
	var texts, single []string
	for i := range views {
		texts = append(texts, views[i].durability())
		if views[i].voters == 1 {
			single = append(single, views[i].nodes[0].shardText())
		}
	}

	text := texts[0]
	if len(slices.Compact(slices.Clone(texts))) > 1 {
		for i := range views {
			texts[i] = "Shard " + views[i].nodes[0].shardText() + ": " + texts[i]
		}
		text = strings.Join(texts, " ")
	}

	switch v := &views[0]; {
	case len(single) == 0:
		return text
	case len(views) == 1 && len(v.nodes) == 1:
		return text + " This is the only node; three nodes would tolerate one failure."
	case len(views) == 1:
		return text + " Only " + names(v.where(func(n *Node) bool { return n.Voter })) +
			" is a voter; three voters would tolerate one failure."
	case len(single) == 1:
		return text + " Shard " + single[0] + " has one voter; three voters would tolerate one failure."
	}
	return text + " Shards " + list(single) + " have one voter each; three voters would tolerate one failure."
}

// mode is a node's persistence setting. Its values are ordered from the least to the most durable.
type mode int

const (
	inMemory mode = iota
	syncsNever
	syncsLater
	syncsAlways
)

func (n *Node) mode() mode {
	switch {
	case n.AOFEnabled.Is(false):
		return inMemory
	case n.Appendfsync == "no":
		return syncsNever
	case n.Appendfsync == "everysec":
		return syncsLater
	}
	return syncsAlways
}

// durability returns a sentence about the durability of acknowledged writes in this shard. It describes the least
// durable majority, because any majority may acknowledge a write, and nodes differ while their settings are being
// changed.
func (v *view) durability() string {
	voters := v.where(func(n *Node) bool { return n.Voter && n.State == Up })
	if len(voters) == 0 {
		return ""
	}

	// The modes are ordered from the least to the most durable.
	majority := slices.Clone(voters)
	slices.SortStableFunc(majority, func(a, b *Node) int { return int(a.mode() - b.mode()) })
	majority = majority[:min(v.quorum, len(majority))]
	weakest, strongest := majority[0].mode(), majority[len(majority)-1].mode()
	synced := 0
	for _, n := range majority {
		if n.mode() == syncsAlways {
			synced++
		}
	}

	switch {
	case weakest == syncsAlways && v.voters == 1:
		return "Every acknowledged write is on the disk."
	case weakest == syncsAlways:
		return "Every acknowledged write is on the disks of a quorum."
	case synced > 0:
		return fmt.Sprintf("An acknowledged write may be on %s only: %s.", counted(synced, "disk", "disks"),
			whyNotSynced(voters))
	case weakest != strongest:
		return "An acknowledged write may be on no disk yet: " + whyNotSynced(voters) + "."
	case weakest == inMemory && v.voters == 1:
		return "Every acknowledged write is in memory, and not on disk."
	case weakest == inMemory:
		return "Every acknowledged write is in the memory of a quorum."
	}
	return "Acknowledged writes reach the disks after a delay: appendfsync is " +
		majority[0].Appendfsync + "."
}

// whyNotSynced lists the nodes that acknowledge writes before they are on disk, with the setting that causes this.
func whyNotSynced(nodes []*Node) string {
	var all []string
	for m, why := range []string{inMemory: "appendonly is no", syncsNever: "appendfsync is no",
		syncsLater: "appendfsync is everysec"} {
		if of := slices.DeleteFunc(slices.Clone(nodes),
			func(n *Node) bool { return n.mode() != mode(m) }); len(of) > 0 {
			all = append(all, why+" at "+names(of))
		}
	}
	return strings.Join(all, ", and ")
}
