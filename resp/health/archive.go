package health

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/laurocaetano/foxtail/resp/launch"
)

func archiveOf(n *Node) string { return n.Archive }

// archiveMissing finds leaders, voters and standbys without the archive that other nodes have, in any shard. A node
// that has not replied is not judged.
func archiveMissing(v *view) (found []finding) {
	destination, by := v.firstReported(archiveOf)
	if by == nil {
		return nil
	}

	for _, shard := range shardViews(v.nodes, v.groups) {
		lacking := shard.where(func(n *Node) bool {
			if !n.ArchiveEnabled.Is(false) {
				return false
			}
			// A joining node counts too, because the node is going to be promoted to voter.
			return n.Voter || n.Role == "leader" || n.Joins || n.IsStandby()
		})
		if len(lacking) == 0 {
			continue
		}

		f := finding{
			Kind: "archive-missing", Nodes: ids(lacking),
			Headline: "The archive is not configured on " + names(lacking),
			Detail:   "Only the leader archives, so archiving stops when a node without the archive is elected.",
		}
		if !slices.ContainsFunc(lacking, func(n *Node) bool { return !n.IsStandby() }) {
			f.Detail = "Only the leader archives, so archiving would stop at a switchover or a failover."
		}

		// A leader without the archive is the urgent case, and moves to the front of the list.
		for i, n := range lacking {
			if n.Role == "leader" {
				f.Headline = "The archive is not configured on the leader " + n.Name
				f.Detail = "Only the leader archives, so the archive is not being updated."
				lacking[0], lacking[i] = n, lacking[0]
			}
		}
		if len(lacking) > 1 && lacking[0].Role == "leader" {
			f.Headline += ", nor on " + names(lacking[1:])
		}

		shardDestination, _ := shard.firstReported(archiveOf)
		if isOneOfSeveral := shard.shard != ""; isOneOfSeveral && shardDestination == "" {
			f.Headline = "The archive is not configured on shard " + shard.shard
			f.Detail = "A restore needs the archive of every shard."
		}
		f.Steps = shard.addArchive(lacking, cmp.Or(shardDestination, destination))
		found = append(found, f)
	}
	return found
}

// addArchive returns the steps that add the archive directive to the nodes that lack it.
func (v *view) addArchive(lacking []*Node, destination string) []Step {
	text := "Add the directive archive " + launch.Quote(destination) + " to the configuration of " + names(lacking)
	if len(lacking) > 1 {
		text += ", and restart one node at a time"
	} else {
		text += ", and restart the node"
	}
	return []Step{step(FixConfig, text, "", lacking...)}
}

// archiveKeyDiffers finds nodes that would write to one destination with different keys. The destination decides which
// of the keys is right, so the finding lists all of them.
func archiveKeyDiffers(v *view) []finding {
	archivers := v.where(func(n *Node) bool { return n.Archive != "" })
	differing := slices.DeleteFunc(slices.Clone(archivers), func(n *Node) bool {
		return !slices.ContainsFunc(archivers, func(other *Node) bool {
			return other.Archive == n.Archive &&
				other.ArchiveKey != n.ArchiveKey
		})
	})
	if len(differing) == 0 {
		return nil
	}

	var keys []string
	for _, n := range differing {
		keys = append(keys, n.Name+" has "+cmp.Or(n.ArchiveKey, "no key"))
	}
	return []finding{{
		Kind: "archive-key-differs", Nodes: ids(differing),
		Headline: "The nodes have different keys for the archive",
		Detail: strings.Join(keys, ", ") + ". One destination has one key, so archiving stops when a node with " +
			"another key is elected.",
		Steps: []Step{step(FixConfig, "Give every node the archive-key-file with the key whose ID is in the names "+
			"of the archive's files, keep a copy of each replaced file, and restart one changed node at a time",
			"", differing...)},
	}}
}

// archiveKeyGone finds nodes whose key file no longer has the key that they use, with one finding for each key. No step
// restarts a node or replaces a file, because the node's memory and the file may each hold the last copy of a key.
func archiveKeyGone(v *view) (found []finding) {
	nodesByKey := map[string][]*Node{}
	for _, n := range v.where(func(n *Node) bool { return n.ArchiveKeyError != "" }) {
		key := n.ArchiveKey
		nodesByKey[key] = append(nodesByKey[key], n)
	}

	for _, key := range slices.Sorted(maps.Keys(nodesByKey)) {
		nodes := nodesByKey[key]
		first := nodes[0]
		found = append(found, finding{
			Kind: "archive-key-gone", Nodes: ids(nodes),
			Headline: "The archive's key is no longer in the key file of " + names(nodes),
			Detail: "The archive is encrypted with the key " + key + ", which a restart would remove from the " +
				"memory, so do not restart " + names(nodes) + " yet. The reason at " + first.Name + ": " +
				first.ArchiveKeyError + ".",
			Steps: []Step{
				step(FixConfig, "Add the key as the first line of the archive-key-file, keep the other lines, and let "+
					"the node read the file. Look for the key in your copy of the secrets, on the other nodes, and "+
					"beside the file, with a suffix such as .~1~. On a node, this command tests a FILE",
					"foxtail check --backup-key FILE "+launch.Quote(first.Archive), nodes...),
				step(Backup, "If no copy of the key exists, nobody can restore the archive. Take a backup with a new "+
					"key in FILE now, and then give all nodes that key and a new destination",
					"foxtail backup --from "+launch.Quote(first.Address)+" --backup-key FILE DIR"),
			},
		})
	}
	return found
}

// archiveLagSecondsMax is the lag in seconds from which an archive without an error is reported. A first snapshot takes
// time.
const archiveLagSecondsMax = 300

// archiveBehind finds an archive that lags without an error, because its destination hangs or is too slow.
func archiveBehind(v *view) (found []finding) {
	for _, n := range v.where(func(n *Node) bool {
		return n.ArchiveLagSeconds.Value >= archiveLagSecondsMax && n.ArchiveLastError == ""
	}) {
		lag := n.ArchiveLagSeconds.Value
		found = append(found, finding{
			Kind: "archive-behind", Headline: "The archive is " + timeText(lag*1000) + " behind", Seconds: lag,
			Detail: "The destination " + n.Archive + " is slow or hangs, or the snapshot is large.",
			Nodes:  []string{n.ID},
			Steps: []Step{
				step(Backup, "Until the archive has caught up, take a backup elsewhere",
					"foxtail backup --from "+launch.Quote(n.Address)+" DIR"),
				v.log(n),
			},
		})
	}
	return found
}

// lastBackup returns a sentence with the age of the last backup, or nothing if no node knows of a backup.
func lastBackup(v *view) string {
	var ages []int64
	for _, n := range v.where(func(n *Node) bool { return n.BackupAgeSeconds.IsSet }) {
		ages = append(ages, n.BackupAgeSeconds.Value)
	}
	if len(ages) == 0 {
		return ""
	}
	return "The last backup was taken " + timeText(slices.Min(ages)*1000) + " ago."
}
