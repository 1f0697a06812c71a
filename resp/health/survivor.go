package health

import (
	"cmp"
	"slices"
)

// With several shards, a node refuses to recover the metadata while another member has a newer copy. The steps of a
// finding must name the same member as that refusal (cluster/recover_shards.go).

// survivor is a node that has a copy of the metadata, but knows no leader of the metadata group.
type survivor struct {
	*Node
	digest      string // equal for equal placements and member lists
	metadataLog string // a later log sorts higher
	shardLog    string
}

// survivors returns the nodes of all shards that report a RecoveryRank.
func (v *view) survivors() (all []survivor) {
	for i := range v.cluster {
		n := &v.cluster[i]
		if words := n.RecoveryRank; len(words) >= 3 {
			all = append(all, survivor{n, words[0], words[1], words[2]})
		}
	}
	return all
}

func (s survivor) hasOlderMetadata(o survivor) bool {
	return s.digest != o.digest && s.metadataLog < o.metadataLog
}

// betterInformed returns the member that must be recovered before the node n, or nil if there is none. There is
// one if n has outdated metadata. Among the members with current metadata, the lowest shard comes first, then the
// latest log of that shard, and then the lowest node number.
func (v *view) betterInformed(n *Node) *Node {
	all := v.survivors()
	isOutdated := func(s survivor) bool { return slices.ContainsFunc(all, s.hasOlderMetadata) }
	if !slices.ContainsFunc(all, func(s survivor) bool { return s.ID == n.ID && isOutdated(s) }) {
		return nil
	}

	current := slices.DeleteFunc(slices.Clone(all), isOutdated)
	return slices.MinFunc(current, func(a, b survivor) int {
		return cmp.Or(
			cmp.Compare(a.Shard, b.Shard),
			cmp.Compare(b.shardLog, a.shardLog),
			cmp.Compare(a.Number, b.Number),
		)
	}).Node
}

// recoverNext returns the step that recovers the node n, or else the member with newer metadata that must precede n.
// The status then names the next recovery, if one is still needed.
func (v *view) recoverNext(when string, n *Node) Step {
	if v.shard != "" || v.hasShards() {
		when += "and while some node of every shard runs, "
	}
	if first := v.betterInformed(n); first != nil {
		return v.recoverAt(when+"begin with the node that has the newest metadata: ", first)
	}
	return v.recoverAt(when, n)
}
